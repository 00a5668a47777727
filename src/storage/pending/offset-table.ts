/**
 * A hash table from log offsets to numbers, such as array indexes. Only the values are stored, at four bytes per slot.
 * When the table needs a value's key, it asks a callback. The table grows by extendible hashing.
 *
 * ```
 *  first bits of the hash   00    01    10    11         a full page splits in two, so a table with millions of
 *                            \    /      |     |         entries never stalls its thread to rehash all of them
 *  pages, open addressing   [ . . . ] [ . . ] [ . . ]    a page that several prefixes share has not split yet
 * ```
 */
const pageSlotsMin = 64
const pageSlotsMax = 4096
/** The maximum load factor of a page. Above it, probe sequences get long. */
const loadMax = 0.75
/** The load factor that `reserve` plans for. It is below `loadMax` because pages fill unevenly and should not split. */
const reservedLoad = 0.7

interface Page {
  /** Each slot holds its value plus 1, so that 0 can mean an empty slot. */
  slots: Uint32Array
  count: number
  /** The number of leading hash bits that all entries of the page share. */
  readonly bits: number
}

const newPage = (slots: number, bits: number): Page => ({ slots: new Uint32Array(slots), count: 0, bits })

export class OffsetTable {
  /** Maps the first `#bits` bits of a hash to the page that holds it. `#bits` is the highest `bits` of any page. */
  #pages: Page[] = [newPage(pageSlotsMin, 0)]
  #bits = 0
  #count = 0
  readonly #offsetOf: (number: number) => number

  /** @param offsetOf  returns the offset of a number that is in the table */
  constructor (offsetOf: (number: number) => number) {
    this.#offsetOf = offsetOf
  }

  get count (): number {
    return this.#count
  }

  /** Returns the number that is stored for an offset, or -1 if there is none. */
  find (offset: number): number {
    const hashed = hash(offset)
    const { slots } = this.#pageOf(hashed)
    const mask = slots.length - 1
    for (let at = hashed & mask;; at = (at + 1) & mask) {
      const slot = slots[at]!
      if (slot === 0) return -1
      if (this.#offsetOf(slot - 1) === offset) return slot - 1
    }
  }

  /** Preallocates room for `count` values, so that no page splits while they are added. The table must be empty. */
  reserve (count: number): void {
    this.#bits = Math.max(0, Math.ceil(Math.log2(count / (reservedLoad * pageSlotsMax))))
    this.#pages = Array.from(
      { length: 2 ** this.#bits },
      () => newPage(this.#bits === 0 ? pageSlotsMin : pageSlotsMax, this.#bits)
    )
  }

  /** Adds an offset, which must not be in the table yet. */
  add (offset: number, number: number): void {
    const hashed = hash(offset)
    let page = this.#pageOf(hashed)
    while (page.count >= loadMax * page.slots.length) {
      if (page.slots.length < pageSlotsMax) this.#resize(page, 2 * page.slots.length)
      else this.#split(page, hashed)
      page = this.#pageOf(hashed)
    }
    this.#count++
    put(page, hashed, number + 1)
  }

  /** Removes an offset, which must be in the table. The `offsetOf` callback must still work for the removed value. */
  remove (offset: number): void {
    const hashed = hash(offset)
    const page = this.#pageOf(hashed)
    const { slots } = page
    const mask = slots.length - 1
    let gap = hashed & mask
    while (this.#offsetOf(slots[gap]! - 1) !== offset) gap = (gap + 1) & mask
    // Close the gap by shifting later values back, but never move a value before the slot that it hashes to.
    for (let at = (gap + 1) & mask; slots[at] !== 0; at = (at + 1) & mask) {
      const home = hash(this.#offsetOf(slots[at]! - 1)) & mask
      if (((at - home) & mask) < ((at - gap) & mask)) continue
      slots[gap] = slots[at]!
      gap = at
    }
    slots[gap] = 0
    page.count--
    this.#count--
    if (page.count < slots.length / 8 && slots.length > pageSlotsMin) this.#resize(page, slots.length / 2)
  }

  #pageOf (hashed: number): Page {
    return this.#pages[this.#bits === 0 ? 0 : hashed >>> 32 - this.#bits]!
  }

  #resize (page: Page, size: number): void {
    const { slots } = page
    page.slots = new Uint32Array(size)
    page.count = 0
    for (const slot of slots) if (slot !== 0) put(page, hash(this.#offsetOf(slot - 1)), slot)
  }

  /** Splits a page in two by the next bit of the hash. */
  #split ({ slots, bits }: Page, hashed: number): void {
    if (bits === this.#bits) {
      this.#pages = this.#pages.flatMap(page => [page, page])
      this.#bits++
    }
    const halves = [newPage(slots.length, bits + 1), newPage(slots.length, bits + 1)] as const
    for (const slot of slots) {
      if (slot === 0) continue
      const hashed = hash(this.#offsetOf(slot - 1))
      put(halves[hashed >>> 31 - bits & 1]!, hashed, slot)
    }
    const places = 2 ** (this.#bits - bits)
    const first = bits === 0 ? 0 : (hashed >>> 32 - bits) * places
    this.#pages.fill(halves[0], first, first + places / 2).fill(halves[1], first + places / 2, first + places)
  }
}

function put (page: Page, hashed: number, slot: number): void {
  const mask = page.slots.length - 1
  let at = hashed & mask
  while (page.slots[at] !== 0) at = (at + 1) & mask
  page.slots[at] = slot
  page.count++
}

/** Scatters consecutive offsets randomly, because pages that filled evenly would all split at the same time. */
function hash (offset: number): number {
  let mixed = offset ^ Math.imul(offset / 2 ** 32 | 0, 0x9e3779b1)
  mixed = Math.imul(mixed ^ mixed >>> 16, 0x85ebca6b)
  mixed = Math.imul(mixed ^ mixed >>> 13, 0xc2b2ae35)
  return mixed ^ mixed >>> 16
}
