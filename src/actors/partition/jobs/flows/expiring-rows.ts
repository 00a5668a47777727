/** Orders the finished jobs that may be removed, both by expiry time and, for eviction, by the time they ended. */
import { assert } from '../../../../base/assert.ts'
import { IndexHeap, Places } from '../../../../base/collections/index-heap.ts'
import type { Rows } from '../../../../storage/pending/rows.ts'

export class ExpiringRows {
  readonly #duePlaces = new Places()
  readonly #endPlaces = new Places()
  readonly #byDue: IndexHeap
  readonly #byEnd: IndexHeap

  constructor (rows: () => Rows) {
    const endedMs = (row: number): number => rows().due(row) - rows().optional.number(row, 'keepMs')
    this.#byDue = new IndexHeap((a, b) => rows().due(a) < rows().due(b), this.#duePlaces)
    this.#byEnd = new IndexHeap((a, b) => endedMs(a) < endedMs(b), this.#endPlaces)
  }

  get count (): number {
    return this.#byDue.count
  }
  /** The finished job that expires first, or -1 if there is none. */
  get soonest (): number {
    return this.#byDue.first
  }
  /** The store row of the job that finished longest ago, or -1 if there is none. */
  get oldest (): number {
    return this.#byEnd.first
  }

  add (row: number): void {
    this.#byDue.add(row)
    this.#byEnd.add(row)
  }

  remove (row: number): void {
    this.#byDue.remove(row)
    this.#byEnd.remove(row)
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

  checkInvariants (belongs: (row: number) => boolean): void {
    assert(this.#byDue.count === this.#byEnd.count, 'both orders hold the same jobs')
    this.#byDue.checkInvariants(belongs)
    this.#byEnd.checkInvariants(belongs)
  }
}
