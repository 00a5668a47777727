/**
 * A hierarchical timing wheel: it keeps (owner, row, due time) for millions of rows and hands out those that are due. The cost of an insert, a
 * cancel and a step of time does not depend on how many rows wait.
 *
 * Each level is a ring of 512 slots, and each slot is a list of entries. 256 slots of one level, a turn, cover as much time as one slot of the
 * next level. A ring has room for two turns: the present one and the next.
 *
 * ```
 *  level  a slot holds   it reaches at least     present turn    next turn
 *    0        1 ms             256 ms          |...^######|##########|       ^ now: this slot is due
 *    1      256 ms               65 s          |..^#...#..|##...#....|       # the slot behind the present one
 *    2       65 s               4.6 h          |.....^....|...#......|         moves down, a few entries at a time
 *    3      4.6 h             49 days          |^.........|.#........|
 *    4     49 days           69 years          |.^........|..........|       later entries wait in its last slot
 * ```
 * An entry starts in the lowest ring that reaches its due time and moves down as that comes closer. A slot is emptied while time is still in the
 * slot before it, in pieces and only after everything that is due. So a slot with a million entries delays nobody.
 *
 * The lowest slots are single milliseconds, as the times are: an entry is never early, not even by a part of a tick. Bitmaps of the slots in
 * use let time jump over 40 empty days in one step.
 *
 * Heads of lists and entries share typed arrays. An entry takes 22 bytes: 14 for what the caller gave, 8 for the links of its list.
 */
import { assert } from '../base/assert.ts'

/** Milliseconds that a slot of each level holds. */
const widths = Float64Array.of(1, 2 ** 8, 2 ** 16, 2 ** 24, 2 ** 32)
const top = widths.length - 1
const ringBits = 9
const ringSlots = 1 << ringBits
const ringMask = ringSlots - 1
const wordsPerRing = ringSlots / 32

/** Head of the list of entries that have no slot yet. Places below it are the heads of slots, places above it entries. */
const loose = widths.length * ringSlots
const placesMin = 4096
const placeBytes = 22
/** The wheel shrinks when it has this many places for each that is in use. */
const sparseRatio = 4
/** Stands for "no place", and marks free places in the links back. */
const free = -1
const ownerMax = 0xffff

/** Gets an entry that is due, which is no longer in the wheel. May insert and cancel others. */
export type Visit = (owner: number, row: number) => void

export interface TimingWheelStats {
  readonly tasks: number
  readonly slots: number
  readonly tickMs: number
  /** Where time is in the lowest ring. */
  readonly currentSlot: number
  readonly bytes: number
}

export class TimingWheel {
  /** Links of circular lists; free places are linked by `next` alone. */
  #next = new Int32Array(0)
  #previous = new Int32Array(0)
  #due = new Float64Array(0)
  #rows = new Uint32Array(0)
  #owners = new Uint16Array(0)
  #firstFree = free
  /** Places from here on were never used. */
  #used = 0
  #count = 0
  /** A bit for each slot that holds something. */
  readonly #full = new Int32Array(widths.length * wordsPerRing)
  /** For each level, a bit for each word of its slots that is not 0. */
  readonly #fullWords = new Int32Array(widths.length)
  /** As {@link advance} was told last. */
  #now: number
  /** How far the slots are done: all before it are empty. Behind `now` while something that is due is left. */
  #position = 0
  /** The moment up to which each ring reaches from there; exclusive. */
  readonly #ends = new Float64Array(widths.length)

  /** @param now  whole milliseconds, by the clock that {@link advance} will go by */
  constructor (now: number) {
    assert(Number.isSafeInteger(now), 'times are whole milliseconds')
    this.#now = now
    this.#moveTo(now)
    this.#clear()
  }

  get count (): number {
    return this.#count
  }

  get stats (): TimingWheelStats {
    return {
      tasks: this.#count,
      slots: loose,
      tickMs: widths[0]!,
      currentSlot: this.#position & ringMask,
      bytes: this.#next.length * placeBytes
    }
  }

