/**
 * Writes messages to a topic in large batches, in order within each partition. It buffers at most {@link batchesMax}
 * batches per partition, so memory stays small however much is written.
 */
import { cryptoRandom } from '../../base/prng.ts'
import type { BatchBuilder } from './batch-builder.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { RingMQError } from '../errors/error.ts'
import type { QueuedBatch } from './accumulator.ts'
import type { HeaderBlock } from './header-block.ts'
import { MessageTooLargeError, tooLargeFor } from '../errors/message-too-large.ts'
import { keyPartition } from '../../base/encoding/murmur2.ts'
import type { BatchResponse } from './open-batch.ts'
import { PartitionWriter } from './partition-writer.ts'
import type { Compression } from './producer-options.ts'
import { ProducerSession } from './producer-session.ts'
import { type KnownTopic, TopicRouter } from '../cluster/topic-router.ts'
import { lookupFailure } from '../errors/broker-error.ts'

export interface TopicWriterOptions {
  readonly topic: string
  /**
   * The target partition. If undefined, the key's hash selects it, and messages without a key rotate batch by batch.
   */
  readonly partition: number | undefined
  /** Selects a key's partition. The default is murmur2, as in Java. */
  readonly placeKey?: typeof keyPartition | undefined
  /**
   * -1 waits for a majority, 1 waits for the leader, and 0 does not wait. With -1, retries are idempotent.
   */
  readonly acks: -1 | 0 | 1
  readonly compression: Compression
  /** Called when a batch has failed, for a caller that may not offer another message soon. */
  readonly onFailure?: ((error: unknown) => void) | undefined
}

interface BatchTally {
  count: number
  /** The position of the batch's last message among all messages that the writer accepted, starting at 1. */
  lastOrdinal: number
  lastBytes: number
  /** Whether the batch has been released for sending. */
  isPushed: boolean
}

interface PartitionSlot {
  readonly partition: number
  readonly writer: PartitionWriter
  /** The message count and other statistics of the partition's newest batch. */
  tally: BatchTally | undefined
}

/** The size at which a batch is full. Larger batches would not improve throughput. */
const batchBytes = 1_000_000
/**
 * The maximum number of unacknowledged batches per partition. One fills while the other is in flight, so batches grow
 * as the broker gets busier.
 */
const batchesMax = 2

export class TopicWriter {
  readonly #session: ProducerSession
  readonly #options: TopicWriterOptions
  readonly #slots = new Map<number, PartitionSlot>()
  readonly #topic: KnownTopic
  /**
   * Selects the partition for messages without a key. It starts at a random value, so that CLI commands that send only
   * one message each do not all use the same partition.
   */
  #sticky = cryptoRandom.uint32()
  #failure: unknown
  #offered = 0
  #unknownOutcomes = 0
  /** The number of batches that were released for sending and have neither succeeded nor failed yet. */
  #open = 0
  #wake: () => void = () => {}
  #acknowledged = 0
  #duplicates = 0
  readonly #lastOffsets = new Map<number, number>()

  private constructor (router: TopicRouter, options: TopicWriterOptions, topic: KnownTopic) {
    this.#session = new ProducerSession(router, options.acks, true)
    this.#options = options
    this.#topic = topic
  }

  /**
   * Looks up the topic, which the broker creates if it is configured to.
   * @throws BrokerError  if the topic does not exist
   * @throws RangeError  if the topic lacks the requested partition
   */
  static async open (cluster: Cluster, options: TopicWriterOptions): Promise<TopicWriter> {
    const only = options.partition === undefined ? undefined : [options.partition]
    const topic = await cluster.topic(options.topic, true, only).catch(error => {
      throw lookupFailure(error, options.topic, 'Write', cluster.username)
    })
    if (options.partition !== undefined && options.partition >= topic.partitions.length) {
      throw new RangeError(
        `topic ${topic.name} has partitions 0 to ${topic.partitions.length - 1}, not ${options.partition}`
      )
    }
    const known = { ...topic, ...await cluster.sizeLimit(topic.name) }
    const router = new TopicRouter(cluster)
    router.learn(known)
    return new TopicWriter(router, options, known)
  }

