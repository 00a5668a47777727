/** Orders the finished jobs that may be removed, both by expiry time and, for eviction, by the time they ended. */
import { assert } from '../../../../base/assert.ts'
import { IndexHeap, Places } from '../../../../base/collections/index-heap.ts'
import type { PendingSlots } from '../../../../storage/pending/slots.ts'

export class ExpiringSlots {
  readonly #duePlaces = new Places()
  readonly #endPlaces = new Places()
  readonly #byDue: IndexHeap
  readonly #byEnd: IndexHeap

  constructor (slots: () => PendingSlots) {
    const endedMs = (slot: number): number => slots().due(slot) - slots().optional.number(slot, 'keepMs')
    this.#byDue = new IndexHeap((a, b) => slots().due(a) < slots().due(b), this.#duePlaces)
    this.#byEnd = new IndexHeap((a, b) => endedMs(a) < endedMs(b), this.#endPlaces)
  }

  get count (): number {
    return this.#byDue.count
  }
  /** The finished job that expires first, or -1 if there is none. */
  get soonest (): number {
    return this.#byDue.first
  }
  /** The store slot of the job that finished longest ago, or -1 if there is none. */
  get oldest (): number {
    return this.#byEnd.first
  }

  add (slot: number): void {
    this.#byDue.add(slot)
    this.#byEnd.add(slot)
  }

  remove (slot: number): void {
    this.#byDue.remove(slot)
    this.#byEnd.remove(slot)
  }

  replace (from: number, to: number): void {
    this.#byDue.replace(from, to)
    this.#byEnd.replace(from, to)
  }

  /** Makes room for `size` jobs in the arrays that track each job's position in the heaps. */
  resize (size: number): void {
    this.#duePlaces.resize(size)
    this.#endPlaces.resize(size)
  }

  checkInvariants (belongs: (slot: number) => boolean): void {
    assert(this.#byDue.count === this.#byEnd.count, 'both orders hold the same jobs')
    this.#byDue.checkInvariants(belongs)
    this.#byEnd.checkInvariants(belongs)
  }
}
