/** Reads a topic without a group: this is what programs use; the modules that do the work are loaded by the first call. */
import { type Moment, optionsProblem, requireMoment, requireObject, topicProblem } from '../arguments.ts'
import { guarded } from '../callbacks.ts'
import { requireIsolation, requireWhole } from '../consumer/consumer-options.ts'
import { Deserializer, type DeserializerOptions } from '../consumer/deserializers.ts'
import { invalidArgument } from '../errors/error.ts'
import type { Isolation } from '../cluster/isolation.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import type { OpenClient } from '../open-client.ts'
import type { Place } from './find-offsets.ts'
import { iterate } from './iterate.ts'
import { outlastOutage } from '../consumer/failure-policy.ts'
import type { Runs } from '../runs.ts'
import { untilAborted } from '../timers.ts'
import type { TopicReading, TopicReadingOptions } from './topic-reading.ts'

/** Where to begin: at the first message, with new ones, at an offset, or with the first message from a time on. */
export type ReadFrom = 'earliest' | 'latest' | { readonly offset: number } | { readonly time: Moment }

/** Options of `client.reader()`. */
export interface ReaderOptions<Key = Buffer, Value = Buffer> extends DeserializerOptions<Key, Value> {
  readonly topic: string
  /** The partitions to read; all by default, also those that the topic gets later. */
  readonly partitions?: readonly number[] | undefined
  /** Where to begin; `earliest` by default. */
  readonly from?: ReadFrom | undefined
  /** Which messages of transactions it gets. `read-committed`, the default: those of committed ones only. */
  readonly isolation?: Isolation | undefined
  /** Called with each failure after which a loop goes on, as in an outage; by default the process gets a warning. */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** Options of `reader.fetch`. */
export interface FetchOptions {
  readonly partition: number
  /** The offset of the first message wanted. */
  readonly offset: number
  /** How much to read; 1 MiB by default. The first batch is returned whatever its size. */
  readonly maxBytes?: number | undefined
}

/** What `reader.fetch` returns. */
export interface FetchResult<Key = Buffer, Value = Buffer> {
  /** None at the end of the partition. */
  readonly messages: ReadonlyArray<ConsumedMessage<Key, Value>>
  /** The offset with which the next fetch begins. */
  readonly nextOffset: number
}

const optionNames = [
  'topic',
  'partitions',
  'from',
  'isolation',
  'onError',
  'deserializers'
] as const satisfies ReadonlyArray<keyof ReaderOptions>
const fetchOptionNames = ['partition', 'offset', 'maxBytes'] as const satisfies ReadonlyArray<keyof FetchOptions>
const defaultFetchBytes = 2 ** 20

/**
 * Reads a topic without a group. The program says where to begin, as nobody remembers what was read.
 *
 * Loops wait out an outage of any length. Every other failure is a `RingMQError`. After one, other than
 * `DESERIALIZER_FAILED`, the next call goes on at the same place.
 */
export class Reader<Key = Buffer, Value = Buffer> implements AsyncIterable<ConsumedMessage<Key, Value>> {
  readonly #options: TopicReadingOptions
  readonly #deserializer: Deserializer<Key, Value>
  readonly #clientRuns: Runs
  readonly #load: () => Promise<OpenClient>
  readonly #closed = new AbortController()
  #client: Promise<OpenClient> | undefined
  #reading: Promise<TopicReading> | undefined

  /** Programs get theirs from `client.reader()`. @internal */
  constructor (options: ReaderOptions<Key, Value>, clientRuns: Runs, load: () => Promise<OpenClient>) {
    requireObject('options', options, "{ topic: 'orders' }")
    const { topic, partitions, from = 'earliest', isolation = 'read-committed' } = options
    const problem = optionsProblem(options, optionNames) ?? topicProblem(topic)
    if (problem !== undefined) throw problem
    if (partitions !== undefined && (!Array.isArray(partitions) || partitions.length === 0)) {
      throw invalidArgument('partitions', partitions, 'a list of numbers, such as [0, 1]')
    }
    for (const partition of partitions ?? []) requireWhole('partitions', partition, 0)
    requireIsolation(isolation)
    const warn = (error: unknown): void =>
      process.emitWarning(`the reader of ${topic} goes on after a failure: ${String(error)}`, 'RingMQWarning')
    const { onError = warn } = options
    if (typeof onError !== 'function') throw invalidArgument('onError', onError, 'a function')
    this.#options = {
      topic,
      partitions: partitions === undefined ? undefined : [...new Set(partitions)],
      from: startOf(from),
      isolation,
      onError: guarded(onError),
      signal: this.#closed.signal
    }
    this.#deserializer = new Deserializer(options.deserializers)
    this.#clientRuns = clientRuns
    this.#load = load
  }

  async #open (): Promise<OpenClient> {
    return await (this.#client ??= this.#load())
  }

