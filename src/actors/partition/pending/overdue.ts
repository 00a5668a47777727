/**
 * Finds a due message that is not being delivered. It scans the store instead of the queue of deliveries, so it also
 * notices a message that the timing wheel never reported, or whose body cannot be read.
 */
import { SlotState, type PendingSlots } from '../../../storage/pending/slots.ts'

/** Each call of `measure` scans a part of the store, large enough that a full scan takes at most this many calls. */
const callsPerSearch = 30
const slotsPerCallMin = 64

export class OverdueWatchdog {
  #next = 0
  /** An overdue message. Lateness counts from its discovery (`atMs`), because producers may set past due times. */
  #found: { readonly slot: number, readonly id: number, readonly atMs: number } | undefined

  /** Returns how long a due message has been known to be stuck, or 0 if none is. Call it once a second. */
  measure (slots: PendingSlots, dateMs: number, dueOf = (slot: number): number => slots.due(slot)): number {
    const isDue = (slot: number): boolean => slots.state(slot) === SlotState.waiting && dueOf(slot) <= dateMs
    const found = this.#found
    if (found !== undefined && found.slot < slots.end && isDue(found.slot) && slots.id(found.slot) === found.id) {
      return Math.max(0, dateMs - found.atMs)
    }
    this.#found = undefined
    const count = Math.min(slots.end, Math.max(slotsPerCallMin, Math.ceil(slots.end / callsPerSearch)))
    for (let visited = 0; visited < count && this.#found === undefined; visited++) {
      const slot = this.#next = this.#next + 1 < slots.end ? this.#next + 1 : 0
      if (isDue(slot)) this.#found = { slot, id: slots.id(slot), atMs: dateMs }
    }
    return 0
  }
}
