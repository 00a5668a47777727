/**
 * The rows (pending messages or jobs) for which the leader is writing a log entry that is not applied yet, for example
 * to deliver, cancel or change them. Such a row is *busy*, and cannot be picked again. Other operations on it wait here
 * and are told its outcome. The leader clears its busy rows when it loses leadership.
 */
import { assert } from '../../base/assert.ts'
import { NumberMap } from '../../base/collections/number-map.ts'
import type { PendingStatus } from '../../domain/pending-status.ts'
import type { Outbox } from '../../runtime/actor.ts'

/** Called once when the write to a message or job is done. `outcome` says how it ended; undefined if it remains. */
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
   * Locks a row while a log entry for it is in flight. It must not be locked already. Each applied entry unlocks the
   * row, so a second entry could release a lock that a later operation has taken.
   */
  add (row: number): void {
    assert(!this.has(row), 'a row has one entry in flight at most')
    this.#rows.set(row, noWaiters)
  }

  /** Calls `free` when the row is unlocked, as its write is applied or abandoned. Locks the row if it is unlocked. */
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
}
