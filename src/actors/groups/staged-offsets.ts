/**
 * Offsets that producers have committed inside transactions which have not ended, of all groups in one partition of `__consumer_offsets`. A part
 * of {@link GroupTable}: it changes by entries alone.
 *
 * ```
 *   offsets-pending ──▶ pending ── offsets-ended ──▶ commit: the group's, unless something newer was committed for the partition
 *                                              └──▶ abort: gone
 * ```
 * What was put into the log last counts, whichever transaction ends first. Transactions are told apart by their numbers, so that a marker which
 * comes late ends none but its own.
 */
import type { TopicId } from '../../base/domain/ids.ts'
import type { OpenTransactions } from '../participants/outcomes.ts'
import type { Usage } from './budget.ts'
import type { OffsetsEnded, OffsetsStaged, OffsetsSaved, SavedOffset } from './group-entry.ts'

/** Producers whose last ended transaction is remembered. The one that ended longest ago is forgotten: its late requests are refused by the coordinator. */
const endedMax = 50_000
/** It is also forgotten after as long as its transactional id is. */
const endedMsMax = 7 * 24 * 3_600_000
/** What an offset costs besides its metadata: an estimate. */
export const stagedOffsetBytes = 128

interface StagedOffset {
  readonly topic: TopicId
  readonly offset: SavedOffset
}

/** Of one partition: by producer, the newest last. */
type Producers = Map<number, StagedOffset>

interface OpenTransaction {
  readonly epoch: number
  readonly number: number
  /** When its newest offsets came, in milliseconds since 1970. */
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
/** Versions before 0.2 neither write nor read the time. */
type SavedEnd = readonly [producerId: number, number: number, at?: number]
export type SavedStaged = readonly [
  transactions: readonly SavedTransaction[],
  groups: readonly SavedGroupOffsets[],
  ended: readonly SavedEnd[]
]

const keyOf = (topic: TopicId, partition: number): string => `${topic}/${partition}`

export class StagedOffsets implements OpenTransactions {
  /** By group, and by topic and partition. */
  readonly #groups = new Map<string, Map<string, Producers>>()
  /** By producer: each has one transaction at a time. */
  readonly #transactions = new Map<number, OpenTransaction>()
  /** Each producer's last transaction that has ended, the oldest first. */
  readonly #ended: Map<number, SavedEnd>
  readonly #usage: Usage
  /** Grows with each offset that is pending no more: for those who wait for that. */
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

  /** There has never been a transaction. */
  get isUnused (): boolean {
    return this.#transactions.size === 0 && this.#ended.size === 0
  }

  get isEmpty (): boolean {
    return this.#groups.size === 0
  }

  /** Whether the group waits for the end of a transaction. */
  has (id: string): boolean {
    return this.#groups.has(id)
  }

  hasPartition (id: string, topic: TopicId, partition: number): boolean {
    return this.#groups.get(id)?.has(keyOf(topic, partition)) === true
  }

  /** Topics in which something is pending. @param ids  of the groups; left out: all */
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

  /** The number of the producer's open transaction. */
  openFrom (producerId: number): number | undefined {
    return this.#transactions.get(producerId)?.number
  }

  /** @returns the producers whose transactions have offsets here since `moment` or longer, and nothing newer */
  openSince (moment: number): number[] {
    return Array.from(this.#transactions).filter(([, { at }]) => at <= moment).map(([producerId]) => producerId)
  }

  /** The transaction has offsets here, and no marker. */
  isOpen (producerId: number, number: number): boolean {
    return this.#transactions.get(producerId)?.number === number
  }

  /** It, or a later one, has its marker. */
  hasEnded (producerId: number, number: number): boolean {
    return (this.#ended.get(producerId)?.[1] ?? -1) >= number
  }

  /** @returns false: the transaction has ended */
  add ({ id, at, producerId, epoch, number, topics }: OffsetsStaged): boolean {
    const open = this.#transactions.get(producerId)
    if (this.hasEnded(producerId, number) || (open !== undefined && open.number > number)) return false
    // Its coordinator began a later one, so the marker was lost, and nobody knows the outcome.
    if (open !== undefined && open.number < number) this.#close(producerId, false)
    const { groups } = this.#transactions.get(producerId) ?? { groups: new Set<string>() }
    this.#transactions.set(producerId, { epoch, number, at, groups: groups.add(id) })
    for (const [topic, offsets] of topics) for (const offset of offsets) this.#put(id, producerId, { topic, offset })
    return true
  }

  /** @returns what is committed by that */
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

  /** Forgets producers whose last transaction ended long before an entry of this time. */
  forgetEnded (entryAt: number): void {
    for (const [producerId, number, at] of this.#ended.values()) {
      if (at === undefined) this.#ended.set(producerId, [producerId, number, entryAt])
      else if (entryAt - at > endedMsMax) this.#ended.delete(producerId)
      else return
    }
  }

  /** These partitions were committed without a transaction: that is newer than all that is pending for them. */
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

  #close (producerId: number, isCommit: boolean): ReturnType<StagedOffsets['end']> {
    const { groups } = this.#transactions.get(producerId)!
    this.#transactions.delete(producerId)
    const committed: Array<ReturnType<StagedOffsets['end']>[number]> = []
    for (const id of groups) {
      for (const [key, producers] of this.#groups.get(id) ?? []) {
        const staged = producers.get(producerId)
        if (staged === undefined) continue
        if (isCommit) committed.push({ id, topic: staged.topic, committed: staged.offset })
        // What others have pending for the partition since before is older than what is committed now.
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
