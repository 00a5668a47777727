/** A queue of jobs or other records by due time, kept off the JavaScript heap. A `row` is an index into the store. */
import { IndexHeap, Places } from '../../../../base/collections/index-heap.ts'
import { PagedNumbers } from '../../../../base/collections/paged-numbers.ts'

export class DueRows {
  readonly #times = new PagedNumbers()
  readonly #places = new Places()
  readonly #heap = new IndexHeap((a, b) => this.#times.get(a) < this.#times.get(b), this.#places)

  get count (): number {
    return this.#heap.count
  }
  /** The row that is due first, or -1. */
  get first (): number {
    return this.#heap.first
  }
  /** The time of the first row, or Infinity. */
  get nextDue (): number {
    return this.count === 0 ? Infinity : this.#times.get(this.first)
  }

  has (row: number): boolean {
    return this.#times.get(row) !== 0
  }

  /** @param dueMs  must be above 0 */
  set (row: number, dueMs: number): void {
    this.delete(row)
    if (row >= this.#places.of.length) this.#places.resize(2 * (row + 1))
    this.#times.set(row, dueMs)
    this.#heap.add(row)
  }

  delete (row: number): void {
    if (!this.has(row)) return
    this.#heap.remove(row)
    this.#times.set(row, 0)
  }

  /** Called when the store has moved a row to another number. */
  move (from: number, to: number): void {
    if (this.has(from)) this.set(to, this.#times.get(from))
    this.delete(from)
  }

  /** Frees memory after a burst of jobs. Everything still in the queue must have an index below `end`. */
  shrink (end: number): void {
    if (this.#places.of.length > 2 * end) this.#places.resize(end)
  }

  /** @param belongs  whether a row may be in the queue */
  checkInvariants (belongs: (row: number) => boolean): void {
    this.#heap.checkInvariants(row => this.has(row) && belongs(row))
  }
}
