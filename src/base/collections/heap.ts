/** A binary heap of objects, ordered by rank, then subrank, then id. */
import { assert } from '../assert.ts'
import { placesInOrder } from './index-heap.ts'

export interface HeapItem {
  readonly id: number
  /** The primary sort key, lowest first. It may change only while the item is not in a heap. */
  rank: number
  /** Breaks ties between equal ranks. Either all items of a heap have a subrank, or none has. */
  readonly subrank?: number
  /** The item's index, which the heap maintains. Items without this field can only be removed from the top. */
  place?: number
}

export const isBefore = (a: HeapItem, b: HeapItem): boolean =>
  a.rank !== b.rank ? a.rank < b.rank : a.subrank !== b.subrank ? a.subrank! < b.subrank! : a.id < b.id

export class Heap<Item extends HeapItem> {
  /** The children of the item at i are at 2i + 1 and 2i + 2, and never sort before their parent. */
  readonly #items: Item[] = []

  get count (): number {
    return this.#items.length
  }
  get first (): Item | undefined {
    return this.#items[0]
  }

  /** Yields all items in order without removing them. The heap must not change during the iteration. */
  *inOrder (): Generator<Item> {
    const items = this.#items
    for (const place of placesInOrder(items.length, (a, b) => isBefore(items[a]!, items[b]!))) yield items[place]!
  }

  clear (): void {
    this.#items.length = 0
  }

  add (item: Item): void {
    this.#items.push(item)
    this.#up(item, this.#items.length - 1)
  }

  /** The item must be in this heap. */
  remove (item: Item): void {
    const last = this.#items.pop()!
    if (last === item) return
    const { place = 0 } = item
    if (place > 0 && isBefore(last, this.#items[(place - 1) >> 1]!)) this.#up(last, place)
    else this.#down(last, place)
  }

  #up (item: Item, from: number): void {
    let place = from
    while (place > 0) {
      const parent = (place - 1) >> 1
      if (!isBefore(item, this.#items[parent]!)) break
      this.#set(this.#items[parent]!, place)
      place = parent
    }
    this.#set(item, place)
  }

  #down (item: Item, from: number): void {
    let place = from
    for (;;) {
      let child = 2 * place + 1
      if (child >= this.#items.length) break
      if (child + 1 < this.#items.length && isBefore(this.#items[child + 1]!, this.#items[child]!)) child++
      if (!isBefore(this.#items[child]!, item)) break
      this.#set(this.#items[child]!, place)
      place = child
    }
    this.#set(item, place)
  }

  #set (item: Item, place: number): void {
    this.#items[place] = item
    if (item.place !== undefined) item.place = place
  }

  checkInvariants (): void {
    for (const [place, item] of this.#items.entries()) {
      assert((item.place ?? place) === place, 'an item knows its place in the heap')
      assert(place === 0 || !isBefore(item, this.#items[(place - 1) >> 1]!), 'no item sorts before its parent')
    }
  }
}
