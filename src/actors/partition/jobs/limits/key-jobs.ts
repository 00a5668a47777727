/**
 * The ready jobs of one fairness key, in order. Most of a million keys never have two, and a heap takes 300 bytes, so
 * it is created for the second job. Otherwise keyed reminders would need that memory all at once when they fall due.
 */
import { assert } from '../../../../base/assert.ts'
import type { IndexHeap } from '../../../../base/collections/index-heap.ts'

export class KeyJobs {
  #heap: IndexHeap | undefined
  /** The job while there is no heap, or -1. */
  #only = -1

  constructor (heap?: IndexHeap) {
    this.#heap = heap
  }

  get count (): number {
    return this.#heap?.count ?? (this.#only === -1 ? 0 : 1)
  }
  /** The first job, or -1 if there is none. */
  get first (): number {
    return this.#heap?.first ?? this.#only
  }

  add (slot: number, newHeap: () => IndexHeap): void {
    if (this.#heap === undefined && this.#only !== -1) {
      this.#heap = newHeap()
      this.#heap.add(this.#only)
    }
    if (this.#heap === undefined) this.#only = slot
    else this.#heap.add(slot)
  }

  remove (slot: number): void {
    if (this.#heap === undefined) this.#only = -1
    else this.#heap.remove(slot)
  }

  replace (from: number, to: number): void {
    if (this.#heap === undefined) this.#only = to
    else this.#heap.replace(from, to)
  }

  /** Returns at most `count` jobs from the front, unsorted. `count` must be at least 1. */
  some (count: number): Iterable<number> {
    return this.#heap?.some(count) ?? this.inOrder()
  }

  inOrder (): IterableIterator<number> {
    return this.#heap?.inOrder() ?? (this.#only === -1 ? [] : [this.#only]).values()
  }

  checkInvariants (belongs: (slot: number) => boolean): void {
    if (this.#heap !== undefined) this.#heap.checkInvariants(belongs)
    else assert(this.#only === -1 || belongs(this.#only), 'a key holds only its own ready job')
  }
}
