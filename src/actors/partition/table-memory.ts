/**
 * Watches the tables that a thread's partitions derive from their logs. It reports them to the budget, and
 * limits what they need beyond their entries, since that growth has no request which could be refused.
 */
import type { PendingStore } from '../../pending/store.ts'
import type { MemoryBudget } from '../../runtime/memory-budget.ts'
import type { PartitionState } from './partition-state.ts'
import { activeBytes, freeReturns } from './writing/producer-table.ts'

export interface Tables {
  readonly state: Pick<PartitionState, 'producers' | 'dedup'>
  readonly store: PendingStore | undefined
  readonly leads: boolean
}

/** What the leader adds to each job, to keep the tubes in order. */
export const leaderJobBytes = 21
/** What a message takes in the timing wheel and in the queue of due messages. */
export const dueMessageBytes = 128
/** The outcomes of messages that a thread of a full broker keeps. */
export const fullOutcomesMax = 524_288
const [outcomeBytes, dedupEntryBytes] = [24, 40]
/** The snapshot of a smaller state never waits. */
const pacedBytesMin = 64 * 1024

const noBytes = { producers: 0, deduplication: 0, waiting_messages: 0, jobs: 0 }

export class TableMemory {
  /** The producers of all replicas at the last measurement. */
  producerCount = 0
  readonly #memory: MemoryBudget
  readonly #threads: number
  readonly #tables: () => Iterable<Tables>
  #bytes = noBytes
  #expectedBytes = 0
  #snapshotBytesLeft = Infinity

  constructor (memory: MemoryBudget, threads: number, tables: () => Iterable<Tables>) {
    this.#memory = memory
    this.#threads = threads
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
      if (leads && store?.rows.jobs === undefined) count += store?.rows.count ?? 0
    }
    return count * dueMessageBytes > this.#roomBytes
  }

  /** Whether a routine snapshot may be taken now. Under an even load, all partitions want theirs in the same second. */
  admitSnapshot ({ producers, dedup }: Tables['state']): boolean {
    const bytes = producers.memoryBytes + dedupEntryBytes * (dedup?.size ?? 0)
    if (bytes < pacedBytesMin) return true
    if (this.#snapshotBytesLeft <= 0) return false
    this.#snapshotBytesLeft -= bytes
    return true
  }

  /** Call it once a second. */
  renew (): void {
    // A snapshot is copied several times while it is encoded.
    this.#snapshotBytesLeft = Math.min(0, this.#snapshotBytesLeft) + this.#roomBytes / 4
    freeReturns.left = this.isFull ? 0 : this.#roomBytes / 8 / activeBytes
  }

  measure (): void {
    const bytes = this.#bytes = { ...noBytes }
    const outcomes: Array<PendingStore['outcomes']> = []
    let expectedBytes = this.producerCount = 0
    for (const { state: { producers, dedup }, store, leads } of this.#tables()) {
      this.producerCount += producers.size
      bytes.producers += producers.memoryBytes
      bytes.deduplication += dedupEntryBytes * (dedup?.size ?? 0)
      if (store === undefined) continue
      const { rows } = store
      bytes[rows.jobs === undefined ? 'waiting_messages' : 'jobs'] += rows.memoryBytes +
        outcomeBytes * store.outcomes.count
      if (rows.jobs === undefined) outcomes.push(store.outcomes)
      else if (leads) bytes.jobs += leaderJobBytes * rows.end
      // A follower must keep room to become the leader.
      else expectedBytes += leaderJobBytes * rows.end
    }
    this.#memory.expect(expectedBytes - this.#expectedBytes)
    this.#expectedBytes = expectedBytes
    if (!this.isFull || outcomes.reduce((sum, { count }) => sum + count, 0) <= fullOutcomesMax) return
    for (const one of outcomes) one.keepNewest(Math.ceil(fullOutcomesMax / 2 / outcomes.length))
  }

  get #roomBytes (): number {
    return this.#memory.roomBytes / this.#threads
  }
}