  /** The size of the largest batch that the topic accepts. */
  get bytesMax (): number {
    return this.#topic.bytesMax
  }

  /** The number of messages that the broker has acknowledged, or with acks=0 the number sent. */
  get acknowledged (): number {
    return this.#acknowledged
  }

  /** The number of acknowledged messages that the topic's deduplication dropped. */
  get duplicates (): number {
    return this.#duplicates
  }

  /** The number of messages that were sent but never acknowledged, and so may or may not be stored. */
  get unknownOutcomes (): number {
    return this.#unknownOutcomes
  }

  get acks (): number {
    return this.#options.acks
  }

  /** The number of partitions that messages were written to. */
  get partitionsUsed (): number {
    return this.#slots.size
  }

  /** The last acknowledged offset of each partition written to. */
  get lastOffsets (): ReadonlyMap<number, number> {
    return this.#lastOffsets
  }

  /**
   * Accepts a message, or returns false if the buffers are full. In that case await {@link waitForCapacity} and offer
   * the message again.
   *
   * @throws MessageTooLargeError  if this message cannot be stored; others still can
   * @throws the error of an earlier batch that failed
   */
  offer (key: Uint8Array | null, value: Uint8Array | null, nowMs: number, headers?: HeaderBlock): boolean {
    if (this.#failure !== undefined) throw this.#failure
    const bytes = (key?.length ?? 0) + (value?.length ?? 0) + (headers?.length ?? 0)
    if (bytes > this.bytesMax && this.#options.compression === 'none') {
      throw new MessageTooLargeError(this.#offered + 1, bytes, tooLargeFor(this.#topic, bytes))
    }
    const slot = this.#slotOf(this.#partitionOf(key))
    const { writer } = slot
    if (writer.open?.batch.append(key, value, nowMs, headers) !== true) {
      if (writer.count >= batchesMax) return false
      if (writer.open !== undefined) {
        this.#push(slot)
        writer.close()
        if (key === null) this.#sticky++
        return this.offer(key, value, nowMs, headers)
      }
      this.#begin(slot).batch.append(key, value, nowMs, headers)
    }
    const tally = slot.tally!
    tally.count++
    tally.lastOrdinal = ++this.#offered
    tally.lastBytes = bytes
    return true
  }

  /** Resolves when the next batch succeeds or fails, or at once if no batch is being sent or queued for sending. */
  waitForCapacity (): Promise<void> {
    return this.#open === 0 ? Promise.resolve() : new Promise(resolve => {
      this.#wake = resolve
    })
  }

  /** Sends each partition's open batch as soon as the previous batch has completed. */
  push (): void {
    for (const slot of this.#slots.values()) {
      if (slot.writer.open === undefined) continue
      this.#push(slot)
      slot.writer.push()
    }
  }

  /** Sends everything and waits for all responses. @throws the error of the first batch that failed */
  async flush (): Promise<void> {
    while (this.#failure === undefined) {
      this.push()
      if (this.#open === 0) break
      await this.waitForCapacity()
    }
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Waits for all outstanding responses, even after a failure. After that {@link acknowledged} is final. */
  async settle (): Promise<void> {
    while (this.#open > 0) await this.waitForCapacity()
  }

  #partitionOf (key: Uint8Array | null): number {
    if (this.#options.partition !== undefined) return this.#options.partition
    const count = this.#topic.partitions.length
    return key === null ? this.#sticky % count : (this.#options.placeKey ?? keyPartition)(key, count)
  }

  #slotOf (partition: number): PartitionSlot {
    let slot = this.#slots.get(partition)
    if (slot === undefined) {
      const { topic, compression } = this.#options
      const onDuplicates = (count: number): void => {
        this.#duplicates += count
      }
      const writer = new PartitionWriter(this.#session, {
        topic,
        partition,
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
    this.#failure ??= isTooLarge
      ? new MessageTooLargeError(lastOrdinal, lastBytes, error)
      : mayBeStored
      ? error.cause
      : error
    this.#options.onFailure?.(this.#failure)
  }
}
