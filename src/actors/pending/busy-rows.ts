/**
 * Rows with an entry under way: picked for delivery, or to be cancelled or changed. Nobody else picks them; who wants one waits here, and is
 * told what became of it. Only the leader has such rows, and forgets them with the lead.
 */
import { assert } from '../../base/assert.ts'
import { NumberMap } from '../../base/collections/number-map.ts'
import type { PendingStatus } from '../../base/domain/pending-status.ts'
import type { Outbox } from '../../runtime/actor.ts'

/** Called once. `outcome`: how the row ended; undefined: it is still there, and free. */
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

  /** The first entry that is folded frees the row, so a second one would free it while it is picked again. */
  add (row: number): void {
    assert(!this.has(row), 'a row has one entry in flight at most')
    this.#rows.set(row, noWaiters)
  }

  /** The row is busy from now on, if it was not. */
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
