/** Reads a topic without a group: this is what programs use; the modules that do the work are loaded by the first call. */
import { type Moment, optionsProblem, requireMoment, topicProblem } from './arguments.ts'
import { requireIsolation, requireWhole } from './consumer-options.ts'
import { invalidArgument } from './error.ts'
import type { Isolation } from './isolation.ts'
import type { ConsumedMessage } from './message-feed.ts'
import type { OpenClient } from './open-client.ts'
import type { Place } from './find-offsets.ts'
import { iterate } from './iterate.ts'
import type { TopicReading } from './topic-reading.ts'

/** Where to begin: at the first message, with new ones, at an offset, or with the first message from a time on. */
export type ReadFrom = 'earliest' | 'latest' | { readonly offset: number } | { readonly time: Moment }

/** Options of `client.reader()`. */
export interface ReaderOptions {
  readonly topic: string
  /** The partitions to read; all by default, also those that the topic gets later. */
  readonly partitions?: readonly number[] | undefined
  /** Where to begin; `earliest` by default. */
  readonly from?: ReadFrom | undefined
  /** Which messages of transactions it gets. `read-committed`, the default: those of committed ones only. */
  readonly isolation?: Isolation | undefined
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
export interface FetchResult {
  /** None at the end of the partition. */
  readonly messages: readonly ConsumedMessage[]
  /** The offset with which the next fetch begins. */
  readonly nextOffset: number
}

const optionNames = ['topic', 'partitions', 'from', 'isolation'] as const satisfies ReadonlyArray<keyof ReaderOptions>
const fetchOptionNames = ['partition', 'offset', 'maxBytes'] as const satisfies ReadonlyArray<keyof FetchOptions>
const usualFetchBytes = 2 ** 20

/**
 * Reads a topic without a group. The program says where to begin, as nobody remembers what was read.
 *
 * Every failure is a `RingMQError`. After one the next call goes on at the same place.
 */
export class Reader implements AsyncIterable<ConsumedMessage> {
  readonly #open: () => Promise<TopicReading>
  #reading: Promise<TopicReading> | undefined

  /** Programs get theirs from `client.reader()`. @internal */
  constructor (options: ReaderOptions, load: () => Promise<OpenClient>) {
    if (typeof options !== 'object' || options === null) throw invalidArgument('options', options, "an object such as { topic: 'orders' }")
    const { topic, partitions, from = 'earliest', isolation = 'read-committed' } = options
    const problem = optionsProblem(options, optionNames) ?? topicProblem(topic)
    if (problem !== undefined) throw problem
    if (partitions !== undefined && (!Array.isArray(partitions) || partitions.length === 0)) throw invalidArgument('partitions', partitions, 'a list of numbers, such as [0, 1]')
    for (const partition of partitions ?? []) requireWhole('partitions', partition, 0)
    requireIsolation(isolation)
    const start = startOf(from)
    this.#open = async () => await (await load()).readTopic({ topic, partitions: partitions === undefined ? undefined : [...new Set(partitions)], from: start, isolation })
  }

  async #get (): Promise<TopicReading> {
    this.#reading ??= this.#open().catch(error => {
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
  [Symbol.asyncIterator] (): AsyncIterableIterator<ConsumedMessage, undefined> {
    const left = new AbortController()
    let reading: TopicReading | undefined
    return iterate({
      ready: () => left.signal.aborted ? undefined : reading?.ready(),
      next: async () => await (reading = await this.#get()).next(left.signal),
      leave: async () => left.abort()
    })
  }

  /**
   * Reads once from an offset on, wherever the reader stands. The reader itself does not move.
   *
   * @example const { messages, nextOffset } = await reader.fetch({ partition: 0, offset: 100 })
   */
  async fetch (options: FetchOptions): Promise<FetchResult> {
    const { partition, offset, maxBytes = usualFetchBytes } = options ?? {}
    const problem = optionsProblem(options, fetchOptionNames)
    if (problem !== undefined) throw problem
    requireWhole('partition', partition, 0)
    requireWhole('offset', offset, 0)
    requireWhole('maxBytes', maxBytes, 1)
    return await (await this.#get()).fetch(partition, offset, maxBytes)
  }

  /**
   * Goes on elsewhere: in one partition, or in all that it reads.
   *
   * @example await reader.seek({ time: new Date('2026-12-01') })
   */
  async seek (to: ReadFrom, partition?: number): Promise<void> {
    const start = startOf(to)
    await (await this.#get()).seek(start, partition)
  }

  /** Gives no messages of a partition, or of any, until {@link resume} is called. */
  async pause (partition?: number): Promise<void> {
    (await this.#get()).pause(partition)
  }

  /** Gives messages of a partition again, or of all. */
  async resume (partition?: number): Promise<void> {
    (await this.#get()).resume(partition)
  }

  /** Returns the offset of the next message that it gives of a partition; at the end, of the one that will be sent next. */
  async position (partition: number): Promise<number> {
    return (await this.#get()).position(partition)
  }

  /** Ends the loops over it. */
  async close (): Promise<void> {
    (await this.#reading)?.close()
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
