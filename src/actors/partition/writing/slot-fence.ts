/**
 * Keeps producers with an outdated slot table from writing to a partition whose slots may have moved. The fence is a
 * control batch, so every later leader enforces it too.
 */
import { ErrorCode } from '../../../domain/error-code.ts'
import type { Offset } from '../../../base/ids.ts'
import { isRoutedBefore } from '../../../domain/slot-generation.ts'

/** The last fence in the log, and the generation of the last one that is known to be committed. */
export type SlotFenceSnapshot = readonly [committed: number, generation: number, offset: number]

/** The fences in a partition's log. A leader writes one only when the previous one is committed. */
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
   * Returns the error for a producer's batch, or 0. The error is final only once the fence is committed. Otherwise the
   * producer would send the batch elsewhere, while a leader without the fence accepts its next one here.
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
