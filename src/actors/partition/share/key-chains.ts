/**
 * Links the rows of a window that have the same key. The first row of a chain is its head.
 *
 * A table with open addressing finds the newest row of each key. Nothing is deleted from it, because a removed row
 * still leads back to the rest of its chain. The window clears the table whenever it renumbers its rows.
 */
import { assert } from '../../../base/assert.ts'
import { noRow } from './rows.ts'

/** The key of a record that waits for no other. */
export const noKey = -1
const removed = -2

export class KeyChains {
  readonly #keys: Float64Array
  readonly #previous: Int32Array
  readonly #next: Int32Array
  readonly #newest: Int32Array

  /** @param capacity  a power of two */
  constructor (capacity: number) {
    this.#keys = new Float64Array(capacity)
    this.#previous = new Int32Array(capacity)
    this.#next = new Int32Array(capacity)
    this.#newest = new Int32Array(2 * capacity).fill(noRow)
  }

  keyAt (row: number): number {
    return this.#keys[row]!
  }

  isHead (row: number): boolean {
    return this.#previous[row] === noRow
  }

  countBehind (head: number): number {
    let count = 0
    for (let row = this.#next[head]!; row !== noRow; row = this.#next[row]!) count++
    return count
  }

  /** Returns the row that follows at this distance in the same chain, or {@link noRow}. */
  rowBehind (row: number, distance: number): number {
    for (; distance > 0 && row !== noRow; distance--) row = this.#next[row]!
    return row
  }

  /** Notes the key of a row that has moved. The chains must then be built again. */
  setKey (row: number, key: number): void {
    this.#keys[row] = key
  }

  /** @param key  a hash, whose low bits choose the slot */
  add (row: number, key: number): void {
    this.#keys[row] = key
    this.#next[row] = this.#previous[row] = noRow
    if (key === noKey) return
    const newest = this.#newest
    const mask = newest.length - 1
    let slot = key & mask
    while (newest[slot] !== noRow && this.#keys[newest[slot]!] !== key) slot = (slot + 1) & mask
    let last = newest[slot]!
    newest[slot] = row
    while (last !== noRow && this.#next[last] === removed) last = this.#previous[last]!
    this.#previous[row] = last
    if (last !== noRow) this.#next[last] = row
  }

  /** Unlinks a row, and returns the one that followed it, or {@link noRow}. */
  remove (row: number): number {
    const previous = this.#previous[row]!
    const next = this.#next[row]!
    if (previous !== noRow) this.#next[previous] = next
    if (next !== noRow) this.#previous[next] = previous
    this.#next[row] = removed
    return next
  }

  /** Forgets all chains. The key of a row stays readable until that row is added again. */
  clear (): void {
    this.#newest.fill(noRow)
  }

  /** @param rows  the rows that have been added and not removed, in ascending order */
  checkInvariants (rows: readonly number[]): void {
    const newest = new Map<number, number>()
    for (const row of rows) {
      const key = this.#keys[row]!
      const previous = newest.get(key) ?? noRow
      assert(this.#previous[row] === previous, 'a row follows the one before it that has its key')
      assert(previous === noRow || this.#next[previous] === row, 'a chain is linked in both directions')
      if (key === noKey) assert(this.#next[row] === noRow, 'no row waits for one without a key')
      else newest.set(key, row)
    }
    for (const row of newest.values()) assert(this.#next[row] === noRow, 'a chain ends with the newest row of its key')
  }
}
