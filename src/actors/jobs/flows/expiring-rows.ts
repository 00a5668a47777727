/** The rows of the done jobs that no flow needs, in the two orders in which they are removed. */
import { IndexHeap, Places } from '../../../base/collections/index-heap.ts'
import type { Rows } from '../../../pending/rows.ts'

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
  /** The job that expires first, or -1. */
  get soonest (): number {
    return this.#byDue.first
  }
  /** The job that ended first, or -1. */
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

  /** Sets the capacity: all rows must be below it. */
  resize (size: number): void {
    this.#duePlaces.resize(size)
    this.#endPlaces.resize(size)
  }
}
