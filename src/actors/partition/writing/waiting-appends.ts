/**
 * A queue of appends that wait for their commit, oldest first. It uses flat arrays, so that waiting allocates no
 * object. End offsets never decrease: a duplicate of an uncommitted batch is queued behind all earlier appends, so its
 * reply may be later than necessary but is never early.
 */
import type { ActorId, Offset } from '../../../base/ids.ts'

export class WaitingAppends {
  #ends = new Float64Array(64)
  #baseOffsets = new Float64Array(64)
  #replyTos = new Uint32Array(64)
  #correlations = new Uint32Array(64)
  #duplicateCounts = new Uint32Array(64)
  #appendTimes = new Float64Array(64)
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
    if (this.#count === this.#ends.length) this.#grow()
    const slot = (this.#head + this.#count) & (this.#ends.length - 1)
    this.#ends[slot] = end
    this.#baseOffsets[slot] = baseOffset
    this.#replyTos[slot] = replyTo
    this.#correlations[slot] = correlation
    this.#duplicateCounts[slot] = duplicateCount
    this.#appendTimes[slot] = appendTimeMs
    this.#count++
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
    const mask = this.#ends.length - 1
    while (this.#count > 0 && this.#ends[this.#head]! <= end) {
      const slot = this.#head
      this.#head = (slot + 1) & mask
      this.#count--
      respond(
        this.#replyTos[slot]! as ActorId,
        this.#correlations[slot]!,
        this.#baseOffsets[slot]!,
        this.#duplicateCounts[slot]!,
        this.#appendTimes[slot]!
      )
    }
  }

  #grow (): void {
    const size = this.#ends.length
    const inOrder = <Column extends Float64Array | Uint32Array>(from: Column, to: Column): Column => {
      for (let i = 0; i < size; i++) to[i] = from[(this.#head + i) & (size - 1)]!
      return to
    }
    this.#ends = inOrder(this.#ends, new Float64Array(size * 2))
    this.#baseOffsets = inOrder(this.#baseOffsets, new Float64Array(size * 2))
    this.#replyTos = inOrder(this.#replyTos, new Uint32Array(size * 2))
    this.#correlations = inOrder(this.#correlations, new Uint32Array(size * 2))
    this.#duplicateCounts = inOrder(this.#duplicateCounts, new Uint32Array(size * 2))
    this.#appendTimes = inOrder(this.#appendTimes, new Float64Array(size * 2))
    this.#head = 0
  }
}
