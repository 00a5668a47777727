/**
 * The offsets that producers have committed inside open transactions, for all groups in one partition of
 * `__consumer_offsets`. This is a part of {@link GroupTable}, so only log entries change it.
 *
 * ```
 *   offsets-pending ──▶ staged ── offsets-ended ──▶ commit: takes effect, unless a newer offset was committed
 *                                             └──▶ abort: discarded
 * ```
 * The offset that was written to the log last wins, whichever transaction ends first. Transactions are numbered, so a
 * commit or abort that arrives late cannot end the producer's next transaction.
 */
import { assert } from '../../../base/assert.ts'
import type { TopicId } from '../../../base/ids.ts'
import type { OpenTransactions } from '../../common/participants/outcomes.ts'
import type { Usage } from './budget.ts'
import type { OffsetsEnded, OffsetsStaged, OffsetsSaved, SavedOffset } from './group-entry.ts'

/**
 * The maximum number of producers whose last ended transaction is remembered, in order to ignore its late requests.
 * Beyond that the oldest is evicted, and only the transaction coordinator rejects its late requests.
 */
const endedMax = 50_000
/** How long an ended transaction is remembered, to ignore late requests. It matches a transactional id's expiry. */
const endedMsMax = 7 * 24 * 3_600_000
/** The estimated memory cost of an offset that waits for its transaction to end, excluding its metadata. */
export const stagedOffsetBytes = 128

interface StagedOffset {
  readonly topic: TopicId
  readonly offset: SavedOffset
}

/** The offsets that open transactions have written for one partition, by producer id, newest last. */
type Producers = Map<number, StagedOffset>

interface OpenTransaction {
  readonly epoch: number
  readonly number: number
  /** When the transaction last wrote offsets to this partition, in milliseconds since 1970. */
  readonly at: number
  readonly groups: Set<string>
}

type SavedTransaction = readonly [
  producerId: number,
  epoch: number,
  number: number,
  at: number,
  groups: readonly string[]
]
type SavedGroupOffsets = readonly [
  id: string,
  offsets: ReadonlyArray<readonly [producerId: number, topic: TopicId, offset: SavedOffset]>
]
/** A producer's last ended transaction. Versions before 0.2 neither write nor read `at`, the time when it ended. */
type SavedEnd = readonly [producerId: number, number: number, at?: number]
export type SavedStaged = readonly [
  transactions: readonly SavedTransaction[],
  groups: readonly SavedGroupOffsets[],
  ended: readonly SavedEnd[]
]

const keyOf = (topic: TopicId, partition: number): string => `${topic}/${partition}`

export class StagedOffsets implements OpenTransactions {
  /** The offsets that wait for their transactions to end, by group id, and then by topic and partition. */
  readonly #groups = new Map<string, Map<string, Producers>>()
  /** The open transactions by producer id. A producer has one transaction at a time. */
  readonly #transactions = new Map<number, OpenTransaction>()
  /** The last ended transaction of each producer, oldest first. */
  readonly #ended: Map<number, SavedEnd>
  readonly #usage: Usage
  /** Rises whenever a pending offset is committed or discarded, so that waiting fetches know when to check again. */
  endedCount = 0

  constructor (usage: Usage, [transactions, groups, ended]: SavedStaged = [[], [], []]) {
    this.#usage = usage
    this.#ended = new Map(ended.map(end => [end[0], end]))
    for (const [producerId, epoch, number, at, groups] of transactions) {
      this.#transactions.set(producerId, { epoch, number, at, groups: new Set(groups) })
    }
    for (const [id, offsets] of groups) {
      for (const [producerId, topic, offset] of offsets) this.#put(id, producerId, { topic, offset })
    }
  }

  /** Whether there is no open transaction, and no record of an ended one. */
  get isUnused (): boolean {
    return this.#transactions.size === 0 && this.#ended.size === 0
  }

