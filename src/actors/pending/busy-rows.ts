/**
 * The rows (pending messages or jobs) for which the leader is writing a log entry that is not applied yet, for example
 * to deliver, cancel or change them. Such a row is *busy*, and cannot be picked again. Other operations on it wait here
 * and are told its outcome. The leader clears its busy rows when it loses leadership.
 */
import { assert } from '../../base/assert.ts'
import { NumberMap } from '../../base/collections/number-map.ts'
import type { PendingStatus } from '../../domain/pending-status.ts'
import type { Outbox } from '../../runtime/actor.ts'

/** Called once when a message or job has no write in flight any more: with how it ended, or undefined if it exists. */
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
   * Marks a row as having a log entry in flight. It must not have one already: applying the first entry would clear the
   * mark, and applying the second could then clear a mark that a later operation has set.
   */
  add (row: number): void {
    assert(!this.has(row), 'a row has one entry in flight at most')
    this.#rows.set(row, noWaiters)
  }

  /** Calls `free` once the row's write in flight is applied or given up. Also marks the row busy if it is not. */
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
