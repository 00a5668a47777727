/**
 * Watches the tables that a thread's partitions derive from their logs. It reports them to the budget, and
 * limits what they need beyond their entries, since that growth has no request which could be refused.
 */
import type { Log } from '../../storage/log/log.ts'
import type { PendingStore } from '../../storage/pending/store.ts'
import type { MemoryBudget } from '../../runtime/memory-budget.ts'
import type { PartitionState } from './partition-state.ts'
import { activeBytes, freeReturns } from './writing/producer-table.ts'

export interface Tables {
  readonly state: Pick<PartitionState, 'producers' | 'dedup'>
  readonly store: PendingStore | undefined
  readonly leads: boolean
  readonly log?: Pick<Log, 'indexBytes' | 'spans'>
}

/** What the leader adds to each job, to keep the tubes in order. */
export const leaderJobBytes = 21
/** What the leader adds to each fairness key. A name that several tubes use is counted only once. */
export const leaderKeyBytes = 320
/** What a message takes in the timing wheel and in the queue of due messages. */
export const dueMessageBytes = 128
/** The outcomes of messages that a thread of a full broker keeps. */
export const fullOutcomesMax = 524_288
/** The visible spans that a log of a full broker keeps. */
export const fullSpansMax = 80
const [outcomeBytes, dedupEntryBytes] = [24, 40]
/** The snapshot of a smaller state never waits. */
const throttledBytesMin = 64 * 1024
/** Limits the segments that a thread closes to free their indexes, because each costs files and syncs. */
export const earlyRolls = { perSecond: 16, indexBytesMin: 32 * 1024 }

const noBytes = { partitions: 0, producers: 0, deduplication: 0, waiting_messages: 0, jobs: 0 }

export class TableMemory {
  /** The producers of all replicas at the last measurement. */
  producerCount = 0
  readonly #memory: MemoryBudget
  readonly #tables: () => Iterable<Tables>
  #bytes = noBytes
  #expectedBytes = 0
  #snapshotBytesLeft = Infinity
  #rollsLeft = 0
  #excessIndexBytes = 0
  #largeIndexBytes = 0

  constructor (memory: MemoryBudget, tables: () => Iterable<Tables>) {
    this.#memory = memory
    this.#tables = tables
    for (const use of Object.keys(noBytes) as Array<keyof typeof noBytes>) memory.report(use, () => this.#bytes[use])
  }

  get isFull (): boolean {
    return this.#memory.fullness !== 'room'
  }

  /** Whether memory would run out if all waiting messages fell due together. It visits every partition. */
  get isCrowded (): boolean {
    let count = 0
    for (const { store, leads } of this.#tables()) {
      if (leads && store?.slots.jobs === undefined) count += store?.slots.count ?? 0
    }
    return count * dueMessageBytes > this.#roomBytes
  }

  /** Whether a routine snapshot may be taken now. Under an even load, all partitions want theirs in the same second. */
  admitSnapshot ({ producers, dedup }: Tables['state']): boolean {
    const bytes = producers.memoryBytes + dedupEntryBytes * (dedup?.size ?? 0)
    if (bytes < throttledBytesMin) return true
    if (this.#snapshotBytesLeft <= 0) return false
    this.#snapshotBytesLeft -= bytes
    return true
  }

  /** Whether the indexes of the newest segments take too much memory, and this log's are among the larger ones. */
  wantsRoll (log: Pick<Log, 'indexBytes' | 'rejection'>): boolean {
    return this.#excessIndexBytes > 0 && log.rejection === undefined && log.indexBytes >= this.#largeIndexBytes
  }

  /** Whether the log must end its segment now. */
  admitRoll (log: Pick<Log, 'indexBytes' | 'rejection'>): boolean {
    if (this.#rollsLeft === 0 || !this.wantsRoll(log)) return false
    this.#rollsLeft--
    this.#excessIndexBytes -= log.indexBytes
    return true
  }

  /** Call it once a second. */
  renew (): void {
    this.#rollsLeft = earlyRolls.perSecond
    // A snapshot is copied several times while it is encoded.
    this.#snapshotBytesLeft = Math.min(0, this.#snapshotBytesLeft) + this.#roomBytes / 4
    freeReturns.left = this.isFull ? 0 : this.#roomBytes / 8 / activeBytes
  }

  measure (): void {
    const { isFull } = this
    const bytes = this.#bytes = { ...noBytes }
    const outcomes: Array<PendingStore['outcomes']> = []
    let expectedBytes = this.producerCount = 0
    let spanBytes = 0
    let count = 0
    for (const { state: { producers, dedup }, store, leads, log } of this.#tables()) {
      count++
      if (isFull) log?.spans.shrink(fullSpansMax)
      spanBytes += log?.spans.memoryBytes ?? 0
      bytes.partitions += log?.indexBytes ?? 0
      this.producerCount += producers.size
      bytes.producers += producers.memoryBytes
      bytes.deduplication += dedupEntryBytes * (dedup?.size ?? 0)
      if (store === undefined) continue
      const { slots } = store
      bytes[slots.jobs === undefined ? 'waiting_messages' : 'jobs'] += slots.memoryBytes +
        slots.optional.allTextMemory + outcomeBytes * store.outcomes.count
      const leaderBytes = leaderJobBytes * slots.end + leaderKeyBytes * slots.optional.textCount('key')
      if (slots.jobs === undefined) outcomes.push(store.outcomes)
      else if (leads) bytes.jobs += leaderBytes
      // A follower must keep room to become the leader.
      else expectedBytes += leaderBytes
    }
    // Under an even load, all indexes double at about the same time, and their old arrays remain until a collection.
    this.#excessIndexBytes = bytes.partitions - this.#roomBytes / 2
    this.#largeIndexBytes = Math.max(earlyRolls.indexBytesMin, bytes.partitions / Math.max(1, count))
    // They are added last, because a roll does not free them.
    bytes.partitions += spanBytes
    this.#memory.expect(expectedBytes - this.#expectedBytes)
    this.#expectedBytes = expectedBytes
    if (!this.isFull || outcomes.reduce((sum, { count }) => sum + count, 0) <= fullOutcomesMax) return
    for (const one of outcomes) one.keepNewest(Math.ceil(fullOutcomesMax / 2 / outcomes.length))
  }

  get #roomBytes (): number {
    return this.#memory.roomBytes / this.#memory.threads
  }
}
