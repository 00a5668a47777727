/** Helpers for tables that keep each column in a typed array, and identify an item by its row number. */

export const noRow = -1

/** Returns the first row from `low` on whose value is at least `value`, or `high`. Values are distinct offsets. */
export function lowerBound (column: Float64Array, value: number, low: number, high: number): number {
  if (low >= high || value > column[high - 1]!) return high
  // Most offsets are consecutive, and the distance from the last one then gives the row.
  const guess = Math.max(low, high - 1 - (column[high - 1]! - value)) | 0
  if (column[guess]! >= value) return guess
  for (low = guess + 1; low < high;) {
    const middle = (low + high) >>> 1
    if (column[middle]! < value) low = middle + 1
    else high = middle
  }
  return low
}

/** A set of rows, one bit each, that is walked in ascending order. */
export class RowSet {
  count = 0
  readonly #words: Int32Array

  constructor (capacity: number) {
    this.#words = new Int32Array((capacity >>> 5) + 1)
  }

  put (row: number, isMember: boolean): void {
    const word = this.#words[row >>> 5]!
    const bit = 1 << row
    if (((word & bit) !== 0) === isMember) return
    this.#words[row >>> 5] = word ^ bit
    this.count += isMember ? 1 : -1
  }

  /** Returns the first member at or after `row`, or {@link noRow}. */
  next (row: number): number {
    const words = this.#words
    let at = row >>> 5
    let word = words[at]! & (-1 << row)
    while (word === 0) {
      if (++at >= words.length) return noRow
      word = words[at]!
    }
    return (at << 5) + 31 - Math.clz32(word & -word)
  }

  /** Counts the members that follow each other from `row` on, up to a limit. */
  runLength (row: number, lengthMax: number): number {
    let length = 0
    while (length < lengthMax) {
      const missing = ~this.#words[(row + length) >>> 5]! >>> (row + length)
      length += missing === 0 ? 32 - ((row + length) & 31) : 31 - Math.clz32(missing & -missing)
      if (missing !== 0) break
    }
    return Math.min(length, lengthMax)
  }

  /** For paths that are not hot. */
  *rows (): Generator<number> {
    for (let row = this.count === 0 ? noRow : this.next(0); row !== noRow; row = this.next(row + 1)) yield row
  }

  /** Whether the members are exactly these rows, which must ascend. */
  equals (rows: readonly number[]): boolean {
    let row = this.next(0)
    for (const expected of rows) {
      if (row !== expected) return false
      row = this.next(row + 1)
    }
    return row === noRow && this.count === rows.length
  }

  clear (): void {
    this.#words.fill(0)
    this.count = 0
  }
}
