/**
 * Writes messages to a topic in large batches, in order within each partition. It takes no more than fits into {@link batchesMax} batches of a
 * partition, so memory stays small however much is to be written.
 */
import { cryptoRandom } from '../../base/prng.ts'
import type { BatchBuilder } from './batch-builder.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { RingMQError } from '../errors/error.ts'
import type { QueuedBatch } from './accumulator.ts'
import { MessageTooLargeError } from '../errors/message-too-large.ts'
import { keyPartition } from '../../base/encoding/murmur2.ts'
import type { BatchResponse } from './open-batch.ts'
import { PartitionWriter } from './partition-writer.ts'
import type { Compression } from './producer-options.ts'
import { type KnownTopic, TopicRouter } from '../cluster/topic-router.ts'

export interface TopicWriterOptions {
  readonly topic: string
  /** Undefined: by the key's hash, or for messages without a key one batch here, the next there. */
  readonly partition: number | undefined
  /** -1 waits for all in-sync replicas, 1 for the leader, 0 for nobody. With -1 a batch sent again is stored once. */
  readonly acks: -1 | 0 | 1
  readonly compression: Compression
}

/** What became part of one batch. */
interface BatchTally {
  count: number
  /** Of the last message: which one it is, and its size. */
  lastOrdinal: number
  lastBytes: number
  /** It leaves as soon as it can. */
  isPushed: boolean
}

interface PartitionSlot {
  readonly partition: number
  readonly writer: PartitionWriter
  /** Of the last batch that was begun. */
  tally: BatchTally | undefined
}

/** Larger batches are not faster. */
const batchBytes = 1_000_000
/** Of a partition: one fills while the other is on its way, so batches grow by themselves as the broker gets busy. */
const batchesMax = 2

export class TopicWriter {
  readonly #router: TopicRouter
  readonly #options: TopicWriterOptions
  readonly #slots = new Map<number, PartitionSlot>()
  readonly #topic: KnownTopic
  /** It starts at random, or commands that send one message each would all use the same partition. */
  #sticky = cryptoRandom.uint32()
  #failure: unknown
  #offered = 0
  #unknownOutcomes = 0
  /** Portions that were pushed and have no answer. */
  #open = 0
  #wake: () => void = () => {}
  #acknowledged = 0
  #duplicates = 0
  readonly #lastOffsets = new Map<number, number>()

  private constructor (router: TopicRouter, options: TopicWriterOptions, topic: KnownTopic) {
    this.#router = router
    this.#options = options
    this.#topic = topic
  }

  /** Finds the topic, or lets the broker create it if it is set to. @throws BrokerError when it is not there or lacks the partition */
  static async open (cluster: Cluster, options: TopicWriterOptions): Promise<TopicWriter> {
    const topic = await cluster.topic(options.topic, true)
    if (options.partition !== undefined && options.partition >= topic.partitions.length) {
      throw new RangeError(
        `topic ${topic.name} has partitions 0 to ${topic.partitions.length - 1}, not ${options.partition}`
      )
    }
    const known = { ...topic, bytesMax: await cluster.messageBytesMax(topic.name) }
    const router = new TopicRouter(cluster)
    router.learn(known)
    return new TopicWriter(router, options, known)
  }

  /** Largest batch that the topic takes. */
  get bytesMax (): number {
    return this.#topic.bytesMax
  }

  /** Messages that the broker has answered for (with acks 0: sent). */
  get acknowledged (): number {
    return this.#acknowledged
  }

  /** Acknowledged messages that the topic's deduplication has left out. */
  get duplicates (): number {
    return this.#duplicates
  }

  /** Messages that the broker received but did not answer for: they may be stored. */
  get unknownOutcomes (): number {
    return this.#unknownOutcomes
  }

  get acks (): number {
    return this.#options.acks
  }

  /** Partitions that messages were written to. */
  get partitionsUsed (): number {
    return this.#slots.size
  }

  /** The last acknowledged offset of each partition written to. */
  get lastOffsets (): ReadonlyMap<number, number> {
    return this.#lastOffsets
  }

