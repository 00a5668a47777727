/** A binary heap of indexes into the caller's arrays. It uses typed arrays to avoid allocating an object per item. */
import { assert } from '../assert.ts'
import { resized } from './columns.ts'

/** The position of each index in its heap. Heaps can share one table if an index is in at most one of them. */
export class Places {
  of = new Uint32Array(0)

  /** Sets the capacity: all indexes must be below it. */
  resize (size: number): void {
    this.of = resized(this.of, size)
  }
}

/** Fills `to` with as much of `from` as fits, and returns it. */
export function copied<T extends Uint8Array | Uint32Array | Float64Array> (from: T, to: T): T {
  to.set(from.subarray(0, to.length))
  return to
}

/** Returns whether index `a` comes before index `b`. */
export type IndexOrder = (a: number, b: number) => boolean

const sizeMin = 8
/** All heaps start with this shared empty array, so a heap that is never used allocates nothing. */
const noIndexes = new Uint32Array(0)

export class IndexHeap {
  readonly #isBefore: IndexOrder
  readonly #places: Places | undefined
  readonly #shrinkAbove: number
  /** The children of the index at i are at 2i + 1 and 2i + 2, and never sort before their parent. */
  #indexes = noIndexes
  #count = 0

  /**
   * @param places       without this table, only the first index can be removed
   * @param shrinkAbove  a capacity above this is halved when the heap is nearly empty
   */
  constructor (isBefore: IndexOrder, places?: Places, shrinkAbove = sizeMin) {
    this.#isBefore = isBefore
    this.#places = places
    this.#shrinkAbove = shrinkAbove
  }

  get count (): number {
    return this.#count
  }
  /** The first index, or -1 if the heap is empty. */
  get first (): number {
    return this.#count === 0 ? -1 : this.#indexes[0]!
  }

  /** Returns at most `count` indexes from the top of the heap, unsorted. Valid until the heap changes. */
  some (count: number): Uint32Array {
    return this.#indexes.subarray(0, Math.min(count, this.#count))
  }

  /** Yields all indexes in order without removing them. The heap must not change during the iteration. */
  *inOrder (): Generator<number> {
    for (const place of placesInOrder(this.#count, (a, b) => this.#isBefore(this.#indexes[a]!, this.#indexes[b]!))) {
      yield this.#indexes[place]!
    }
  }

  add (index: number): void {
    if (this.#count === this.#indexes.length) {
      this.#indexes = resized(this.#indexes, Math.max(sizeMin, 2 * this.#count))
    }
    this.#up(index, this.#count++)
  }

  /** Removes an index, which must be in this heap. Its sort key may have changed since it was added. */
  remove (index: number): void {
    const last = this.#indexes[--this.#count]!
    const { length } = this.#indexes
    if (length > this.#shrinkAbove && this.#count <= length / 8) {
      this.#indexes = resized(this.#indexes, length / 2, this.#count)
    }
    if (last === index) return
    const place = this.#places?.of[index] ?? 0
    if (place > 0 && this.#isBefore(last, this.#indexes[(place - 1) >> 1]!)) this.#up(last, place)
    else this.#down(last, place)
  }

  /** Replaces index `from` with `to`. Call it after moving an item between those indexes in your own arrays. */
  replace (from: number, to: number): void {
    this.#put(to, this.#places!.of[from]!)
  }

  #up (index: number, from: number): void {
    let place = from
    while (place > 0) {
      const parent = (place - 1) >> 1
      if (!this.#isBefore(index, this.#indexes[parent]!)) break
      this.#put(this.#indexes[parent]!, place)
      place = parent
    }
    this.#put(index, place)
  }

  #down (index: number, from: number): void {
    let place = from
    for (;;) {
      let child = 2 * place + 1
      if (child >= this.#count) break
      if (child + 1 < this.#count && this.#isBefore(this.#indexes[child + 1]!, this.#indexes[child]!)) child++
      if (!this.#isBefore(this.#indexes[child]!, index)) break
      this.#put(this.#indexes[child]!, place)
      place = child
    }
    this.#put(index, place)
  }

  #put (index: number, place: number): void {
    this.#indexes[place] = index
    if (this.#places !== undefined) this.#places.of[index] = place
  }

  /** @param belongs  whether an index should be in this heap */
  checkInvariants (belongs: (index: number) => boolean): void {
    for (let place = 0; place < this.#count; place++) {
      const index = this.#indexes[place]!
      assert(belongs(index), 'a heap holds only the indexes that belong in it')
      assert(this.#places === undefined || this.#places.of[index] === place, 'an index knows its place in the heap')
      assert(
        place === 0 || !this.#isBefore(index, this.#indexes[(place - 1) >> 1]!),
        'no index sorts before its parent'
      )
    }
  }
}

/** Walks a heap of `count` items in sorted order, and yields each item's position. The k-th step takes O(log k). */
export function* placesInOrder (count: number, isBefore: IndexOrder): Generator<number> {
  const next = new IndexHeap(isBefore)
  if (count > 0) next.add(0)
  for (let place = next.first; place !== -1; place = next.first) {
    next.remove(place)
    yield place
    for (const child of [2 * place + 1, 2 * place + 2]) if (child < count) next.add(child)
  }
}
