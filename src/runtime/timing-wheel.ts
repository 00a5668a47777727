/**
 * A hierarchical timing wheel for millions of timers. Each entry is a due time and two numbers that identify it to the
 * caller, `owner` and `item`.
 *
 * A heap keeps all timers in order, at a cost that grows with their number, although many are cancelled and the order
 * of distant ones does not matter yet. A wheel sorts only as finely as is needed now, as one files letters by month,
 * and sorts a month by day when it comes. The cost of an insert and a time step then does not depend on the entry
 * count.
 *
 * Each level is a ring of 512 slots, and each slot is a list of entries. 256 slots of one level, called a turn, cover
 * as much time as one slot of the next level. A ring holds two turns: the present one and the next.
 *
 * ```
 *  level  a slot holds   it reaches at least     present turn    next turn
 *    0        1 ms             256 ms          |...^######|##########|       ^ now: this slot is due
 *    1      256 ms               65 s          |..^#...#..|##...#....|       # the slot after the present one
 *    2       65 s               4.6 h          |.....^....|...#......|         moves down, a few entries at a time
 *    3      4.6 h             49 days          |^.........|.#........|
 *    4     49 days           69 years          |.^........|..........|       later entries wait in its last slot
 * ```
 * An entry starts in the lowest ring that reaches its due time, and cascades down as that time approaches. A slot is
 * cascaded while the time is still in the slot before it, incrementally, and only after all due entries are delivered.
 * Even a slot with a million entries therefore delays no delivery, unless its time comes before it is empty.
 *
 * The lowest slots are single milliseconds, the resolution of the due times, so an entry is never early, not even by a
 * fraction of a tick. Bitmaps of the occupied slots let the wheel skip 40 empty days in one step.
 *
 * List heads and entries share typed arrays, whose indexes are called places. An entry takes 22 bytes: 14 for the
 * caller's data, and 8 for the links of its list.
 *
 * Invariant: every entry lies in a slot that is reached no later than its due time, and leaves the wheel only from the
 * lowest level.
 *
 * Source: Varghese and Lauck 1987, "Hashed and hierarchical timing wheels". Kafka's purgatory uses one too, but
 * cascades a whole slot at once.
 */
import { assert } from '../base/assert.ts'

/** The milliseconds that one slot covers, for each level. */
const widths = Float64Array.of(1, 2 ** 8, 2 ** 16, 2 ** 24, 2 ** 32)
const top = widths.length - 1
const ringBits = 9
const ringSlots = 1 << ringBits
const ringMask = ringSlots - 1
const wordsPerRing = ringSlots / 32

/**
 * The array index of the head of an extra list, which holds the timers that have no slot yet. Lower indexes hold the
 * heads of the slots' lists, and higher indexes hold the timers themselves.
 */
const loose = widths.length * ringSlots
const placesMin = 4096
const placeBytes = 22
/** The wheel may shrink when its arrays are more than this many times as long as the part in use. */
const sparseRatio = 4
/** The null array index. In `#previous` it also marks an element as unused. */
const free = -1
const ownerMax = 0xffff

/** Called for each due timer, after it was removed from the wheel. The callback may insert other timers. */
export type Visit = (owner: number, item: number) => void

export class TimingWheel {
  /** Each slot's timers form a circular, doubly linked list. `#next` also chains unused elements into a free list. */
  #next = new Int32Array(0)
  #previous = new Int32Array(0)
  #due = new Float64Array(0)
  #items = new Uint32Array(0)
  #owners = new Uint16Array(0)
  #firstFree = free
  /** Array elements from this index on were never used. */
  #used = 0
  #count = 0
  /** One bit for each occupied slot. */
  readonly #full = new Int32Array(widths.length * wordsPerRing)
  /** Speeds up the search for an occupied slot. For each level, it has one bit per non-zero element of `#full`. */
  readonly #fullWords = new Int32Array(widths.length)
  /** The time passed to the last {@link advance}. */
  #now: number
  /** How far in time the wheel has processed its timers. This lags behind `#now` while due timers remain. */
  #position = 0
  /** For each level, the exclusive end of the time range that its ring currently covers. */
  readonly #ends = new Float64Array(widths.length)

  /** @param now  whole milliseconds, on the clock that will be passed to {@link advance} */
  constructor (now: number) {
    assert(Number.isSafeInteger(now), 'times are whole milliseconds')
    this.#now = now
    this.#moveTo(now)
    this.#clear()
  }

  get count (): number {
    return this.#count
  }

  /** The memory that the arrays take. */
  get bytes (): number {
    return this.#next.length * placeBytes
  }

