/** Lists pending messages in orders that have no index. Each listing scans them all, at about 60 ms per million. */
import { SlotState, type PendingSlots } from './slots.ts'

/** Whether a message in this state is waiting for its due time or for a client to release it. */
export const isDelayed = (state: number): boolean => state === SlotState.waiting || state === SlotState.held

export interface DueRange {
  /** The inclusive start. Slots that are due exactly at this time match only if their id is above `afterOffset`. */
  readonly fromMs: number
  readonly afterOffset: number
  /** The exclusive end, or -1 for no limit. */
  readonly untilMs: number
}

/** Returns the first `limit` delayed messages, ordered by due time and then id. Held messages sort by expiry time. */
export function firstDue (
  slots: PendingSlots,
  { fromMs, afterOffset, untilMs }: DueRange,
  limit: number,
  dueOf: (slot: number) => number
): number[] {
  const until = untilMs === -1 ? Infinity : untilMs
  const first = new First(limit, (a, b) => (dueOf(a) - dueOf(b) || slots.id(a) - slots.id(b)) < 0)
  for (let slot = 0; slot < slots.end; slot++) {
    const due = dueOf(slot)
    if (
      !isDelayed(slots.state(slot)) || due < fromMs || due >= until ||
      (due === fromMs && slots.id(slot) <= afterOffset)
    ) continue
    first.add(slot)
  }
  return first.slots
}

/** Returns the earliest due time of any delayed message, or -1 if there is none. */
export function nextDue (slots: PendingSlots, dueOf: (slot: number) => number): number {
  let next = Infinity
  for (let slot = 0; slot < slots.end; slot++) {
    if (slots.state(slot) === SlotState.waiting) next = Math.min(next, dueOf(slot))
  }
  return next === Infinity ? -1 : next
}

/** Lists messages that await their producer's commit: the first `limit` with an id above `afterOffset`, in id order. */
export function firstHalves (
  slots: PendingSlots,
  { afterOffset, inDoubtOnly }: { readonly afterOffset: number, readonly inDoubtOnly: boolean },
  limit: number
): number[] {
  const first = new First(limit, (a, b) => slots.id(a) < slots.id(b))
  for (let slot = 0; slot < slots.end; slot++) {
    const state = slots.state(slot)
    const isWanted = state === SlotState.inDoubt || (state === SlotState.prepared && !inDoubtOnly)
    if (isWanted && slots.id(slot) > afterOffset) first.add(slot)
  }
  return first.slots
}

/**
 * Keeps the `limit` items that sort first among all that are added. It sorts and drops the excess only when it holds
 * twice that many, so adding an item usually costs one comparison.
 */
export class First {
  readonly #limit: number
  readonly #isBefore: (a: number, b: number) => boolean
  #slots: number[] = []
  #last = -1

  constructor (limit: number, isBefore: (a: number, b: number) => boolean) {
    this.#limit = limit
    this.#isBefore = isBefore
  }

  get slots (): number[] {
    this.#cut()
    return this.#slots
  }

  add (slot: number): void {
    if (this.#limit === 0 || (this.#last !== -1 && !this.#isBefore(slot, this.#last))) return
    if (this.#slots.push(slot) < 2 * this.#limit) return
    this.#cut()
    this.#last = this.#slots.at(-1)!
  }

  #cut (): void {
    this.#slots = this.#slots.sort((a, b) => this.#isBefore(a, b) ? -1 : 1).slice(0, this.#limit)
  }
}
