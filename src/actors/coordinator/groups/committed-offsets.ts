/**
 * The committed offsets of one group. A coordinator can hold 500,000 offsets, so each topic stores them in one
 * array of numbers: three per partition, by ascending partition. Offset metadata, which few clients use, is stored
 * separately.
 */
import { partitionPoint } from '../../../base/collections/partition-point.ts'
import { assert } from '../../../base/assert.ts'
import type { TopicId } from '../../../base/ids.ts'
import type { SavedOffset } from './group-entry.ts'
import { hasRetryingMark } from '../../../protocol/domain/dead-letters.ts'
import type { CommittedGroup, FetchedGroup, OffsetFetch } from './messages.ts'
import type { Usage } from './budget.ts'

/** The estimated memory cost of an offset, excluding its metadata. */
export const offsetBytes = 32
/** The estimated memory cost of a topic in a group, excluding its offsets. */
const topicBytes = 256
/** How many array elements one committed offset takes: the partition, the offset and the leader epoch. */
const width = 3

interface TopicOffsets {
  /** The time of the last commit to any partition of the topic. */
  at: number
  readonly numbers: number[]
  /** The offset metadata by partition. Empty metadata is not stored. */
  metadataOf: Map<number, string> | undefined
}

export type SavedTopic = readonly [
  id: TopicId,
  at: number,
  numbers: readonly number[],
  metadataOf: ReadonlyArray<readonly [partition: number, metadata: string]>
]

export class CommittedOffsets {
  readonly #topics = new Map<TopicId, TopicOffsets>()
  readonly #usage: Usage

  constructor (usage: Usage) {
    this.#usage = usage
  }

  get isEmpty (): boolean {
    return this.#topics.size === 0
  }
  /** The estimated memory that these offsets use. It counts against the coordinator's limit. */
  get bytes (): number {
    let bytes = 0
    for (const { numbers, metadataOf } of this.#topics.values()) {
      bytes += topicBytes + numbers.length / width * offsetBytes
      for (const metadata of metadataOf?.values() ?? []) bytes += bytesOf(metadata)
    }
    return bytes
  }

  get topics (): Iterable<TopicId> {
    return this.#topics.keys()
  }

  has (id: TopicId): boolean {
    return this.#topics.has(id)
  }

  /** Returns the size of the metadata committed for a partition, or undefined if the partition has no offset. */
  metadataBytes (id: TopicId, partition: number): number | undefined {
    const topic = this.#topics.get(id)
    if (topic?.numbers[find(topic.numbers, partition)] !== partition) return undefined
    return bytesOf(topic.metadataOf?.get(partition))
  }

  /** Returns a partition's offset, or -1 if it has none. */
  offsetOf (id: TopicId, partition: number): number {
    return this.#get(this.#topics.get(id), partition).offset
  }

  commit (id: TopicId, offsets: readonly SavedOffset[], at: number): void {
    if (offsets.length === 0) return
    let topic = this.#topics.get(id)
    if (topic === undefined) {
      this.#topics.set(id, topic = { at, numbers: [], metadataOf: undefined })
      this.#usage.bytes += topicBytes
    }
    topic.at = at
    const { numbers } = topic
    for (const [partition, offset, leaderEpoch, metadata] of offsets) {
      const index = find(numbers, partition)
      if (numbers[index] === partition) {
        numbers[index + 1] = offset
        numbers[index + 2] = leaderEpoch
      } else {
        numbers.splice(index, 0, partition, offset, leaderEpoch)
        this.#count(1)
      }
      this.#setMetadata(topic, partition, metadata)
    }
  }

  delete (id: TopicId, partitions: readonly number[]): void {
    const topic = this.#topics.get(id)
    if (topic === undefined) return
    for (const partition of partitions) {
      const at = find(topic.numbers, partition)
      if (topic.numbers[at] !== partition) continue
      topic.numbers.splice(at, width)
      this.#setMetadata(topic, partition, '')
      this.#count(-1)
    }
    if (topic.numbers.length === 0) this.deleteTopic(id)
  }

  deleteTopic (id: TopicId): void {
    const topic = this.#topics.get(id)
    if (topic === undefined) return
    for (const metadata of topic.metadataOf?.values() ?? []) this.#usage.bytes -= bytesOf(metadata)
    this.#count(-topic.numbers.length / width)
    this.#usage.bytes -= topicBytes
    this.#topics.delete(id)
  }

