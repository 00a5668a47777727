/** A service with one kind of worker. Each instance has its own client, and works on the same two topics or tubes. */
import { AsyncResource } from 'node:async_hooks'
import { getEventListeners } from 'node:events'
import type { Test } from 'tap'
import { type Duration, RingMQ } from '../../../src/index.ts'
import { Task } from '../../../src/jobs/index.ts'
import { until } from '../../support/until.ts'
import { useEveryPart } from './client-parts.ts'
import { type Context, Handlers, policy, quickHandlerNames } from './handlers.ts'
import { Leftovers } from './leftovers.ts'
import { lettersSoFar } from '../../support/dead-letters.ts'

type Kind = 'task' | 'share consumer' | 'retrying consumer' | 'retrying consumer that waits'
type FullContext = Context & { readonly postponements: number }
type Handler = (context: FullContext, client: RingMQ) => unknown
type Queue = 'first' | 'second'

/** The nightly tier adds the fourth. */
export const kinds: Kind[] = ['task', 'share consumer', 'retrying consumer']

/** The back-off after this error is a day. */
export class DownForADay extends Error {}

let services = 0

export class Service {
  readonly kind: Kind
  readonly leftovers = new Leftovers()
  readonly #name = `service-${++services}`
  readonly #address: string
  readonly #observer: RingMQ
  readonly #instances: RingMQ[] = []
  readonly #runs: Array<Promise<void>> = []
  /** A signal of the program that outlives its consumers. */
  readonly #signal = new AbortController().signal
  readonly #handlers = new Map<string, Handler>()
  readonly #calls: Array<{ name: string, attempt: number, postponements: number }> = []
  readonly #givenUp: string[] = []

