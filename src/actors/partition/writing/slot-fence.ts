/**
 * Rejects ordered producers whose slot table, which maps key hashes to partitions, is outdated. The oldest allowed
 * version (generation) of the table is written to the log as a *fence* entry, so later leaders enforce it too.
 */
import { ErrorCode } from '../../../domain/error-code.ts'
import type { Offset } from '../../../base/ids.ts'
import { isRoutedBefore } from '../../../domain/slot-generation.ts'

/** The oldest routing table version allowed: its committed value, its newest value, and the newest one's log offset. */
export type SlotFenceSnapshot = readonly [committed: number, generation: number, offset: number]

/** Tracks the log entries (fences) that shut out outdated producers. At most one is uncommitted at a time. */
export class SlotFence {
  #committed: number
  #generation: number
  #offset: number

  constructor ([committed, generation, offset]: SlotFenceSnapshot = [0, 0, -1]) {
    this.#committed = committed
    this.#generation = generation
    this.#offset = offset
  }

  get generation (): number {
    return this.#generation
  }

  isCommitted (highWatermark: Offset): boolean {
    return this.#offset < highWatermark
  }

  add (offset: number, generation: number): void {
    if (generation <= this.#generation) return
    this.#committed = this.#generation
    this.#generation = generation
    this.#offset = offset
  }

  /**
   * Returns the error for a batch whose producer used an outdated routing table, or 0. Until the log entry that bans
   * that table is committed, the error only makes the producer retry. If it switched partitions sooner, a new leader
   * that lacks the entry could still accept its next batch here, which would break the order.
   */
  errorFor (batch: Uint8Array, highWatermark: Offset): ErrorCode {
    if (!isRoutedBefore(batch, this.#generation)) return ErrorCode.NONE
    return this.isCommitted(highWatermark) ? ErrorCode.STALE_MEMBER_EPOCH : ErrorCode.NOT_ENOUGH_REPLICAS
  }

  truncate (end: Offset): void {
    if (this.#offset < end) return
    this.#generation = this.#committed
    this.#offset = -1
  }

  snapshot (below: number): SlotFenceSnapshot {
    const committed = this.#committed
    return this.#offset < below ? [committed, this.#generation, this.#offset] : [committed, committed, -1]
  }
}