  /**
   * @param owner  0 to 65,535
   * @param row    a uint32
   * @param due    whole milliseconds. If that is now or earlier, the next {@link advance} hands the entry out, even if time stands still
   * @returns a handle for {@link cancel}; below 2^31
   */
  insert (owner: number, row: number, due: number): number {
    assert(Number.isSafeInteger(due), 'times are whole milliseconds')
    assert(owner >= 0 && owner <= ownerMax, 'an owner is a small number')
    const entry = this.#take()
    this.#owners[entry] = owner
    this.#rows[entry] = row
    this.#due[entry] = due
    if (due > this.#now) this.#place(entry)
    else this.#link(entry, loose)
    return entry
  }

  /**
   * Removes an entry. A handle is used again after its entry has gone; owner and row tell whether it still means the same one.
   * @returns false: the entry was handed out or cancelled before
   */
  cancel (handle: number, owner: number, row: number): boolean {
    const isEntry = handle > loose && handle < this.#used && this.#previous[handle] !== free
    if (!isEntry || this.#owners[handle] !== owner || this.#rows[handle] !== row) return false
    this.#unlink(handle)
    this.#release(handle)
    return true
  }

  /**
   * Removes the entries of owners who want none of them any more: looks at `max` places, from `from` on.
   * @returns from where to go on; 0: that was all
   */
  removeOf (isGone: (owner: number) => boolean, from: number, max: number): number {
    const start = Math.max(from, loose + 1)
    const end = Math.min(this.#used, start + max)
    for (let entry = start; entry < end; entry++) {
      if (this.#previous[entry] === free || !isGone(this.#owners[entry]!)) continue
      this.#unlink(entry)
      this.#release(entry)
      // With the last entry all places are new.
      if (this.#count === 0) return 0
    }
    return end < this.#used ? end : 0
  }

  /**
   * Gives memory back if few of the places are in use, as after a burst that some entries outlive. Then all handles and
   * the position of {@link removeOf} are void.
   * @param max  it does nothing with more entries than this
   */
  shrink (max: number): void {
    if (this.#count > max || this.#next.length <= sparseRatio * (loose + this.#count)) return
    const [next, due, rows, owners] = [this.#next, this.#due, this.#rows, this.#owners]
    this.#count = 0
    this.#clear()
    for (let list = 0; list <= loose; list++) {
      for (let old = next[list]!; old !== list; old = next[old]!) {
        const entry = this.#take()
        this.#owners[entry] = owners[old]!
        this.#rows[entry] = rows[old]!
        this.#due[entry] = due[old]!
        this.#link(entry, list)
      }
    }
  }

  /**
   * Hands out entries with `due <= now`, earliest first; those that were late when they were inserted may come between others. Then it moves
   * entries down. If {@link nextDue} is at or before `now` afterwards, there is more to do: call it again in the next turn.
   *
   * @param now  whole milliseconds. It may jump ahead or back; after a jump back all entries get new slots, also in pieces
   * @param max  how many entries it may hand out or move; from 1
   * @returns false: it stopped at `max`, and entries that are due may be left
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
   * The moment at which {@link advance} has something to do next, for a timer: never later than the earliest due time, often earlier, as entries
   * have to move down. Infinity: the wheel is empty.
   */
  get nextDue (): number {
    if (this.#next[loose] !== loose) return this.#now
    let next = this.#firstFull(0)
    for (let level = 1; level <= top; level++) next = Math.min(next, (this.#firstFull(level) - 1) * widths[level]!)
    return next
  }

  // ---- time

  /** Moves on to the next slot with entries and returns it. Undefined: that begins after `now`. */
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

  /** Nothing is due any more: empties the slot behind the present one on each level. */
  #moveAhead (now: number, max: number): void {
    this.#moveTo(now)
    let left = max
    for (let level = 1; level <= top && left > 0; level++) {
      left = this.#moveFrom(slotOf(level, Math.floor(now / widths[level]!) + 1), left)
    }
  }

  /** The clock was set back. Which slot is right depends on the position, so all entries need new ones. */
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

  /** Hands out the entries of a slot. @returns what is left of `max` */
  #visitFrom (slot: number, visit: Visit, max: number): number {
    let left = max
    for (let entry; left > 0 && (entry = this.#next[slot]!) !== slot; left--) {
      const owner = this.#owners[entry]!
      const row = this.#rows[entry]!
      this.#unlink(entry)
      this.#release(entry)
      visit(owner, row)
    }
    return left
  }

  /** Gives the entries of a list the slots that are right now. @returns what is left of `max` */
  #moveFrom (list: number, max: number): number {
    let left = max
    for (let entry; left > 0 && (entry = this.#next[list]!) !== list; left--) {
      this.#unlink(entry)
      this.#place(entry)
    }
    return left
  }

  /** Puts an entry into the lowest ring that reaches it. */
  #place (entry: number): void {
    // What no ring reaches waits in the last slot of the highest, and what is late in the present one.
    const due = Math.min(Math.max(this.#due[entry]!, this.#position), this.#ends[top]! - 1)
    let level = 0
    while (due >= this.#ends[level]!) level++
    this.#link(entry, slotOf(level, Math.floor(due / widths[level]!)))
  }

  /** Number of a level's first slot with entries, counted from time 0; Infinity: there is none. */
  #firstFull (level: number): number {
    const from = Math.floor(this.#position / widths[level]!)
    const start = from & ringMask
    const ring = level * wordsPerRing
    let word = start >>> 5
    let bits = this.#full[ring + word]! & -1 << (start & 31)
    if (bits === 0) {
      const words = this.#fullWords[level]!
      if (words === 0) return Infinity
      // If no later word has entries, the ring goes on at its beginning.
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
    // Only the head of its list is left.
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

  /** Frees the place of an entry that is in no list; with the last entry, all memory. */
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
    this.#rows = copy(new Uint32Array(places), this.#rows)
    this.#owners = copy(new Uint16Array(places), this.#owners)
  }
}

/** The place of a slot by its level and its number there. */
function slotOf (level: number, number: number): number {
  return level * ringSlots + (number & ringMask)
}

/** The position of the lowest bit that is set, from 0. */
function lowestBit (bits: number): number {
  return 31 - Math.clz32(bits & -bits)
}
