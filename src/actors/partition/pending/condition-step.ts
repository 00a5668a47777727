/**
 * Applies the conditions (cancels, releases and replacements) for one idempotency key in offset order. Each affected
 * message gets only one log entry, however many requests act on it. In this example, message A has the key at first:
 *
 * ```
 *  owner A    replace B    replace C    release      ->   end A, end B, end the release, change C
 * ```
 */
import { ConditionAction } from '../../../protocol/domain/conditions.ts'
import { PendingStatus } from '../../../protocol/domain/pending-status.ts'
import { afterReleaseMsOf, placeSought, replacingStateOf } from '../../../storage/pending/conditions.ts'
import { Changed, type EntryWriter } from '../../../storage/pending/entries.ts'
import { type PendingSlots, SlotState } from '../../../storage/pending/slots.ts'
import type { BusySlots } from './busy-slots.ts'
import type { Due } from '../../../storage/pending/deadlines.ts'

export interface StepDependencies {
  readonly slots: PendingSlots
  readonly entries: EntryWriter
  readonly busy: BusySlots
  /** Returns the time at which a delay that begins now ends. */
  readonly dueAfter: (delayMs: number) => Due
  readonly mayForward: boolean
}

export class ConditionStep {
  readonly #dependencies: StepDependencies
  /** The store index of the message that now has the key, or -1. `#state` and `#due` are the values to save for it. */
  #owner = -1
  #state = 0
  #due: Due = { due: 0 }

  /** @param owner the store index of the message that has the key, or -1. The message must not be locked. */
  constructor (dependencies: StepDependencies, owner: number) {
    this.#dependencies = dependencies
    if (owner !== -1) this.#own(owner, dependencies.slots.state(owner))
  }

  /** Marks a request that has no message to act on for the topic's other partitions. Returns whether it did so. */
  forward (slot: number, action: ConditionAction): boolean {
    const { slots, entries, busy, mayForward } = this.#dependencies
    if (this.#owner !== -1 || action === ConditionAction.replace || slots.rare(slot).token === 0) return false
    // The intake limits the conditions that have a place.
    if (!mayForward && slots.rare(slot).token < placeSought) return false
    busy.add(slot)
    entries.change(slots.id(slot), Changed.attempts, { attempts: 1 })
    return true
  }

  /** Carries out one stored request, which must not be locked. Returns whether there was a message to act on. */
  apply (slot: number, action: ConditionAction): boolean {
    const { slots, dueAfter } = this.#dependencies
    const owner = this.#owner
    if (action === ConditionAction.replace) {
      if (owner !== -1) this.#end(owner, PendingStatus.replaced)
      this.#own(slot, replacingStateOf(slots, slot))
      return owner !== -1
    }
    this.#end(slot, PendingStatus.unknown)
    if (owner === -1) return false
    if (action === ConditionAction.cancel) {
      this.#end(owner, PendingStatus.cancelled)
      this.#owner = -1
    } else if (this.#state === SlotState.held) {
      this.#state = SlotState.waiting
      this.#due = dueAfter(afterReleaseMsOf(slots, owner))
    }
    return true
  }

  /** Writes a log entry for the message that ends up owning the idempotency key, if its state has changed. */
  finish (): void {
    const { slots, entries, busy } = this.#dependencies
    if (this.#owner === -1 || this.#state === slots.state(this.#owner)) return
    busy.add(this.#owner)
    entries.change(slots.id(this.#owner), Changed.state | Changed.due, { state: this.#state, ...this.#due })
  }

  #own (slot: number, state: number): void {
    this.#owner = slot
    this.#state = state
    this.#due = { due: this.#dependencies.slots.due(slot) }
  }

  #end (slot: number, outcome: PendingStatus): void {
    const { slots, entries, busy } = this.#dependencies
    busy.add(slot)
    entries.finish(slots.id(slot), outcome, 0)
  }
}
