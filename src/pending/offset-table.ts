/**
 * Finds the number that belongs to an offset: a hash table that holds the numbers alone. The offset of a number is looked up where its owner keeps
 * it, so an entry takes four bytes and what is free.
 *
 * ```
 *  first bits of the hash   00    01    10    11         a page that is full becomes two, so a table with millions of entries
 *                            \    /      |     |         never stops its thread to move all of them
 *  pages, open addressing   [ . . . ] [ . . ] [ . . ]    a page that several places share has not been divided yet
 * ```
 */
const pageSlotsMin = 64
const pageSlotsMax = 4096
/** In a fuller page searches get long. */
const loadMax = 0.75
/** Of pages that are made for a known number of entries: chance spreads them, and none should be divided at once. */
const reservedLoad = 0.7

interface Page {
  /** Numbers + 1; 0: free. */
  slots: Uint32Array
  count: number
  /** Bits of the hash that all of its entries share. */
  readonly bits: number
}

const newPage = (slots: number, bits: number): Page => ({ slots: new Uint32Array(slots), count: 0, bits })

export class OffsetTable {
  /** By the first bits of the hash; as many as the page with most of them has. */
  #pages: Page[] = [newPage(pageSlotsMin, 0)]
  #bits = 0
  #count = 0
  readonly #offsetOf: (number: number) => number

  /** @param offsetOf  of a number that is in the table */
  constructor (offsetOf: (number: number) => number) {
    this.#offsetOf = offsetOf
  }

  get count (): number {
    return this.#count
  }

  /** Returns -1 for an offset that is not there. */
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

  /** Gets an empty table ready for so many entries: its pages need not be divided for them. */
  reserve (count: number): void {
    this.#bits = Math.max(0, Math.ceil(Math.log2(count / (reservedLoad * pageSlotsMax))))
    this.#pages = Array.from(
      { length: 2 ** this.#bits },
      () => newPage(this.#bits === 0 ? pageSlotsMin : pageSlotsMax, this.#bits)
    )
  }

  /** The offset is not in the table. */
  add (offset: number, number: number): void {
    const hashed = hash(offset)
    let page = this.#pageOf(hashed)
    while (page.count >= loadMax * page.slots.length) {
      if (page.slots.length < pageSlotsMax) this.#resize(page, 2 * page.slots.length)
      else this.#divide(page, hashed)
      page = this.#pageOf(hashed)
    }
    this.#count++
    put(page, hashed, number + 1)
  }

  /** The offset is in the table, and its number still has it. */
  remove (offset: number): void {
    const hashed = hash(offset)
    const page = this.#pageOf(hashed)
    const { slots } = page
    const mask = slots.length - 1
    let gap = hashed & mask
    while (this.#offsetOf(slots[gap]! - 1) !== offset) gap = (gap + 1) & mask
    // What follows moves up, unless it would come before the place where searches for it begin.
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

  /** Two pages take the place of one, each with the entries whose next bit is the same. */
  #divide ({ slots, bits }: Page, hashed: number): void {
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

/** Neighbours are spread as if by chance: pages that fill up evenly would all be divided at the same time. */
function hash (offset: number): number {
  let mixed = offset ^ Math.imul(offset / 2 ** 32 | 0, 0x9e3779b1)
  mixed = Math.imul(mixed ^ mixed >>> 16, 0x85ebca6b)
  mixed = Math.imul(mixed ^ mixed >>> 13, 0xc2b2ae35)
  return mixed ^ mixed >>> 16
}
