/**
 * Maps each key of a compaction round to the offset of its newest record. The map stores whole keys, and a seeded hash
 * only picks the slot, so a collision cannot delete a record.
 *
 * ```
 *  slots     [ 0 | 1 | 0 | 12 | … ]       open addressing; the word at which an entry begins, or 0
 *  entries   [ - | offset, key length, key … | offset, key length, key … | free ]       words of 4 bytes
 *  replaced  [ 1 0 1 1 0 … ]             a bit for each of the first offsets: a newer record has its key
 * ```
 * The slots take at most an eighth of the memory and `replaced` a thirty-second, so 128 MiB hold 2.6 million keys of 36
 * bytes. When segments are copied, a test of `replaced` takes the place of most key lookups.
 */
import { assert } from '../../../base/assert.ts'
import type { KeyedRecords } from '../../../protocol/record/keyed-records.ts'

const headerWords = 2
const loadMax = 0.75
/**
 * The largest initial size of the array that stores the keys and their offsets, in 4-byte words. It is small because
 * most rounds have few keys. The array grows only once, to its full size, to avoid large copies.
 */
const firstWordsMax = 1 << 18
/** How far apart the map's offsets may be. Each is stored in 32 bits, relative to the map's first offset. */
const spanMax = 2 ** 31 - 1

export class KeyMap {
  readonly #seed: number
  readonly #slots: Int32Array<ArrayBuffer>
  readonly #replaced: Int32Array<ArrayBuffer>
  readonly #wordsMax: number
  #words: Int32Array<ArrayBuffer>
  #used = 1
  #size = 0
  #firstOffset = 0
  /** {@link prefetch} stores the values it reads here, only so that the compiler cannot optimize the reads away. */
  #fetched = new Int32Array(0)

  /** @param keysMax  an upper bound on the number of keys, so that a small round allocates only a small hash table */
  constructor ({ bytesMax, keysMax, seed }: { bytesMax: number, keysMax: number, seed: number }) {
    assert(bytesMax >= 64, 'a key map has at least two slots')
    const slots = 2 ** Math.floor(Math.log2(Math.min(bytesMax / 32, 4 * Math.max(1, keysMax))))
    this.#seed = seed | 0
    this.#slots = new Int32Array(slots)
    this.#replaced = new Int32Array(slots >>> 2)
    this.#wordsMax = Math.floor(bytesMax / 4) - slots - this.#replaced.length
    this.#words = new Int32Array(Math.min(firstWordsMax, this.#wordsMax))
  }

  get size (): number {
    return this.#size
  }

