/** A queue of jobs or other records by due time, kept off the JavaScript heap. A `slot` is an index into the store. */
import { IndexHeap, Places } from '../../../../base/collections/index-heap.ts'
import { PagedNumbers } from '../../../../base/collections/paged-numbers.ts'

export class DueSlots {
  readonly #times = new PagedNumbers()
  readonly #places = new Places()
  readonly #heap = new IndexHeap((a, b) => this.#times.get(a) < this.#times.get(b), this.#places)

  get count (): number {
    return this.#heap.count
  }
  /** The slot that is due first, or -1. */
  get first (): number {
    return this.#heap.first
  }
  /** The time of the first slot, or Infinity. */
  get nextDue (): number {
    return this.count === 0 ? Infinity : this.#times.get(this.first)
  }

  has (slot: number): boolean {
    return this.#times.get(slot) !== 0
  }

  /** @param dueMs  must be above 0 */
  set (slot: number, dueMs: number): void {
    this.delete(slot)
    if (slot >= this.#places.of.length) this.#places.resize(2 * (slot + 1))
    this.#times.set(slot, dueMs)
    this.#heap.add(slot)
  }

  delete (slot: number): void {
    if (!this.has(slot)) return
    this.#heap.remove(slot)
    this.#times.set(slot, 0)
  }

  /** Called when the store has moved a slot to another number. */
  move (from: number, to: number): void {
    if (this.has(from)) this.set(to, this.#times.get(from))
    this.delete(from)
  }

  /** Frees memory after a burst of jobs. Everything still in the queue must have an index below `end`. */
  shrink (end: number): void {
    if (this.#places.of.length > 2 * end) this.#places.resize(end)
  }

  /** @param belongs  whether a slot may be in the queue */
  checkInvariants (belongs: (slot: number) => boolean): void {
    this.#heap.checkInvariants(slot => this.has(slot) && belongs(slot))
  }
}

/** A queue that also sums up a size of each slot. */
export class SizedSlots extends DueSlots {
  readonly #sizes = new PagedNumbers()
  #bytes = 0

  get bytes (): number {
    return this.#bytes
  }

  /** A slot of size 0 is left out. */
  add (slot: number, dueMs: number, bytes: number): void {
    if (bytes === 0) return
    this.set(slot, dueMs)
    this.#resize(slot, bytes)
  }

  override delete (slot: number): void {
    super.delete(slot)
    this.#resize(slot, 0)
  }

  override move (from: number, to: number): void {
    const bytes = this.#sizes.get(from)
    super.move(from, to)
    this.#resize(to, bytes)
  }

  #resize (slot: number, bytes: number): void {
    this.#bytes += bytes - this.#sizes.get(slot)
    this.#sizes.set(slot, bytes)
  }
}
