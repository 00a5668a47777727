/** The public API for reading a topic without a group. The first call loads the implementation. */
import { type PointInTime, requireKnownOptions, requireMoment, requireObject, requireTopic } from '../arguments.ts'
import { guarded } from '../callbacks.ts'
import { requireIsolation, requireWhole } from '../consumer/consumer-options.ts'
import { Deserializer, type DeserializerOptions } from '../consumer/deserializers.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { awaitTopic } from '../cluster/missing-topics.ts'
import type { Isolation } from '../cluster/isolation.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import type { LoopStop } from '../loop-stop.ts'
import type { OpenClient } from '../open-client.ts'
import type { Place } from './find-offsets.ts'
import { iterate } from './iterate.ts'
import { LoopBacklog } from './loop-backlog.ts'
import { outlastOutage } from '../consumer/failure-policy.ts'
import type { PulledRun, Runs } from '../runs.ts'
import { startTimer, untilAborted } from '../timers.ts'
import type { TopicReading, TopicReadingOptions } from './topic-reading.ts'

/**
 * Where to start: at the first message, with new messages, at an offset, or at the first message at or after a time.
 */
export type ReadFrom = 'earliest' | 'latest' | { readonly offset: number } | { readonly time: PointInTime }

/** Where to stop: at the end of the topic, or before each partition's first message at or after a time. */
export type ReadUntil = 'end' | { readonly time: PointInTime }

/** Options of `client.reader()`. */
export interface ReaderOptions<Key = Buffer, Value = Buffer> extends DeserializerOptions<Key, Value> {
  /** If it is missing, a loop without `until` tells `onError` and waits for it. Everything else fails. */
  readonly topic: string
  /** The partitions to read. By default the reader reads all of them, including partitions that are added later. */
  readonly partitions?: readonly number[] | undefined
  /** Where to start; `earliest` by default. */
  readonly from?: ReadFrom | undefined
  /**
   * Where a loop ends. It then reads only what the topic holds when the loop begins, even if the time lies in the
   * future. By default a loop waits for new messages.
   */
  readonly until?: ReadUntil | undefined
  /** Which transactional messages the reader sees. With `read-committed`, the default, it sees only committed ones. */
  readonly isolation?: Isolation | undefined
  /**
   * Called with each error that a `for await` loop over the reader recovers from, for example during an outage. By
   * default the error is emitted as a process warning.
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** Options of `reader.fetch`. */
export interface FetchOptions {
  readonly partition: number
  /** The offset of the first message to return. */
  readonly offset: number
  /** The maximum number of bytes to read; 1 MiB by default. The first batch is returned even if it is larger. */
  readonly maxBytes?: number | undefined
}

/** The result of `reader.fetch`. */
export interface FetchResult<Key = Buffer, Value = Buffer> {
  /** The messages. The list is empty at the end of the partition. */
  readonly messages: ReadonlyArray<ConsumedMessage<Key, Value>>
  /** The offset to pass to the next fetch. */
  readonly nextOffset: number
}

const optionNames = [
  'topic',
  'partitions',
  'from',
  'until',
  'isolation',
  'onError',
  'deserializers'
] as const satisfies ReadonlyArray<keyof ReaderOptions>
const fetchOptionNames = ['partition', 'offset', 'maxBytes'] as const satisfies ReadonlyArray<keyof FetchOptions>
const defaultFetchBytes = 2 ** 20

/**
 * Reads a topic without a consumer group. No offsets are committed, so you choose where to start.
 *
 * A `for await` loop over the reader waits out an outage of any length. Every other failure is a `RingMQError`. After
 * any error except `DESERIALIZER_FAILED`, the next call continues at the same position.
 */
export class Reader<Key = Buffer, Value = Buffer> implements AsyncIterable<ConsumedMessage<Key, Value>> {
  #options: TopicReadingOptions
  readonly #deserializer: Deserializer<Key, Value>
  readonly #clientRuns: Runs
  readonly #load: () => Promise<OpenClient>
  readonly #closed = new AbortController()
  #client: Promise<OpenClient> | undefined
  #reading: Promise<TopicReading> | undefined

  /** Get an instance from `client.reader()`. @internal */
  constructor (options: ReaderOptions<Key, Value>, clientRuns: Runs, load: () => Promise<OpenClient>) {
    requireObject('options', options, "{ topic: 'orders' }")
    const { topic, partitions, from = 'earliest', isolation = 'read-committed' } = options
    requireKnownOptions(options, optionNames)
    requireTopic(topic)
    requireIsolation(isolation)
    const warn = (error: unknown): void =>
      process.emitWarning(`the reader of ${topic} continues after a failure: ${String(error)}`, 'RingMQWarning')
    const { onError = warn } = options
    if (typeof onError !== 'function') throw invalidArgument('onError', onError, 'a function')
    this.#options = {
      topic,
      partitions: requirePartitions(partitions),
      from: startOf(from),
      until: endOf(options.until),
      isolation,
      onError: guarded(onError),
      signal: this.#closed.signal
    }
    this.#deserializer = new Deserializer(options, this.#options.onError)
    this.#clientRuns = clientRuns
    this.#load = load
  }