  /**
   * Stores the offset of the key at `[at, at + length)`. Offsets must ascend.
   * @returns false if the map is full, in which case it is unchanged
   */
  put (view: DataView, at: number, length: number, offset: number): boolean {
    if (this.#size === 0) this.#firstOffset = offset
    if (offset - this.#firstOffset > spanMax) return false
    const slot = this.#find(view, at, length)
    if (this.#slots[slot] !== 0) {
      const older = this.#words[this.#slots[slot]!]!
      if (older >>> 5 < this.#replaced.length) this.#replaced[older >>> 5]! |= 1 << older
    } else if (!this.#add(slot, view, at, length)) return false
    this.#words[this.#slots[slot]!] = offset - this.#firstOffset
    return true
  }

  /** Returns the newest offset of the key at `[at, at + length)`, or -1. */
  get (view: DataView, at: number, length: number): number {
    const entry = this.#slots[this.#find(view, at, length)]!
    return entry === 0 ? -1 : this.#firstOffset + this.#words[entry]!
  }

  /** Whether {@link isReplaced} can answer for all offsets in `[from, to)`. Its bitmap has a limited size. */
  covers (from: number, to: number): boolean {
    return from >= this.#firstOffset && to - this.#firstOffset <= 32 * this.#replaced.length
  }

  /** Whether the record at this offset was added to the map and then superseded by a newer one with the same key. */
  isReplaced (offset: number): boolean {
    const bit = offset - this.#firstOffset
    return (this.#replaced[bit >>> 5]! & 1 << bit) !== 0
  }

  /** Whether the map knows that every offset in `[from, to)` holds a record that a newer one has superseded. */
  areAllReplaced (from: number, to: number): boolean {
    if (!this.covers(from, to)) return false
    for (let offset = from; offset < to; offset++) if (!this.isReplaced(offset)) return false
    return true
  }

  /**
   * Warms the CPU cache for looking up a batch's keys, without changing the map. In a large map, each lookup would wait
   * for two cache misses, one after the other. These short loops let the CPU wait for many misses at once.
   */
  prefetch (records: KeyedRecords): void {
    const { view, count } = records
    if (this.#fetched.length < count) this.#fetched = new Int32Array(count)
    const fetched = this.#fetched
    const slots = this.#slots
    const words = this.#words
    for (let i = 0; i < count; i++) fetched[i] = hash(view, records.keyAt(i), records.keyBytes(i), this.#seed)
    for (let i = 0; i < count; i++) fetched[i] = slots[fetched[i]! & slots.length - 1]!
    for (let i = 0; i < count; i++) {
      const entry = fetched[i]!
      // Also read the entry's last word, because it may lie in the next cache line.
      const last = Math.min(entry + 1 + (records.keyBytes(i) + 3 >>> 2), words.length - 1)
      fetched[i] = words[entry]! ^ words[last]!
    }
  }

  /** Frees the memory immediately, because an idle thread may not collect garbage for a long time. */
  free (): void {
    this.#slots.buffer.transfer(0)
    this.#replaced.buffer.transfer(0)
    this.#words.buffer.transfer(0)
  }

  #add (slot: number, view: DataView, at: number, length: number): boolean {
    const entry = this.#used
    const end = entry + headerWords + (length + 3 >>> 2)
    if (end > this.#wordsMax || this.#size + 1 > this.#slots.length * loadMax) return false
    if (end > this.#words.length) {
      const grown = new Int32Array(this.#wordsMax)
      grown.set(this.#words)
      this.#words = grown
    }
    const words = this.#words
    words[entry + 1] = length
    for (let i = 0; i < length; i += 4) words[entry + headerWords + (i >>> 2)] = wordAt(view, at + i, length - i)
    this.#slots[slot] = entry
    this.#used = end
    this.#size++
    return true
  }

  /** Returns the slot that holds the key, or else the free slot in which it belongs. */
  #find (view: DataView, at: number, length: number): number {
    const slots = this.#slots
    const words = this.#words
    const mask = slots.length - 1
    for (let slot = hash(view, at, length, this.#seed) & mask;; slot = slot + 1 & mask) {
      const entry = slots[slot]!
      if (entry === 0) return slot
      if (words[entry + 1] !== length) continue
      let i = 0
      while (i < length && words[entry + headerWords + (i >>> 2)] === wordAt(view, at + i, length - i)) i += 4
      if (i >= length) return slot
    }
  }
}

/** Returns the four bytes at `at` as one number. If fewer than four are `left`, the missing ones count as zeros. */
function wordAt (view: DataView, at: number, left: number): number {
  if (left >= 4) return view.getInt32(at, true)
  let word = 0
  for (let i = 0; i < left; i++) word |= view.getUint8(at + i) << 8 * i
  return word
}

/** Mixes each word fully into the seeded state, so that the keys that collide depend on the seed. */
function hash (view: DataView, at: number, length: number, seed: number): number {
  let state = seed ^ length
  for (let i = 0; i < length; i += 4) {
    state = Math.imul(state ^ wordAt(view, at + i, length - i), 0x85ebca6b)
    state = Math.imul(state ^ state >>> 15, 0xc2b2ae35)
    state ^= state >>> 16
  }
  return state
}
