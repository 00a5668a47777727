/** Numbers of rows in an order of their columns. Each row is in one heap at most, and its place there is known, so that any of them can be taken out. */

/** Where each row stands in its heap: shared by all heaps. */
export class Places {
  #of = new Uint32Array(0)

  get (row: number): number {
    return this.#of[row]!
  }

  set (row: number, place: number): void {
    this.#of[row] = place
  }

  /** Sets the capacity in rows. */
  resize (size: number): void {
    this.#of = copied(this.#of, new Uint32Array(size))
  }
}

/** Fills `to` with as much of `from` as fits, and returns it. */
export function copied<T extends Uint8Array | Uint32Array> (from: T, to: T): T {
  to.set(from.subarray(0, to.length))
  return to
}

export type RowOrder = (a: number, b: number) => boolean

const sizeMin = 8
/** Most tubes never use two of their three heaps. */
const noRows = new Uint32Array(0)

export class RowHeap {
  readonly #places: Places
  readonly #isBefore: RowOrder
  /** The children of the row at i are at 2i + 1 and 2i + 2, and none of them is before it. */
  #rows = noRows
  #count = 0

  constructor (places: Places, isBefore: RowOrder) {
    this.#places = places
    this.#isBefore = isBefore
  }

  get count (): number {
    return this.#count
  }
  /** -1: there is none. */
  get first (): number {
    return this.#count === 0 ? -1 : this.#rows[0]!
  }

  /** The first one, and others of which most come soon: `count` at most. Valid until the heap changes. */
  some (count: number): Uint32Array {
    return this.#rows.subarray(0, Math.min(count, this.#count))
  }

  /** All rows in order. They stay in the heap, which must not change meanwhile. */
  *inOrder (): Generator<number> {
    /** Places whose parents were taken; the next one is the last. */
    const next = this.#count === 0 ? [] : [0]
    for (let place = next.pop(); place !== undefined; place = next.pop()) {
      yield this.#rows[place]!
      for (const child of [2 * place + 1, 2 * place + 2]) {
        if (child < this.#count) next.splice(this.#placeIn(next, child), 0, child)
      }
    }
  }

  /** By halves. */
  #placeIn (places: readonly number[], place: number): number {
    let [start, end] = [0, places.length]
    while (start < end) {
      const middle = (start + end) >> 1
      if (this.#isBefore(this.#rows[place]!, this.#rows[places[middle]!]!)) start = middle + 1
      else end = middle
    }
    return start
  }

  add (row: number): void {
    if (this.#count === this.#rows.length) {
      this.#rows = copied(this.#rows, new Uint32Array(Math.max(sizeMin, 2 * this.#count)))
    }
    this.#up(row, this.#count++)
  }

  /** The row is in this heap; its columns may have changed since it was added. */
  remove (row: number): void {
    const last = this.#rows[--this.#count]!
    const { length } = this.#rows
    if (length > sizeMin && this.#count <= length / 8) this.#rows = this.#rows.slice(0, length / 2)
    if (last === row) return
    const place = this.#places.get(row)
    if (place > 0 && this.#isBefore(last, this.#rows[(place - 1) >> 1]!)) this.#up(last, place)
    else this.#down(last, place)
  }

  /** A row of this heap has another number, and the same columns. */
  replace (from: number, to: number): void {
    this.#put(to, this.#places.get(from))
  }

  #up (row: number, from: number): void {
    let place = from
    while (place > 0) {
      const parent = (place - 1) >> 1
      if (!this.#isBefore(row, this.#rows[parent]!)) break
      this.#put(this.#rows[parent]!, place)
      place = parent
    }
    this.#put(row, place)
  }

  #down (row: number, from: number): void {
    let place = from
    for (;;) {
      let child = 2 * place + 1
      if (child >= this.#count) break
      if (child + 1 < this.#count && this.#isBefore(this.#rows[child + 1]!, this.#rows[child]!)) child++
      if (!this.#isBefore(this.#rows[child]!, row)) break
      this.#put(this.#rows[child]!, place)
      place = child
    }
    this.#put(row, place)
  }

  #put (row: number, place: number): void {
    this.#rows[place] = row
    this.#places.set(row, place)
  }
}