  async #open (): Promise<OpenClient> {
    return await (this.#client ??= this.#load())
  }

  /** Runs `call`, and makes the client's `close` wait until it has finished. */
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

  /** A loop without `until` waits for a missing topic, all of whose messages are then new. */
  async #getOnceCreated (stop: AbortSignal): Promise<TopicReading> {
    const { topic, from, until, onError } = this.#options
    if (until === undefined && this.#reading === undefined) {
      await awaitTopic((await this.#open()).router.cluster, topic, onError, stop, () => {
        if (from === 'latest') this.#options = { ...this.#options, from: 'earliest' }
      })
    }
    return await this.#get()
  }

  /**
   * Yields messages as they arrive, in order within each partition, until the loop exits or the client or this reader
   * is closed. Inside a running handler, the loop goes on while the client closes. A later loop continues after the
   * last message.
   *
   * With the option `until`, the loop ends there. If the client's `close` ends it earlier, it throws `CLOSED`.
   *
   * @example
   * for await (const { offset, value } of client.reader({ topic: 'orders', from: 'latest' })) {
   *   console.log(offset, String(value))
   * }
   */
  [Symbol.asyncIterator] (): AsyncIterableIterator<ConsumedMessage<Key, Value>, undefined> {
    const left = new AbortController()
    let stop: AbortSignal | undefined
    /** Caches `stop.aborted`, because reading the signal costs more than delivering a message. */
    let isStopped = false
    let reading: TopicReading | undefined
    let current: ConsumedMessage | undefined
    let byClient: LoopStop | undefined
    let endRun: (() => void) | undefined
    let backlog: LoopBacklog | undefined
    const loop = {
      iteration: () => current,
      isInBacklog: () => current !== undefined && (backlog ??= new LoopBacklog()).includes(reading!.sample(current))
    }
    const next = async (): Promise<ConsumedMessage | undefined> => {
      // The client's `close` lets running message handlers finish. So a `for await` loop inside such a handler must
      // keep going after `close` was called, while any other loop ends.
      const { draining, isWithinHandler } = this.#clientRuns
      current = undefined
      if (!isWithinHandler) byClient ??= this.#clientRuns.stopOf('reader', loop.isInBacklog)
      if (!isWithinHandler && !draining.aborted) endRun ??= this.#beginRun(byClient!.signal, loop)
      if (stop === undefined) {
        const { admission } = await this.#open()
        stop = AbortSignal.any([
          left.signal,
          this.#closed.signal,
          admission.closing,
          ...byClient ? [byClient.signal] : []
        ])
        stop.addEventListener('abort', () => {
          isStopped = true
          byClient?.end()
        }, { once: true })
      }
      if (stop.aborted) return undefined
      if (reading === undefined) {
        reading = await untilAborted(
          outlastOutage(async () => await this.#getOnceCreated(stop!), this.#options.onError, stop),
          stop
        )
        reading?.forgetEnds()
      }
      return await reading?.next(stop)
    }
    return iterate<ConsumedMessage, ConsumedMessage<Key, Value>>({
      ready: () => isStopped ? undefined : reading?.ready(),
      next: async () => {
        let message: ConsumedMessage | undefined
        try {
          message = await next()
          if (message !== undefined) return message
          if (!stop!.aborted || reading?.isAtEnd === true) left.abort() // the loop has reached `until`
          byClient?.end()
          if (left.signal.aborted || this.#closed.signal.aborted) return undefined
          byClient?.tellCallers()
          if (this.#options.until === undefined) return undefined
          // The code after the loop would take a part of the messages for all of them.
          throw new RingMQError('CLOSED', `the client was closed before the reader of ${this.#options.topic} had ended`)
        } catch (error) {
          // `for await` does not call `leave` after an error, but a program that calls `next` itself may go on.
          byClient?.end()
          byClient = stop = undefined
          isStopped = false
          throw error
        } finally {
          if (message === undefined) endRun?.()
        }
      },
      hold: async (message, deferred) => await reading!.hold(message, deferred, stop!),
      leave: async () => {
        left.abort()
        byClient?.end()
        endRun?.()
      }
    }, message => this.#deserializer.one(current = message))
  }

  /**
   * Makes the client's `close` wait for the body of the program's `for await` loop.
   * @returns a function that ends this wait
   */
  #beginRun (closing: AbortSignal, loop: Pick<PulledRun, 'iteration' | 'isInBacklog'>): () => void {
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    const pulled = { ...loop, graceMs: 0, end }
    this.#clientRuns.run(async () => await untilAborted(ended, this.#closed.signal), { closing, pulled })
    return end
  }

  /**
   * Fetches once from the given offset, without changing the reader's position.
   *
   * @example const { messages, nextOffset } = await reader.fetch({ partition: 0, offset: 100 })
   */
  async fetch (options: FetchOptions): Promise<FetchResult<Key, Value>> {
    const { partition, offset, maxBytes = defaultFetchBytes } = options ?? {}
    requireKnownOptions(options, fetchOptionNames)
    requireWhole('partition', partition, 0)
    requireWhole('offset', offset, 0)
    requireWhole('maxBytes', maxBytes, 1)
    const byClient = this.#clientRuns.stopOf('reader', () => true) // the client's timeout bounds a fetch
    return await this.#call(async reading =>
      await this.#deserialize(await reading.fetch(partition, offset, maxBytes), [this.#closed.signal, byClient.signal])
    ).finally(() => byClient.end())
  }

  /** Converts as many fetched messages as the deserializers allow within the client's timeout, and at least one. */
  async #deserialize (fetched: FetchResult, closing: AbortSignal[]): Promise<FetchResult<Key, Value>> {
    const { timeoutMs } = (await this.#open()).router.cluster
    const late = new AbortController()
    const cancel = startTimer(timeoutMs, () => late.abort())
    try {
      return await this.#deserializer.all(fetched.messages, AbortSignal.any([late.signal, ...closing]), messages => {
        const waiting = fetched.messages[messages.length]
        if (waiting === undefined || messages.length > 0) {
          return { messages, nextOffset: waiting?.offset ?? fetched.nextOffset }
        }
        throw late.signal.aborted
          ? new RingMQError('TIMEOUT', `a deserializer gave no result within ${timeoutMs} ms`, { canRetry: true })
          : new RingMQError('CLOSED', 'the reader was closed while it waited for a deserializer')
      })
    } finally {
      cancel()
    }
  }

  /**
   * Moves the reader to another position, in one partition or in all partitions that it reads.
   *
   * @example await reader.seek({ time: new Date('2026-12-01') })
   */
  async seek (to: ReadFrom, partition?: number): Promise<void> {
    const start = startOf(to)
    await this.#call(async reading => await reading.seek(start, partition))
  }

  /** Stops delivering messages from one partition, or from all, until {@link resume} is called. */
  async pause (partition?: number): Promise<void> {
    ;(await this.#get()).pause(partition)
  }

  /** Resumes delivery from one partition, or from all. */
  async resume (partition?: number): Promise<void> {
    ;(await this.#get()).resume(partition)
  }

  /**
   * Returns the offset of the next message that the reader will deliver from a partition. At the end of the partition,
   * this is the offset that the next message will get.
   */
  async position (partition: number): Promise<number> {
    return (await this.#get()).position(partition)
  }

  /** Ends all loops over this reader. */
  async close (): Promise<void> {
    this.#closed.abort()
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.close()
  }
}

/** Validates the option `partitions`, and returns a copy without duplicates. */
export function requirePartitions (partitions: readonly number[] | undefined): number[] | undefined {
  if (partitions === undefined) return undefined
  if (!Array.isArray(partitions) || partitions.length === 0) {
    throw invalidArgument('partitions', partitions, 'a list of numbers, such as [0, 1]')
  }
  for (const partition of partitions) requireWhole('partitions', partition, 0)
  return [...new Set(partitions)]
}

function endOf (until: ReadUntil | undefined): TopicReadingOptions['until'] {
  if (until === undefined || until === 'end') return until
  if (typeof until === 'object' && until !== null && 'time' in until) {
    requireKnownOptions(until, ['time'])
    return { time: requireMoment('time', until.time) }
  }
  throw invalidArgument('until', until, "'end' or { time: new Date('2026-12-01') }")
}

export function startOf (from: ReadFrom, name = 'from'): number | Place {
  if (from === 'earliest' || from === 'latest') return from
  if (typeof from === 'object' && from !== null && ('offset' in from || 'time' in from)) {
    requireKnownOptions(from, ['offset', 'time'])
    if ('time' in from && !('offset' in from)) return { time: requireMoment('time', from.time) }
    if ('offset' in from && !('time' in from)) {
      requireWhole('offset', from.offset, 0)
      return from.offset
    }
  }
  throw invalidArgument(name, from, "'earliest', 'latest', { offset: 17 } or { time: new Date('2026-12-01') }")
}
