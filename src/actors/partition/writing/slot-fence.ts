/**
 * Stops ordered producers from writing to a partition with an outdated slot table, which maps key hashes (slots) to
 * partitions. A *fence* is a control batch with the table's minimum generation, so later leaders enforce it too.
 */
import { ErrorCode } from '../../../domain/error-code.ts'
import type { Offset } from '../../../base/ids.ts'
import { isRoutedBefore } from '../../../domain/slot-generation.ts'

/** The slot table generation of the last committed fence entry, then the generation and offset of the newest one. */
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
   * Returns the error for a batch routed with an outdated slot table, or 0. It is retriable until the fence commits:
   * otherwise the producer would reroute this batch, while a new leader without the fence accepts its next one here.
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