  /**
   * @param owner the first of two numbers that the caller chooses to identify the timer; 0 to 65,535
   * @param item the second of those numbers; a uint32
   * @param due when the timer fires, in whole milliseconds. If that is now or earlier, the next {@link advance}
   *   delivers the timer, even if the time has not changed
   */
  insert (owner: number, item: number, due: number): void {
    assert(Number.isSafeInteger(due), 'times are whole milliseconds')
    assert(owner >= 0 && owner <= ownerMax, 'owner out of range')
    const entry = this.#take()
    this.#owners[entry] = owner
    this.#items[entry] = item
    this.#due[entry] = due
    if (due > this.#now) this.#place(entry)
    else this.#link(entry, loose)
  }

  /**
   * Removes each timer for which `isGone(owner)` is true. Scans at most `max` array elements, starting at index `from`.
   * @returns the index at which the next call should start, or 0 if the scan is complete
   */
  removeOf (isGone: (owner: number) => boolean, from: number, max: number): number {
    const start = Math.max(from, loose + 1)
    const end = Math.min(this.#used, start + max)
    for (let entry = start; entry < end; entry++) {
      if (this.#previous[entry] === free || !isGone(this.#owners[entry]!)) continue
      this.#unlink(entry)
      this.#release(entry)
      // Stop if the wheel is now empty, because removing the last timer may have shrunk the arrays.
      if (this.#count === 0) return 0
    }
    return end < this.#used ? end : 0
  }

  /**
   * Frees memory if the arrays are mostly unused, for example when only a few timers remain after a burst. This
   * invalidates the scan position of {@link removeOf}.
   * @param max do nothing if the wheel holds more timers than this
   */
  shrink (max: number): void {
    if (this.#count > max || this.#next.length <= sparseRatio * (loose + this.#count)) return
    const [next, due, items, owners] = [this.#next, this.#due, this.#items, this.#owners]
    this.#count = 0
    this.#clear()
    for (let list = 0; list <= loose; list++) {
      for (let old = next[list]!; old !== list; old = next[old]!) {
        const entry = this.#take()
        this.#owners[entry] = owners[old]!
        this.#items[entry] = items[old]!
        this.#due[entry] = due[old]!
        this.#link(entry, list)
      }
    }
  }

  /**
   * Delivers the entries with `due <= now`, earliest first, although entries that were overdue when inserted may come
   * out of order. Then it moves upcoming entries to the wheel's finer levels. If {@link nextDue} is at or before `now`
   * afterwards, work remains, and the caller should call again in the next event loop turn.
   *
   * @param now  whole milliseconds. It may jump in either direction; after a jump back, all entries are reassigned to
   *   slots incrementally
   * @param max  the maximum number of entries to deliver or move, at least 1
   * @returns false if the call stopped at `max`, so that due entries may remain
   */
  advance (now: number, visit: Visit, max: number): boolean {
    assert(Number.isSafeInteger(now), 'times are whole milliseconds')
    if (now < this.#position) this.#goBack(now)
    this.#now = now
    let left = this.#moveFrom(loose, max)
    while (left > 0) {
      const slot = this.#nextSlot(now)
      if (slot === undefined) {
        this.#moveAhead(now, left)
        return true
      }
      left = slot < ringSlots ? this.#visitFrom(slot, visit, left) : this.#moveFrom(slot, left)
    }
    return false
  }

  /**
   * When to call {@link advance} next, or Infinity if the wheel is empty. This is never after the first timer is due.
   * It is often sooner, because timers must move to the wheel's finer levels ahead of time.
   */
  get nextDue (): number {
    if (this.#next[loose] !== loose) return this.#now
    let next = this.#firstFull(0)
    for (let level = 1; level <= top; level++) next = Math.min(next, (this.#firstFull(level) - 1) * widths[level]!)
    return next
  }

  // ---- time

  /** Advances to the next occupied slot and returns it, or returns undefined if that slot begins after `now`. */
  #nextSlot (now: number): number | undefined {
    let first = Infinity
    let level = 0
    for (let i = 0; i <= top; i++) {
      const start = this.#firstFull(i) * widths[i]!
      if (start < first) [first, level] = [start, i]
    }
    if (first > now) return undefined
    this.#moveTo(first)
    return slotOf(level, first / widths[level]!)
  }

  /** Once all due timers have fired, works ahead: moves the timers in each level's next slot down to finer levels. */
  #moveAhead (now: number, max: number): void {
    this.#moveTo(now)
    let left = max
    for (let level = 1; level <= top && left > 0; level++) {
      left = this.#moveFrom(slotOf(level, Math.floor(now / widths[level]!) + 1), left)
    }
  }

  /** Handles a clock that was set back. A timer's slot depends on the current time, so all timers need new slots. */
  #goBack (now: number): void {
    for (let slot = 0; slot < loose; slot++) {
      if (this.#next[slot] === slot) continue
      const last = this.#previous[slot]!
      this.#join(this.#previous[loose]!, this.#next[slot]!)
      this.#join(last, loose)
      this.#join(slot, slot)
    }
    this.#full.fill(0)
    this.#fullWords.fill(0)
    this.#moveTo(now)
  }

  #moveTo (position: number): void {
    this.#position = position
    for (let level = 0; level < top; level++) {
      this.#ends[level] = (Math.floor(position / widths[level + 1]!) + 2) * widths[level + 1]!
    }
    this.#ends[top] = (Math.floor(position / widths[top]!) + ringSlots) * widths[top]!
  }

  // ---- slots

  /** Delivers the entries of a slot. @returns the unused part of `max` */
  #visitFrom (slot: number, visit: Visit, max: number): number {
    let left = max
    for (let entry; left > 0 && (entry = this.#next[slot]!) !== slot; left--) {
      const owner = this.#owners[entry]!
      const item = this.#items[entry]!
      this.#unlink(entry)
      this.#release(entry)
      visit(owner, item)
    }
    return left
  }

  /** Moves up to `max` timers from a list to the slots where they now belong. Returns `max` minus the number moved. */
  #moveFrom (list: number, max: number): number {
    let left = max
    for (let entry; left > 0 && (entry = this.#next[list]!) !== list; left--) {
      this.#unlink(entry)
      this.#place(entry)
    }
    return left
  }

  /** Puts a timer into the finest level of the wheel that reaches as far ahead as the timer's due time. */
  #place (entry: number): void {
    // An overdue timer goes into the current slot. One too far ahead for the wheel waits in the top level's last slot.
    const due = Math.min(Math.max(this.#due[entry]!, this.#position), this.#ends[top]! - 1)
    let level = 0
    while (due >= this.#ends[level]!) level++
    this.#link(entry, slotOf(level, Math.floor(due / widths[level]!)))
  }

  /** Returns the number of a level's first occupied slot, counted from time 0, or Infinity if there is none. */
  #firstFull (level: number): number {
    const from = Math.floor(this.#position / widths[level]!)
    const start = from & ringMask
    const ring = level * wordsPerRing
    let word = start >>> 5
    let bits = this.#full[ring + word]! & -1 << (start & 31)
    if (bits === 0) {
      const words = this.#fullWords[level]!
      if (words === 0) return Infinity
      // Find the next non-zero word of the bitmap. If none follows, wrap around to the first one.
      word = lowestBit(words & -2 << word || words)
      bits = this.#full[ring + word]!
    }
    return from + ((word * 32 + lowestBit(bits) - start) & ringMask)
  }

  // ---- lists

  #join (place: number, next: number): void {
    this.#next[place] = next
    this.#previous[next] = place
  }

  #link (entry: number, list: number): void {
    this.#join(this.#previous[list]!, entry)
    this.#join(entry, list)
    if (list === loose) return
    this.#full[list >>> 5]! |= 1 << (list & 31)
    this.#fullWords[list >>> ringBits]! |= 1 << (list >>> 5 & wordsPerRing - 1)
  }

  #unlink (entry: number): void {
    const previous = this.#previous[entry]!
    const next = this.#next[entry]!
    this.#join(previous, next)
    // If the slot has no timers left, mark it as empty in the bitmaps.
    if (previous !== next || next === loose) return
    const word = next >>> 5
    this.#full[word]! &= ~(1 << (next & 31))
    if (this.#full[word] === 0) this.#fullWords[next >>> ringBits]! &= ~(1 << (word & wordsPerRing - 1))
  }

  // ---- memory

  #take (): number {
    this.#count++
    const entry = this.#firstFree
    if (entry !== free) {
      this.#firstFree = this.#next[entry]!
      return entry
    }
    if (this.#used === this.#next.length) this.#resize(2 * this.#used)
    return this.#used++
  }

  /** Frees a removed timer's array element for reuse. If no timers remain, shrinks the arrays to their minimum size. */
  #release (entry: number): void {
    this.#next[entry] = this.#firstFree
    this.#previous[entry] = free
    this.#firstFree = entry
    if (--this.#count === 0 && this.#next.length > placesMin) this.#clear()
  }

  #clear (): void {
    this.#used = loose + 1
    this.#firstFree = free
    this.#resize(placesMin)
    for (let list = 0; list <= loose; list++) this.#join(list, list)
  }

  #resize (places: number): void {
    const kept = Math.min(places, this.#next.length)
    const copy = <A extends Int32Array | Uint32Array | Uint16Array | Float64Array>(to: A, from: A): A => {
      to.set(from.subarray(0, kept))
      return to
    }
    this.#next = copy(new Int32Array(places), this.#next)
    this.#previous = copy(new Int32Array(places), this.#previous)
    this.#due = copy(new Float64Array(places), this.#due)
    this.#items = copy(new Uint32Array(places), this.#items)
    this.#owners = copy(new Uint16Array(places), this.#owners)
  }
}

/** Returns the array index of a slot's list head, given the slot's level and its number counted from time 0. */
function slotOf (level: number, number: number): number {
  return level * ringSlots + (number & ringMask)
}

/** The position of the lowest bit that is set, from 0. */
function lowestBit (bits: number): number {
  return 31 - Math.clz32(bits & -bits)
}
