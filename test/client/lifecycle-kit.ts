/** Every way to consume behind one interface, and a scene in which an event meets a running handler. */
import type { Test } from 'tap'
import {
  type CloseOptions,
  type ConsumedMessage,
  type GroupOptions,
  RingMQ,
  type RingMQOptions,
  type Transaction,
  type WorkContext
} from '../../src/index.ts'
import { until } from '../support/until.ts'
import { lettersSoFar } from '../support/dead-letters.ts'

type Handler = (message: ConsumedMessage, context?: WorkContext, transaction?: Transaction) => Promise<void>

export interface Consuming {
  readonly ended: Promise<void>
  readonly close: (options?: CloseOptions) => Promise<void>
}

type Way = (client: RingMQ, options: GroupOptions, handle: Handler, signal: AbortSignal) => Consuming

const consuming = (consumer: Pick<Consuming, 'close'>, ended: Promise<void>): Consuming => ({
  ended,
  close: async options => await consumer.close(options)
})

export const ways = {
  run (client, options, handle, signal) {
    const consumer = client.consumer(options)
    return consuming(
      consumer,
      consumer.run(async (messages, context) => {
        for (const message of messages) await handle(message, context)
      }, { signal })
    )
  },
  forEach (client, options, handle, signal) {
    const consumer = client.consumer(options)
    return consuming(consumer, consumer.forEach(handle, { signal }))
  },
  incremental (client, options, handle, signal) {
    const consumer = client.consumer({ ...options, groupProtocol: 'consumer' })
    const run = async (): Promise<void> => {
      // With KIP-848, the session is a setting of the group.
      const { group, sessionTimeout } = options
      const settings = { 'consumer.session.timeout.ms': String(sessionTimeout) }
      if (sessionTimeout !== undefined) await client.admin().alterGroup(group, settings)
      await consumer.forEach(handle, { signal })
    }
    return consuming(consumer, run())
  },
  loop (client, options, handle) {
    const consumer = client.consumer(options)
    return consuming(
      consumer,
      (async () => {
        for await (const message of consumer) await handle(message)
      })()
    )
  },
  poll (client, options, handle) {
    const consumer = client.consumer(options)
    const poll = async (): Promise<void> => {
      for (;;) for (const message of await consumer.poll('1s')) await handle(message)
    }
    return consuming(
      consumer,
      poll().catch(error => {
        if (error.code !== 'CLOSED') throw error
      })
    )
  },
  transactional (client, options, handle, signal) {
    const consumer = client.transactionalConsumer(options)
    return consuming(
      consumer,
      consumer.run(async (messages, transaction, context) => {
        for (const message of messages) await handle(message, context, transaction)
      }, { signal })
    )
  },
  retrying (client, { retries = 0, ...options }, handle, signal) {
    const consumer = client.retryingConsumer({
      ...options,
      retry: { maxRetries: retries, initialDelay: 10, mode: 'wait' }
    })
    return consuming(consumer, consumer.forEach(handle, { signal }))
  },
  share (client, { group, topics, retries, onError, sessionTimeout }, handle, signal) {
    const consumer = client.shareConsumer({
      group,
      topics: topics.map(String),
      orderBy: 'key',
      retries,
      backOff: 10,
      onError
    })
    const run = async (): Promise<void> => {
      // A share consumer keeps its messages by their locks, so they get the time of the session.
      const ms = String(sessionTimeout)
      const settings = { 'share.session.timeout.ms': ms, 'share.record.lock.duration.ms': ms }
      if (sessionTimeout !== undefined) await client.admin().alterGroup(group, settings)
      await consumer.forEach(handle, { signal })
    }
    return consuming(consumer, run())
  },
  reader (client, { topics, onError }, handle) {
    const reader = client.reader({ topic: String(topics[0]), onError })
    return consuming(
      reader,
      (async () => {
        for await (const message of reader) await handle(message)
      })()
    )
  }
} satisfies Record<string, Way>

export type WayName = keyof typeof ways

export const allWays = Object.keys(ways) as WayName[]
export const groupWays = allWays.filter(way => way !== 'reader')
/** Those that call a handler, and so can give it a context and catch its errors. */
export const handlerWays: readonly WayName[] = ['run', 'forEach', 'incremental', 'transactional', 'retrying', 'share']

/** A topic with messages, and a group that consumes it. By default any failure of a handler is final. */
export class Scene {
  readonly name: string
  readonly way: WayName
  readonly observer: RingMQ
  /** Values of the messages whose handlers have begun, and have ended well. */
  readonly begun: string[] = []
  readonly done: string[] = []
  readonly errors: any[] = []
  readonly abort = new AbortController()
  /** The handler for message `b`. By default it waits for {@link release}. */
  hold: Handler = async () => await this.#released.promise
  context: WorkContext | undefined
  readonly #t: Test
  readonly #address: string
  readonly #released = Promise.withResolvers<void>()
  readonly released = this.#released.promise

  constructor (t: Test, address: string, name: string, way: WayName) {
    this.#t = t
    this.#address = address
    this.name = name
    this.way = way
    this.observer = this.connect()
  }

  connect (options: Partial<RingMQOptions> = {}): RingMQ {
    const client = new RingMQ({ brokers: this.#address, ...options })
    this.#t.teardown(async () => await client.close({ timeout: '5s' }))
    return client
  }

  async fill (values: readonly string[] = ['a', 'b', 'c']): Promise<void> {
    const key = this.way === 'share' ? 'one' : null
    await this.observer.producer().sendBatch(values.map(value => ({ topic: this.name, key, value })))
  }

  /** @param sends  each handler ends with a send through its own client or transaction */
  start (client: RingMQ, options: Partial<GroupOptions> = {}, sends = true): Consuming {
    const onError = (error: unknown): void => {
      this.errors.push(error)
    }
    const all = { group: this.name, topics: [this.name], maxMessages: 1, retries: 0, onError, ...options }
    const started = (ways[this.way] as Way)(client, all, async (message, context, transaction) => {
      const value = String(message.value)
      this.begun.push(value)
      this.context = context
      if (value === 'b') await this.hold(message, context)
      if (sends) await (transaction ?? client.producer()).send({ topic: `${this.name}-out`, value })
      this.done.push(value)
    }, this.abort.signal)
    started.ended.catch(() => {}) // the cell awaits it
    return started
  }

  /** Starts a consumer, and resolves when `a` is committed and the handler of `b` is running. */
  async held (client: RingMQ, options?: Partial<GroupOptions>, sends?: boolean): Promise<Consuming> {
    await this.fill()
    const started = this.start(client, options, sends)
    await until(
      async () => this.begun.includes('b') && (this.way === 'reader' || await this.committed() === 1),
      'b is in flight'
    )
    return started
  }

  release (): void {
    this.#released.resolve()
  }

  async committed (): Promise<number | undefined> {
    return (await this.observer.admin().getGroupInfo(this.name))?.offsets.find(({ topic }) => topic === this.name)
      ?.offset
  }

  async members (): Promise<number> {
    return (await this.observer.admin().getGroupInfo(this.name))?.members?.length ?? 0
  }

  async deadLetters (): Promise<number> {
    return (await lettersSoFar(this.observer, this.name, this.name)).length
  }

  /** Returns the processed messages and the group's final state. */
  async outcome (): Promise<{ done: string[], committed: number | undefined, members: number, deadLetters: number }> {
    return {
      done: this.done,
      committed: await this.committed(),
      members: await this.members(),
      deadLetters: await this.deadLetters()
    }
  }
}
