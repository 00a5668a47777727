/**
 * The leader's locks on pending messages and jobs, each identified by its index in the store (its row). A message is
 * locked (*busy*) until the log entry that delivers, cancels or changes it has been applied. Other operations on that
 * message wait here and are told the outcome. All locks are dropped when leadership is lost.
 */
import { assert } from '../../../base/assert.ts'
import { NumberMap } from '../../../base/collections/number-map.ts'
import type { PendingStatus } from '../../../protocol/domain/pending-status.ts'
import type { Rows } from '../../../storage/pending/rows.ts'
import type { Outbox } from '../../../runtime/actor.ts'

/** Called once when a message or job is unlocked. `outcome` is its final status, or undefined if it still exists. */
export type RowFree = (outcome: PendingStatus | undefined, out: Outbox) => void

const noWaiters: RowFree[] = []

export class BusyRows {
  readonly #rows = new NumberMap<RowFree[]>()

  get count (): number {
    return this.#rows.size
  }

  has (row: number): boolean {
    return this.#rows.get(row) !== undefined
  }

  /**
   * Locks a message or job while a change to it is being written. It must not be locked already: applying any change
   * unlocks it, so a second change in flight could release a lock that a later operation has taken.
   */
  add (row: number): void {
    assert(!this.has(row), 'a row has one entry in flight at most')
    this.#rows.set(row, noWaiters)
  }

  /** Locks the message or job if it is not locked yet, and runs the callback once its write is applied or given up. */
  wait (row: number, free: RowFree): void {
    const waiting = this.#rows.get(row) ?? noWaiters
    if (waiting === noWaiters) this.#rows.set(row, [free])
    else waiting.push(free)
  }

  free (row: number, out: Outbox, outcome?: PendingStatus): void {
    const waiting = this.#rows.get(row)
    if (waiting === undefined) return
    this.#rows.delete(row)
    for (const free of waiting) free(outcome, out)
  }

  clear (): void {
    this.#rows.clear()
  }

  checkInvariants (rows: Rows): void {
    let count = 0
    for (let row = 0; row < rows.end && count < this.count; row++) if (rows.state(row) !== 0 && this.has(row)) count++
    assert(count === this.count, 'a lock ends with its row')
  }
}
