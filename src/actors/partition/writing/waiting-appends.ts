/**
 * A queue of appends that wait for their commit, oldest first. It uses a flat array, so that waiting allocates no
 * object. End offsets never decrease: a duplicate of an uncommitted batch is queued behind all earlier appends, so its
 * reply may be later than necessary but is never early.
 */
import { assert } from '../../../base/assert.ts'
import type { ActorId, Offset } from '../../../base/ids.ts'

const fieldCount = 6
const noSlots = new Float64Array(0)

export class WaitingAppends {
  /** A ring of slots. The fields of an append lie together, so that they share a cache line. */
  #slots = noSlots
  #head = 0
  #count = 0

  get count (): number {
    return this.#count
  }

  push (
    end: Offset,
    baseOffset: number,
    replyTo: ActorId,
    correlation: number,
    duplicateCount = 0,
    appendTimeMs = -1
  ): void {
    if (this.#count * fieldCount === this.#slots.length) this.#grow()
    const slots = this.#slots
    const at = (this.#head + this.#count++ * fieldCount) % slots.length
    slots[at] = end
    slots[at + 1] = replyTo
    slots[at + 2] = correlation
    slots[at + 3] = baseOffset
    slots[at + 4] = duplicateCount
    slots[at + 5] = appendTimeMs
  }

  /** Removes every append that ends at or below `end`, and passes it to `respond`. */
  take (
    end: number,
    respond: (
      replyTo: ActorId,
      correlation: number,
      baseOffset: number,
      duplicateCount: number,
      appendTimeMs: number
    ) => void
  ): void {
    while (this.#count > 0 && this.#slots[this.#head]! <= end) {
      const slots = this.#slots
      const at = this.#head
      this.#head = --this.#count === 0 ? 0 : (at + fieldCount) % slots.length
      // The shifts make small integers again, which V8 need not box.
      const replyTo = slots[at + 1]! >>> 0 as ActorId
      respond(replyTo, slots[at + 2]! >>> 0, slots[at + 3]!, slots[at + 4]! >>> 0, slots[at + 5]!)
    }
  }

  #grow (): void {
    const slots = this.#slots
    this.#slots = new Float64Array(Math.max(8 * fieldCount, 2 * slots.length))
    this.#slots.set(slots.subarray(this.#head))
    this.#slots.set(slots.subarray(0, this.#head), slots.length - this.#head)
    this.#head = 0
  }

  checkInvariants (logEnd: number): void {
    const slots = this.#slots
    assert(this.#count * fieldCount <= slots.length, 'the ring has a slot for each waiting append')
    let before = 0
    for (let index = 0; index < this.#count; index++) {
      const at = (this.#head + index * fieldCount) % slots.length
      const end = slots[at]!
      assert(before <= end && end <= logEnd, 'appends wait in log order, for offsets that the log has')
      assert(slots[at + 3]! < end, 'an append waits for the offset that its reply names')
      before = end
    }
  }
}