  get isEmpty (): boolean {
    return this.#groups.size === 0
  }

  /** Whether the group has offsets that wait for a transaction to end. */
  has (id: string): boolean {
    return this.#groups.has(id)
  }

  hasPartition (id: string, topic: TopicId, partition: number): boolean {
    return this.#groups.get(id)?.has(keyOf(topic, partition)) === true
  }

  /** Returns the topics with offsets that wait for a transaction to end, in the groups `ids` (by default, all). */
  topics (ids: Iterable<string> = this.#groups.keys()): ReadonlySet<TopicId> {
    const topics = new Set<TopicId>()
    for (const id of ids) {
      for (const producers of this.#groups.get(id)?.values() ?? []) {
        for (const { topic } of producers.values()) topics.add(topic)
      }
    }
    return topics
  }

  openEpoch (producerId: number): number | undefined {
    return this.#transactions.get(producerId)?.epoch
  }

  /** Returns the sequence number that identifies the producer's open transaction, or undefined if none is open. */
  openFrom (producerId: number): number | undefined {
    return this.#transactions.get(producerId)?.number
  }

  /** Returns the producers whose transaction is still open, but has written no offsets after `moment`. */
  openSince (moment: number): number[] {
    return Array.from(this.#transactions).filter(([, { at }]) => at <= moment).map(([producerId]) => producerId)
  }

  /** Whether the transaction has written offsets here, and its commit or abort marker has not arrived yet. */
  isOpen (producerId: number, number: number): boolean {
    return this.#transactions.get(producerId)?.number === number
  }

  /** Whether a commit or abort marker was applied for this transaction, or for a later one of the same producer. */
  hasEnded (producerId: number, number: number): boolean {
    return (this.#ended.get(producerId)?.[1] ?? -1) >= number
  }

  /** Holds offsets back until their transaction ends. Returns false if the transaction has already ended. */
  add ({ id, at, producerId, epoch, number, topics }: OffsetsStaged): boolean {
    const open = this.#transactions.get(producerId)
    if (this.hasEnded(producerId, number) || (open !== undefined && open.number > number)) return false
    // If the producer has begun a later transaction, the commit or abort record of the open one was lost. Its outcome
    // is unknown, so abort it.
    if (open !== undefined && open.number < number) this.#close(producerId, false)
    const { groups } = this.#transactions.get(producerId) ?? { groups: new Set<string>() }
    this.#transactions.set(producerId, { epoch, number, at, groups: groups.add(id) })
    for (const [topic, offsets] of topics) for (const offset of offsets) this.#put(id, producerId, { topic, offset })
    return true
  }

  /** Applies a transaction's commit or abort marker, and returns the offsets that take effect as a result. */
  end (
    { producerId, number, isCommit, at }: OffsetsEnded
  ): ReadonlyArray<{ readonly id: string, readonly topic: TopicId, readonly committed: SavedOffset }> {
    if (this.hasEnded(producerId, number)) return []
    this.#ended.delete(producerId)
    this.#ended.set(producerId, [producerId, number, at])
    this.forgetEnded(at)
    if (this.#ended.size > endedMax) this.#ended.delete(this.#ended.keys().next().value!)
    const open = this.#transactions.get(producerId)
    return open === undefined || open.number > number ? [] : this.#close(producerId, isCommit && open.number === number)
  }

  /** Forgets the producers whose last transaction ended more than `endedMsMax` before `entryAt`. */
  forgetEnded (entryAt: number): void {
    for (const [producerId, number, at] of this.#ended.values()) {
      if (at === undefined) this.#ended.set(producerId, [producerId, number, entryAt])
      else if (entryAt - at > endedMsMax) this.#ended.delete(producerId)
      else return
    }
  }

  /** When offsets are committed outside a transaction, discards those of open transactions for these partitions. */
  outdate ({ id, topics }: OffsetsSaved): void {
    if (!this.#groups.has(id)) return
    for (const [topic, offsets] of topics) {
      for (const [partition] of offsets) {
        const key = keyOf(topic, partition)
        for (const producerId of this.#groups.get(id)?.get(key)?.keys() ?? []) this.#remove(id, key, producerId)
      }
    }
  }

  deleteTopic (topic: TopicId): void {
    for (const [id, partitions] of this.#groups) {
      for (const [key, producers] of partitions) {
        for (const [producerId, staged] of producers) if (staged.topic === topic) this.#remove(id, key, producerId)
      }
    }
  }

  save (): SavedStaged {
    return [
      Array.from(
        this.#transactions,
        ([producerId, { epoch, number, at, groups }]) => [producerId, epoch, number, at, [...groups]]
      ),
      Array.from(
        this.#groups,
        (
          [id, partitions]
        ) => [id, [
          ...partitions.values().flatMap(producers =>
            producers.entries().map(([producerId, { topic, offset }]) => [producerId, topic, offset] as const)
          )
        ]]
      ),
      [...this.#ended.values()]
    ]
  }

  /** @param counted  receives the usage of these offsets */
  checkInvariants (counted: Usage): void {
    assert(this.#ended.size <= endedMax, 'the ended transactions are bounded')
    for (const [producerId, { number }] of this.#transactions) {
      assert(!this.hasEnded(producerId, number), 'an open transaction is newer than the last ended one')
    }
    for (const [id, partitions] of this.#groups) {
      assert(partitions.size > 0, 'a group without staged offsets is forgotten')
      for (const producers of partitions.values()) {
        assert(producers.size > 0, 'a partition without staged offsets is forgotten')
        for (const [producerId, { offset: [, , , metadata] }] of producers) {
          assert(this.#transactions.get(producerId)?.groups.has(id) === true, 'a staged offset has an open transaction')
          counted.committedPartitions++
          counted.bytes += stagedOffsetBytes + Buffer.byteLength(metadata)
        }
      }
    }
  }

  #close (producerId: number, isCommit: boolean): ReturnType<StagedOffsets['end']> {
    const { groups } = this.#transactions.get(producerId)!
    this.#transactions.delete(producerId)
    const committed: Array<ReturnType<StagedOffsets['end']>[number]> = []
    for (const id of groups) {
      for (const [key, producers] of this.#groups.get(id) ?? []) {
        const staged = producers.get(producerId)
        if (staged === undefined) continue
        if (isCommit) committed.push({ id, topic: staged.topic, committed: staged.offset })
        // The newest offset wins, so a commit also drops those that other open transactions wrote here before it.
        for (const other of isCommit ? [...producers.keys()] : [producerId]) {
          this.#remove(id, key, other)
          if (other === producerId) break
        }
      }
    }
    return committed
  }

  #put (id: string, producerId: number, staged: StagedOffset): void {
    const key = keyOf(staged.topic, staged.offset[0])
    this.#remove(id, key, producerId)
    const partitions = this.#groups.get(id) ?? new Map<string, Producers>()
    const producers: Producers = partitions.get(key) ?? new Map()
    this.#groups.set(id, partitions.set(key, producers.set(producerId, staged)))
    this.#count(staged, 1)
  }

  #remove (id: string, key: string, producerId: number): void {
    const partitions = this.#groups.get(id)
    const producers = partitions?.get(key)
    const staged = producers?.get(producerId)
    if (staged === undefined) return
    this.#count(staged, -1)
    this.endedCount++
    producers!.delete(producerId)
    if (producers!.size === 0) partitions!.delete(key)
    if (partitions!.size === 0) this.#groups.delete(id)
  }

  #count ({ offset: [, , , metadata] }: StagedOffset, sign: 1 | -1): void {
    this.#usage.committedPartitions += sign
    this.#usage.bytes += sign * (stagedOffsetBytes + Buffer.byteLength(metadata))
  }
}