  /**
   * Takes a message, or returns false when there is no room: then await {@link waitForCapacity} and offer it again.
   *
   * @throws MessageTooLargeError  this message cannot be stored; others still can
   * @throws what made an earlier batch fail
   */
  offer (key: Uint8Array | null, value: Uint8Array, nowMs: number): boolean {
    if (this.#failure !== undefined) throw this.#failure
    const bytes = (key?.length ?? 0) + value.length
    if (bytes > this.bytesMax && this.#options.compression === 'none') {
      throw new MessageTooLargeError(this.#offered + 1, bytes)
    }
    const slot = this.#slotOf(this.#partitionOf(key))
    const { writer } = slot
    if (writer.open?.batch.append(key, value, nowMs) !== true) {
      if (writer.count >= batchesMax) return false
      if (writer.open !== undefined) {
        this.#push(slot)
        writer.close()
        if (key === null) this.#sticky++
        return this.offer(key, value, nowMs)
      }
      this.#begin(slot).batch.append(key, value, nowMs)
    }
    const tally = slot.tally!
    tally.count++
    tally.lastOrdinal = ++this.#offered
    tally.lastBytes = bytes
    return true
  }

  /** Resolves when some batch has been answered. */
  waitForCapacity (): Promise<void> {
    return this.#open === 0 ? Promise.resolve() : new Promise(resolve => {
      this.#wake = resolve
    })
  }

  /** Sends what there is of each partition, as soon as the batch before is answered. */
  push (): void {
    for (const slot of this.#slots.values()) {
      if (slot.writer.open === undefined) continue
      this.#push(slot)
      slot.writer.push()
    }
  }

  /** Sends everything and waits for all answers. @throws what made a batch fail */
  async flush (): Promise<void> {
    while (this.#failure === undefined) {
      this.push()
      if (this.#open === 0) break
      await this.waitForCapacity()
    }
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Waits for all outstanding answers, also after a failure. After that {@link acknowledged} does not change any more. */
  async settle (): Promise<void> {
    while (this.#open > 0) await this.waitForCapacity()
  }

  #partitionOf (key: Uint8Array | null): number {
    if (this.#options.partition !== undefined) return this.#options.partition
    const count = this.#topic.partitions.length
    return key === null ? this.#sticky % count : keyPartition(key, count)
  }

  #slotOf (partition: number): PartitionSlot {
    let slot = this.#slots.get(partition)
    if (slot === undefined) {
      const { topic, acks, compression } = this.#options
      const onDuplicates = (count: number): void => {
        this.#duplicates += count
      }
      const writer = new PartitionWriter(this.#router, {
        topic,
        partition,
        acks,
        compression,
        compressionThreshold: 0,
        batchBytes,
        lingerMs: Infinity,
        stopsAtFailure: true,
        onDuplicates
      })
      slot = { partition, writer, tally: undefined }
      this.#slots.set(partition, slot)
    }
    return slot
  }

  #push ({ tally }: PartitionSlot): void {
    if (tally === undefined || tally.isPushed) return
    tally.isPushed = true
    this.#open++
  }

  #begin (slot: PartitionSlot): QueuedBatch<BatchBuilder, BatchResponse> {
    const queued = slot.writer.next()
    const tally = slot.tally = { count: 0, lastOrdinal: 0, lastBytes: 0, isPushed: false }
    queued.response.then(baseOffset => {
      this.#acknowledged += tally.count
      if (typeof baseOffset === 'number' && baseOffset >= 0) {
        this.#lastOffsets.set(slot.partition, baseOffset + tally.count - 1)
      }
    }, error => this.#fail(tally, error)).finally(() => {
      if (!tally.isPushed) return
      this.#open--
      this.#wake()
    })
    return queued
  }

  #fail ({ count, lastOrdinal, lastBytes }: BatchTally, error: RingMQError): void {
    const mayBeStored = error.code === 'OUTCOME_UNKNOWN'
    if (mayBeStored) this.#unknownOutcomes += count
    const isTooLarge = count === 1 && error.code === 'MESSAGE_TOO_LARGE'
    this.#failure ??= isTooLarge ? new MessageTooLargeError(lastOrdinal, lastBytes) : mayBeStored ? error.cause : error
  }
}
