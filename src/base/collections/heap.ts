/** A binary heap by rank, then id. Its items know their place, so that any of them can be taken out. */
export interface HeapItem {
  readonly id: number
  /** Changes only while the item is in no heap. */
  rank: number
  /** Kept by the heap. */
  place: number
}

export const isBefore = (a: HeapItem, b: HeapItem): boolean => a.rank !== b.rank ? a.rank < b.rank : a.id < b.id

export class Heap<Item extends HeapItem> {
  /** The children of the item at i are at 2i + 1 and 2i + 2, and none of them is before it. */
  readonly #items: Item[] = []

  get count (): number {
    return this.#items.length
  }
  get first (): Item | undefined {
    return this.#items[0]
  }

  /** All items in order. They stay in the heap, which must not change meanwhile. Cost: the logarithm of how many were taken, for each. */
  *inOrder (): Generator<Item> {
    const next = new Heap<HeapItem & { readonly index: number }>()
    const add = (index: number): void => {
      const item = this.#items[index]
      if (item !== undefined) next.add({ id: item.id, rank: item.rank, place: 0, index })
    }
    add(0)
    for (let first = next.first; first !== undefined; first = next.first) {
      next.remove(first)
      yield this.#items[first.index]!
      add(2 * first.index + 1)
      add(2 * first.index + 2)
    }
  }

  add (item: Item): void {
    this.#items.push(item)
    this.#up(item, this.#items.length - 1)
  }

  /** The item must be in this heap. */
  remove (item: Item): void {
    const last = this.#items.pop()!
    if (last === item) return
    const { place } = item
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
    item.place = place
  }
}
