/** Rows that are due, in the order in which they go: by time, then priority, then id. A binary heap with the keys beside the rows, as those may change. */
interface Due {
  readonly row: number
  readonly due: number
  readonly priority: number
  readonly id: number
}

const isBefore = (a: Due, b: Due): boolean =>
  a.due !== b.due ? a.due < b.due : a.priority !== b.priority ? a.priority < b.priority : a.id < b.id

export class DueQueue {
  readonly #heap: Due[] = []

  get count (): number {
    return this.#heap.length
  }
  get first (): Due | undefined {
    return this.#heap[0]
  }

  clear (): void {
    this.#heap.length = 0
  }

  push (item: Due): void {
    const heap = this.#heap
    let at = heap.length
    heap.push(item)
    while (at > 0) {
      const parent = (at - 1) >> 1
      if (!isBefore(item, heap[parent]!)) break
      heap[at] = heap[parent]!
      at = parent
    }
    heap[at] = item
  }

  /** Returns the first one, and takes it out. */
  pop (): Due | undefined {
    const heap = this.#heap
    const first = heap[0]
    const last = heap.pop()
    if (first === undefined || heap.length === 0) return first
    let at = 0
    for (;;) {
      let child = 2 * at + 1
      if (child >= heap.length) break
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child++
      if (!isBefore(heap[child]!, last!)) break
      heap[at] = heap[child]!
      at = child
    }
    heap[at] = last!
    return first
  }
}
