/**
 * Links the slots of a window that have the same key. The first slot of a chain is its head.
 *
 * A table with open addressing finds the newest slot of each key. Nothing is deleted from it, because a removed slot
 * still leads back to the rest of its chain. The window clears the table whenever it renumbers its slots.
 */
import { assert } from '../../../base/assert.ts'
import { noSlot } from './slots.ts'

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
    this.#newest = new Int32Array(2 * capacity).fill(noSlot)
  }

  keyAt (slot: number): number {
    return this.#keys[slot]!
  }

  isHead (slot: number): boolean {
    return this.#previous[slot] === noSlot
  }

  countBehind (head: number): number {
    let count = 0
    for (let slot = this.#next[head]!; slot !== noSlot; slot = this.#next[slot]!) count++
    return count
  }

  /** Returns the slot that follows at this distance in the same chain, or {@link noSlot}. */
  slotBehind (slot: number, distance: number): number {
    for (; distance > 0 && slot !== noSlot; distance--) slot = this.#next[slot]!
    return slot
  }

  /** Notes the key of a slot that has moved. The chains must then be built again. */
  setKey (slot: number, key: number): void {
    this.#keys[slot] = key
  }

  /** @param key  a hash, whose low bits choose the bucket */
  add (slot: number, key: number): void {
    this.#keys[slot] = key
    this.#next[slot] = this.#previous[slot] = noSlot
    if (key === noKey) return
    const newest = this.#newest
    const mask = newest.length - 1
    let bucket = key & mask
    while (newest[bucket] !== noSlot && this.#keys[newest[bucket]!] !== key) bucket = (bucket + 1) & mask
    let last = newest[bucket]!
    newest[bucket] = slot
    while (last !== noSlot && this.#next[last] === removed) last = this.#previous[last]!
    this.#previous[slot] = last
    if (last !== noSlot) this.#next[last] = slot
  }

  /** Unlinks a slot, and returns the one that followed it, or {@link noSlot}. */
  remove (slot: number): number {
    const previous = this.#previous[slot]!
    const next = this.#next[slot]!
    if (previous !== noSlot) this.#next[previous] = next
    if (next !== noSlot) this.#previous[next] = previous
    this.#next[slot] = removed
    return next
  }

  /** Forgets all chains. The key of a slot stays readable until that slot is added again. */
  clear (): void {
    this.#newest.fill(noSlot)
  }

  /** @param slots  the slots that have been added and not removed, in ascending order */
  checkInvariants (slots: readonly number[]): void {
    const newest = new Map<number, number>()
    for (const slot of slots) {
      const key = this.#keys[slot]!
      const previous = newest.get(key) ?? noSlot
      assert(this.#previous[slot] === previous, 'a row follows the one before it that has its key')
      assert(previous === noSlot || this.#next[previous] === slot, 'a chain is linked in both directions')
      if (key === noKey) assert(this.#next[slot] === noSlot, 'no row waits for one without a key')
      else newest.set(key, slot)
    }
    for (const slot of newest.values()) {
      assert(this.#next[slot] === noSlot, 'a chain ends with the newest row of its key')
    }
  }
}