  /** Returns the topics whose last commit was at this moment or earlier, each with the time of that commit. */
  idleSince (moment: number): Array<readonly [id: TopicId, at: number]> {
    const idle: Array<readonly [TopicId, number]> = []
    for (const [id, { at }] of this.#topics) if (at <= moment) idle.push([id, at])
    return idle
  }

  /** Deletes the topic's offsets, unless there has been another commit since the one at `at`. */
  expire (id: TopicId, at: number): void {
    if (this.#topics.get(id)?.at === at) this.deleteTopic(id)
  }

  clear (): void {
    for (const id of [...this.#topics.keys()]) this.deleteTopic(id)
  }

  /** Returns the offsets of the requested partitions, or all offsets if `requested` is null. */
  fetch (requested: OffsetFetch['groups'][number]['topics']): FetchedGroup['topics'] {
    const topics = requested ??
      Array.from(this.#topics, ([id, { numbers }]) => ({
        id,
        partitions: numbers.filter((_, index) => index % width === 0)
      }))
    return topics.map(({ id, partitions }) => ({
      id,
      partitions: partitions.map(partition => this.#get(this.#topics.get(id), partition))
    }))
  }

  #get (topic: TopicOffsets | undefined, partition: number): FetchedGroup['topics'][number]['partitions'][number] {
    const at = topic === undefined ? 0 : find(topic.numbers, partition)
    if (topic?.numbers[at] !== partition) return { partition, offset: -1, leaderEpoch: -1, metadata: '', errorCode: 0 }
    return {
      partition,
      offset: topic.numbers[at + 1]!,
      leaderEpoch: topic.numbers[at + 2]!,
      metadata: topic.metadataOf?.get(partition) ?? '',
      errorCode: 0
    }
  }

  /** The number of partitions in which a message waits in its consumer for a retry. */
  get retriesInPlace (): number {
    let count = 0
    for (const { metadataOf } of this.#topics.values()) {
      for (const metadata of metadataOf?.values() ?? []) if (hasRetryingMark(metadata)) count++
    }
    return count
  }

  list (): CommittedGroup['topics'] {
    return Array.from(this.#topics.keys(), id => ({ id, offsets: this.of(id) }))
  }

  of (id: TopicId): Array<readonly [partition: number, offset: number]> {
    const numbers = this.#topics.get(id)?.numbers ?? []
    const offsets: Array<readonly [number, number]> = []
    for (let at = 0; at < numbers.length; at += width) offsets.push([numbers[at]!, numbers[at + 1]!])
    return offsets
  }

  save (): SavedTopic[] {
    return Array.from(this.#topics, ([id, { at, numbers, metadataOf }]) => [id, at, numbers, [...metadataOf ?? []]])
  }

  restore (topics: readonly SavedTopic[]): void {
    for (const [id, at, numbers, metadataOf] of topics) {
      const topic = { at, numbers: [...numbers], metadataOf: undefined }
      this.#topics.set(id, topic)
      this.#usage.bytes += topicBytes
      this.#count(numbers.length / width)
      for (const [partition, metadata] of metadataOf) this.#setMetadata(topic, partition, metadata)
    }
  }

  /** @param counted  receives the usage of these offsets */
  checkInvariants (counted: Usage): void {
    for (const { numbers, metadataOf } of this.#topics.values()) {
      assert(numbers.length > 0 && numbers.length % width === 0, 'a stored topic has whole offsets')
      for (let at = width; at < numbers.length; at += width) {
        assert(numbers[at - width]! < numbers[at]!, 'partitions ascend')
      }
      assert(metadataOf?.size !== 0, 'a topic without metadata has no map for it')
      for (const [partition, metadata] of metadataOf ?? []) {
        assert(
          metadata !== '' && numbers[find(numbers, partition)] === partition,
          'stored metadata belongs to an offset'
        )
      }
      counted.committedPartitions += numbers.length / width
    }
    counted.bytes += this.bytes
  }

  #setMetadata (topic: TopicOffsets, partition: number, metadata: string): void {
    this.#usage.bytes += bytesOf(metadata) - bytesOf(topic.metadataOf?.get(partition))
    if (metadata !== '') (topic.metadataOf ??= new Map()).set(partition, metadata)
    else if (topic.metadataOf?.delete(partition) && topic.metadataOf.size === 0) topic.metadataOf = undefined
  }

  #count (partitions: number): void {
    this.#usage.committedPartitions += partitions
    this.#usage.bytes += partitions * offsetBytes
  }
}

const bytesOf = (metadata = ''): number => Buffer.byteLength(metadata)

/** Binary-searches (partition, offset, epoch) triples for the index where a partition is, or would be inserted. */
function find (numbers: readonly number[], partition: number): number {
  return width * partitionPoint(numbers.length / width, index => numbers[index * width]! < partition)
}
