/**
 * Applies the cancel, release and replace requests ("signals") for one idempotency key in offset order. Each affected
 * message gets only one log entry, however many requests act on it. In this example, message A has the key at first:
 *
 * ```
 *  owner A    replace B    replace C    release      ->   end A, end B, end the release, change C
 * ```
 */
import { SignalAction } from '../../../protocol/domain/conditions.ts'
import { PendingStatus } from '../../../protocol/domain/pending-status.ts'
import { afterReleaseMsOf, replacingStateOf } from '../../../storage/pending/conditions.ts'
import { Changed, type EntryWriter } from '../../../storage/pending/entries.ts'
import { type Rows, RowState } from '../../../storage/pending/rows.ts'
import type { BusyRows } from './busy-rows.ts'
import type { Due } from '../../../storage/pending/deadlines.ts'

export interface StepParts {
  readonly rows: Rows
  readonly entries: EntryWriter
  readonly busy: BusyRows
  /** Returns the time at which a delay that begins now ends. */
  readonly dueAfter: (delayMs: number) => Due
}

export class SignalStep {
  readonly #parts: StepParts
  /** The store index of the message that now has the key, or -1. `#state` and `#due` are the values to save for it. */
  #owner = -1
  #state = 0
  #due: Due = { due: 0 }

  /** @param owner the store index of the message that has the key, or -1. The message must not be locked. */
  constructor (parts: StepParts, owner: number) {
    this.#parts = parts
    if (owner !== -1) this.#own(owner, parts.rows.state(owner))
  }

  /** Carries out one stored request, which must not be locked. Returns whether there was a message to act on. */
  apply (row: number, action: SignalAction): boolean {
    const { rows, dueAfter } = this.#parts
    const owner = this.#owner
    if (action === SignalAction.replace) {
      if (owner !== -1) this.#end(owner, PendingStatus.replaced)
      this.#own(row, replacingStateOf(rows, row))
      return owner !== -1
    }
    this.#end(row, PendingStatus.unknown)
    if (owner === -1) return false
    if (action === SignalAction.cancel) {
      this.#end(owner, PendingStatus.cancelled)
      this.#owner = -1
    } else if (this.#state === RowState.held) {
      this.#state = RowState.waiting
      this.#due = dueAfter(afterReleaseMsOf(rows, owner))
    }
    return true
  }

  /** Writes a log entry for the message that ends up owning the idempotency key, if its state has changed. */
  finish (): void {
    const { rows, entries, busy } = this.#parts
    if (this.#owner === -1 || this.#state === rows.state(this.#owner)) return
    busy.add(this.#owner)
    entries.change(rows.id(this.#owner), Changed.state | Changed.due, { state: this.#state, ...this.#due })
  }

  #own (row: number, state: number): void {
    this.#owner = row
    this.#state = state
    this.#due = { due: this.#parts.rows.due(row) }
  }

  #end (row: number, outcome: PendingStatus): void {
    const { rows, entries, busy } = this.#parts
    busy.add(row)
    entries.finish(rows.id(row), outcome, 0)
  }
}
