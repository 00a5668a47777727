/** Helpers for tables that keep each column in a typed array, and identify an item by its slot number. */

export const noSlot = -1

/** Returns the first slot from `low` on whose value is at least `value`, or `high`. Values are distinct offsets. */
export function lowerBound (column: Float64Array, value: number, low: number, high: number): number {
  if (low >= high || value > column[high - 1]!) return high
  // Most offsets are consecutive, and the distance from the last one then gives the slot.
  const guess = Math.max(low, high - 1 - (column[high - 1]! - value)) | 0
  if (column[guess]! >= value) return guess
  for (low = guess + 1; low < high;) {
    const middle = (low + high) >>> 1
    if (column[middle]! < value) low = middle + 1
    else high = middle
  }
  return low
}

/** A set of slots, one bit each, that is walked in ascending order. */
export class SlotSet {
  count = 0
  readonly #words: Int32Array

  constructor (capacity: number) {
    this.#words = new Int32Array((capacity >>> 5) + 1)
  }

  put (slot: number, isMember: boolean): void {
    const word = this.#words[slot >>> 5]!
    const bit = 1 << slot
    if (((word & bit) !== 0) === isMember) return
    this.#words[slot >>> 5] = word ^ bit
    this.count += isMember ? 1 : -1
  }

  /** Returns the first member at or after `slot`, or {@link noSlot}. */
  next (slot: number): number {
    const words = this.#words
    let at = slot >>> 5
    let word = words[at]! & (-1 << slot)
    while (word === 0) {
      if (++at >= words.length) return noSlot
      word = words[at]!
    }
    return (at << 5) + 31 - Math.clz32(word & -word)
  }

  /** Counts the members that follow each other from `slot` on, up to a limit. */
  runLength (slot: number, lengthMax: number): number {
    let length = 0
    while (length < lengthMax) {
      const missing = ~this.#words[(slot + length) >>> 5]! >>> (slot + length)
      length += missing === 0 ? 32 - ((slot + length) & 31) : 31 - Math.clz32(missing & -missing)
      if (missing !== 0) break
    }
    return Math.min(length, lengthMax)
  }

  /** For paths that are not hot. */
  *slots (): Generator<number> {
    for (let slot = this.count === 0 ? noSlot : this.next(0); slot !== noSlot; slot = this.next(slot + 1)) yield slot
  }

  /** Whether the members are exactly these slots, which must ascend. */
  equals (slots: readonly number[]): boolean {
    let slot = this.next(0)
    for (const expected of slots) {
      if (slot !== expected) return false
      slot = this.next(slot + 1)
    }
    return slot === noSlot && this.count === slots.length
  }

  clear (): void {
    this.#words.fill(0)
    this.count = 0
  }
}
