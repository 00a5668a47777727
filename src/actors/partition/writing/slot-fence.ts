/**
 * Ordered producers choose partitions with a routing table (slot table). This rejects producers whose table is
 * outdated. The minimum version (generation) is stored in a log entry, the *fence*, so later leaders enforce it too.
 *
 * Each partition logs its own fence, because a leader with stale metadata would miss a fence in the metadata.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Offset } from '../../../base/ids.ts'
import { isRoutedBefore } from '../../../protocol/domain/slot-generation.ts'

/** The minimum routing table version. `generation` is the newest value, logged at `offset` and maybe uncommitted. */
export type SlotFenceSnapshot = readonly [committed: number, generation: number, offset: number]

/** Tracks which routing table version producers must have at least. Only one increase is uncommitted at a time. */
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
   * Returns an error code if the batch was routed with an outdated table, or else 0. Until the new minimum version is
   * committed, the producer is only told to retry. If the producer switched partitions sooner, a new leader that missed
   * the change could still accept the producer's next batch here, which would break the order.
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

  checkInvariants (logEnd: number): void {
    assert(this.#offset < logEnd, 'the newest fence is in the log')
    assert(
      this.#offset === -1 ? this.#generation === this.#committed : this.#generation > this.#committed,
      'only a log entry raises the generation'
    )
  }
}
