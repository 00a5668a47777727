/**
 * The leader's locks on pending messages and jobs, each identified by its index in the store (its slot). A message is
 * locked (*busy*) until the log entry that delivers, cancels or changes it has been applied. Other operations on that
 * message wait here and are told the outcome. All locks are dropped when leadership is lost.
 */
import { assert } from '../../../base/assert.ts'
import { NumberMap } from '../../../base/collections/number-map.ts'
import type { PendingStatus } from '../../../protocol/domain/pending-status.ts'
import type { PendingSlots } from '../../../storage/pending/slots.ts'
import type { Outbox } from '../../../runtime/actor.ts'

/** Called once when a message or job is unlocked. `outcome` is its final status, or undefined if it still exists. */
export type SlotFree = (outcome: PendingStatus | undefined, out: Outbox) => void

const noWaiters: SlotFree[] = []

export class BusySlots {
  readonly #slots = new NumberMap<SlotFree[]>()

  get count (): number {
    return this.#slots.size
  }
  get all (): number[] {
    return this.#slots.keys()
  }

  has (slot: number): boolean {
    return this.#slots.get(slot) !== undefined
  }

  /**
   * Locks a message or job while a change to it is being written. It must not be locked already: applying any change
   * unlocks it, so a second change in flight could release a lock that a later operation has taken.
   */
  add (slot: number): void {
    assert(!this.has(slot), 'a row has one entry in flight at most')
    this.#slots.set(slot, noWaiters)
  }

  /** Locks the message or job if it is not locked yet, and runs the callback once its write is applied or given up. */
  wait (slot: number, free: SlotFree): void {
    const waiting = this.#slots.get(slot) ?? noWaiters
    if (waiting === noWaiters) this.#slots.set(slot, [free])
    else waiting.push(free)
  }

  free (slot: number, out: Outbox, outcome?: PendingStatus): void {
    const waiting = this.#slots.get(slot)
    if (waiting === undefined) return
    this.#slots.delete(slot)
    for (const free of waiting) free(outcome, out)
  }

  clear (): void {
    this.#slots.clear()
  }

  checkInvariants (slots: PendingSlots): void {
    let count = 0
    for (let slot = 0; slot < slots.end && count < this.count; slot++) {
      if (slots.state(slot) !== 0 && this.has(slot)) count++
    }
    assert(count === this.count, 'a lock ends with its row')
  }
}
