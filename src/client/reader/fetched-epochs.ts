/**
 * Remembers the leader epoch of the batches that precede each partition's position. A fetch names it, so the broker
 * can tell that its log has lost those batches even if producers have refilled their offsets (KIP-320). A commit passes
 * it on to the partition's next consumer, in a field of RingMQ's own, because other clients commit stale epochs.
 */
import type { AssignedPartition } from '../consumer/assignment.ts'
import type { NextOffset } from '../consumer/consumed-message.ts'
import { partitionName } from '../consumer/finished-offsets.ts'

export const noEpoch = -1

/** Consecutive batches of one leader epoch. */
export interface EpochRange {
  readonly epoch: number
  readonly start: number
  readonly end: number
}

export class FetchedEpochs {
  /** Only the latest epoch is kept, because a log loses its newest batches. */
  readonly #fetched = new Map<string, EpochRange>()
  readonly #committed = new Map<string, EpochRange>()
  /** No checksum covers a batch's epoch. A damaged one would otherwise cause the same return again and again. */
  readonly #rejected = new Map<string, EpochRange>()

  /** Returns the epoch of the batch before this offset, or `noEpoch` if it is unknown. */
  before (partition: AssignedPartition, offset: number): number {
    const name = partitionName(partition)
    const range = this.#fetched.get(name) ?? this.#committed.get(name)
    if (range === undefined || offset <= range.start || offset > range.end) return noEpoch
    const rejected = this.#rejected.get(name)
    return rejected?.epoch === range.epoch && rejected.end === offset ? noEpoch : range.epoch
  }

  noteFetched (partition: AssignedPartition, { epoch, start, end }: EpochRange): void {
    const name = partitionName(partition)
    const known = this.#fetched.get(name)
    this.#fetched.set(name, { epoch, start: known?.epoch === epoch ? Math.min(start, known.start) : start, end })
  }

  noteCommitted (next: NextOffset, epoch: number): void {
    this.#committed.set(partitionName(next), { epoch, start: next.offset - 1, end: next.offset })
  }

  /** Forgets the epoch of a commit. Returns false if the epoch in use comes from a fetched batch instead. */
  dropCommitted (partition: AssignedPartition): boolean {
    const name = partitionName(partition)
    return !this.#fetched.has(name) && this.#committed.delete(name)
  }

  /** Notes that the broker has rejected a fetch from this offset. Later offsets may now belong to other batches. */
  noteLoss (partition: AssignedPartition, offset: number): void {
    const name = partitionName(partition)
    this.#rejected.set(name, { epoch: this.before(partition, offset), start: offset - 1, end: offset })
    this.#fetched.set(name, { epoch: noEpoch, start: 0, end: 0 })
  }

  forget (partition: AssignedPartition): void {
    for (const map of [this.#fetched, this.#committed, this.#rejected]) map.delete(partitionName(partition))
  }
}