  /** Runs a call that the client finishes before it closes. */
  async #call<T> (call: (reading: TopicReading) => Promise<T>): Promise<T> {
    return await (await this.#load()).handlers.track(async () => await call(await this.#get()))
  }

  async #get (): Promise<TopicReading> {
    this.#reading ??= this.#open().then(async ({ readTopic }) => await readTopic(this.#options)).catch(error => {
      this.#reading = undefined
      throw error
    })
    return await this.#reading
  }

  /**
   * Gives messages as they come, in order within each partition, until the loop is left or the client or this reader is closed. Another loop goes on
   * behind the last message.
   *
   * @example for await (const { offset, value } of client.reader({ topic: 'orders', from: 'latest' })) console.log(offset, String(value))
   */
  [Symbol.asyncIterator] (): AsyncIterableIterator<ConsumedMessage<Key, Value>, undefined> {
    const left = new AbortController()
    let stop: AbortSignal | undefined
    /** As the signal, which costs more than a message to ask. */
    let isStopped = false
    let reading: TopicReading | undefined
    let endRun: (() => void) | undefined
    const next = async (): Promise<ConsumedMessage | undefined> => {
      // A loop within a handler is a part of that handler's work, and must not end early.
      const { draining, isWithinHandler } = this.#clientRuns
      if (!isWithinHandler && !draining.aborted) endRun ??= this.#beginRun()
      if (stop === undefined) {
        const { admission } = await this.#open()
        stop = AbortSignal.any([left.signal, this.#closed.signal, isWithinHandler ? admission.closing : draining])
        stop.addEventListener('abort', () => {
          isStopped = true
        }, { once: true })
      }
      if (stop.aborted) return undefined
      reading ??= await untilAborted(outlastOutage(async () => await this.#get(), this.#options.onError, stop), stop)
      return await reading?.next(stop)
    }
    return iterate({
      ready: () => isStopped ? undefined : reading?.ready(),
      next: async () => {
        let message: ConsumedMessage | undefined
        try {
          return (message = await next())
        } finally {
          if (message === undefined) endRun?.()
        }
      },
      leave: async () => {
        left.abort()
        endRun?.()
      }
    }, message => this.#deserializer.one(message))
  }

  /** Lets the client's `close` wait for the body of a loop. @returns a function that ends this */
  #beginRun (): () => void {
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    this.#clientRuns.run(async () => await untilAborted(ended, this.#closed.signal), { pulled: { graceMs: 0, end } })
    return end
  }

  /**
   * Reads once from an offset on, wherever the reader stands. The reader itself does not move.
   *
   * @example const { messages, nextOffset } = await reader.fetch({ partition: 0, offset: 100 })
   */
  async fetch (options: FetchOptions): Promise<FetchResult<Key, Value>> {
    const { partition, offset, maxBytes = defaultFetchBytes } = options ?? {}
    const problem = optionsProblem(options, fetchOptionNames)
    if (problem !== undefined) throw problem
    requireWhole('partition', partition, 0)
    requireWhole('offset', offset, 0)
    requireWhole('maxBytes', maxBytes, 1)
    const { messages, nextOffset } = await this.#call(async reading => await reading.fetch(partition, offset, maxBytes))
    return { messages: this.#deserializer.all(messages), nextOffset }
  }

  /**
   * Goes on elsewhere: in one partition, or in all that it reads.
   *
   * @example await reader.seek({ time: new Date('2026-12-01') })
   */
  async seek (to: ReadFrom, partition?: number): Promise<void> {
    const start = startOf(to)
    await this.#call(async reading => await reading.seek(start, partition))
  }

  /** Gives no messages of a partition, or of any, until {@link resume} is called. */
  async pause (partition?: number): Promise<void> {
    ;(await this.#get()).pause(partition)
  }

  /** Gives messages of a partition again, or of all. */
  async resume (partition?: number): Promise<void> {
    ;(await this.#get()).resume(partition)
  }

  /** Returns the offset of the next message that it gives of a partition; at the end, of the one that will be sent next. */
  async position (partition: number): Promise<number> {
    return (await this.#get()).position(partition)
  }

  /** Ends the loops over it. */
  async close (): Promise<void> {
    this.#closed.abort()
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.close()
  }
}

export function startOf (from: ReadFrom): number | Place {
  if (from === 'earliest' || from === 'latest') return from
  if (typeof from === 'object' && from !== null && optionsProblem(from, ['offset', 'time']) === undefined) {
    if ('time' in from && !('offset' in from)) return { time: requireMoment('time', from.time) }
    if ('offset' in from && !('time' in from)) {
      requireWhole('offset', from.offset, 0)
      return from.offset
    }
  }
  throw invalidArgument('from', from, "'earliest', 'latest', { offset: 17 } or { time: new Date('2026-12-01') }")
}