  constructor (t: Test, address: string, kind: Kind) {
    this.kind = kind
    this.#address = address
    this.#observer = new RingMQ({ brokers: address, timeout: '2m' })
    t.teardown(() => Promise.all([this.#observer, ...this.#instances].map(client => client.close({ timeout: '1s' }))))
  }

  /** Starts an instance. @returns a function that closes it */
  start (concurrency = 4): (timeout: Duration) => Promise<void> {
    const client = new RingMQ({ brokers: this.#address, timeout: '2m' })
    this.#instances.push(client)
    this.leftovers.watch(() => this.#work(client, concurrency))
    return timeout => this.leftovers.watch(() => client.close({ timeout }))
  }

  /** Sends messages or puts jobs that `handler` is to process. */
  async give (queue: Queue, name: string, handler: Handler, count = 1): Promise<void> {
    this.#handlers.set(name, handler)
    const topic = this.#topic(queue)
    const values = Array.from({ length: count }, () => ({ value: name }))
    if (this.kind === 'task') await new Task<string>(this.#observer.jobs(), { topic }).putBatch(values)
    else await this.#observer.producer().sendBatch(values.map((one, index) => ({ ...one, topic, key: name + index })))
  }

  attemptsOf (name: string): number[] {
    return this.#calls.filter(call => call.name === name).map(({ attempt }) => attempt)
  }

  async called (name: string, times = 1): Promise<void> {
    await until(() => this.attemptsOf(name).length >= times, `call ${times} of "${name}" in a ${this.kind}`)
  }

  /**
   * Runs `event` in the middle of a handler that uses its whole client.
   * @returns whether that handler was cut off before its end
   */
  async duringHandler (event: (context: FullContext) => Promise<void> = async () => {}): Promise<boolean> {
    // The event is no part of the handler: a `close` from inside one behaves differently.
    const outside = AsyncResource.bind(event)
    let work: Promise<boolean> | undefined
    await this.give('second', 'uses its client', (context, client) => {
      work ??= useEveryPart(client, `${this.#name}-parts`, () => outside(context)).then(() => context.cutoff.aborted)
      return work
    })
    await this.called('uses its client')
    return await work!
  }

  async isStableWith (members: number): Promise<boolean> {
    if (this.kind === 'task') return true
    const group = await this.#observer.admin().getGroupInfo(this.#name)
    return group?.state === 'Stable' && group.members?.length === members
  }

  async isRebalancing (): Promise<boolean> {
    return (await this.#observer.admin().getGroupInfo(this.#name))?.state === 'PreparingRebalance'
  }

  /** Runs the table of handlers. @param tick  is called again and again meanwhile */
  async judgeTable (t: Test, tick?: () => Promise<void>): Promise<void> {
    const table = new Handlers(quickHandlerNames)
    await Promise.all(quickHandlerNames.map(async name => {
      await this.give('second', name, context => table.run(name, this.attemptsOf(name).at(-1)!, context))
    }))
    await until(async () => {
      await tick?.()
      return table.isCalled && this.#givenUp.length >= table.givenUpCount
    }, `a ${this.kind} has run the table`)
    let stored: string[] = []
    await until(async () => (stored = await this.#storedFailures()).length >= table.givenUpCount)
    await table.judge(t, async () => stored)
    t.strictSame(this.#givenUp.toSorted(), stored.toSorted(), 'onGiveUp has reported each of them once')
    const mixed = this.#calls.filter(({ name }) => name === 'postpones between failures')
    t.strictSame(mixed.map(({ postponements }) => postponements), [0, 0, 1, 1, 2], 'postponements count apart')
  }

  /** Closes all instances, and checks that nothing of them is left. */
  async judgeEnd (t: Test): Promise<void> {
    await this.leftovers.watch(() => Promise.all(this.#instances.map(client => client.close({ timeout: '10m' }))))
    await Promise.all(this.#runs)
    t.strictSame(this.leftovers.timers, [], 'no timer is left')
    t.strictSame([...this.leftovers.lateAborts], [], 'no listener of a finished handler is called')
    t.strictSame(getEventListeners(this.#signal, 'abort'), [], "no listener is left on the program's signal")
  }

  #topic (queue: Queue): string {
    return `${this.#name}-${queue}`
  }

  #work (client: RingMQ, concurrency: number): void {
    const topics = [this.#topic('first'), this.#topic('second')]
    const options = {
      ...policy,
      timeout: '10m',
      backOff: (_: number, error: unknown) => error instanceof DownForADay ? '1d' : policy.backOff,
      onGiveUp: (_: unknown, subject: { body: unknown } | { value: unknown }) => {
        this.#givenUp.push('body' in subject ? nameOfJob(subject) : String(subject.value))
      }
    } as const
    if (this.kind === 'task') {
      for (const topic of topics) {
        new Task<string>(client.jobs(), {
          ...options,
          topic,
          concurrency,
          handler: (name, context) => this.#handle(name, context.job.attempts, context, client)
        }).start()
      }
      return
    }
    const [common, run] = [{ ...options, group: this.#name, topics }, { concurrency, signal: this.#signal }]
    const handler = ({ value, attempt }: { value: unknown, attempt: number }, context: FullContext): Promise<void> =>
      this.#handle(String(value), attempt, context, client)
    const mode = this.kind === 'retrying consumer' ? 'later' : 'wait'
    this.#runs.push(
      this.kind === 'share consumer'
        ? client.shareConsumer({ ...common, orderBy: 'key' }).forEach(handler, run)
        : client.retryingConsumer({ ...common, retry: { mode } }).forEach(handler, run)
    )
  }

  async #handle (name: string, attempt: number, context: FullContext, client: RingMQ): Promise<void> {
    this.#calls.push({ name, attempt, postponements: context.postponements })
    const end = this.leftovers.listen(name, context.cutoff)
    try {
      await this.#handlers.get(name)!(context, client)
    } finally {
      end()
    }
  }

  /** Returns the names of the buried jobs or dead letters. */
  async #storedFailures (): Promise<string[]> {
    const topic = this.#topic('second')
    if (this.kind === 'task') return (await this.#observer.jobs().peekBatch(topic, 'buried', 100)).map(nameOfJob)
    return (await lettersSoFar(this.#observer, this.#name, topic)).map(({ value }) => String(value))
  }
}

const nameOfJob = ({ body }: { body: unknown }): string => JSON.parse(String(body)) as string
