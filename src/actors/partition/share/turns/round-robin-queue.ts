/**
 * Lets the available records of one kind take turns. A record joins the end of the line only when all before it have
 * been offered, so no low offset can come again and again. A record that is given back keeps its place.
 * The line is not saved, so a new leader starts again at the lowest offset.
 */
import { finished, type RecordState } from '../record-state.ts'
import type { Window } from '../window.ts'

const placeBytes = 48

const turnsOf = ({ deliveryCount, postponements }: RecordState): number => deliveryCount + postponements

export class RoundRobinQueue {
  /** How often all records in the line have been offered. */
  rounds = 0
  readonly #window: Window
  readonly #availableSlots: () => Iterable<number>
  /** Maps each offset to the attempts that it had when it joined. It has no more entries than the window has slots. */
  readonly #places = new Map<number, number>()

  constructor (window: Window, availableSlots: () => Iterable<number>) {
    this.#window = window
    this.#availableSlots = availableSlots
  }

  get bytes (): number {
    return this.#places.size * placeBytes
  }

  /** Yields each available slot once, in the order of the line. */
  *slots (): Generator<number> {
    const window = this.#window
    for (const [offset, turns] of this.#places) {
      const slot = window.slotFrom(offset)
      const state = window.offsetAt(slot) === offset ? window.stateAt(slot) : finished
      if (state.memberId !== null) continue
      if (state !== finished && turnsOf(state) === turns && window.available.next(slot) === slot) yield slot
      else this.#places.delete(offset)
    }
    this.rounds++
    const joined = [...this.#availableSlots()].filter(slot => !this.#places.has(window.offsetAt(slot)))
    for (const slot of joined) this.#places.set(window.offsetAt(slot), turnsOf(window.stateAt(slot)))
    yield* joined
  }

  clear (): void {
    if (this.#places.size > 0) this.#places.clear()
  }
}
