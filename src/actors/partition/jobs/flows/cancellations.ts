/**
 * When a job in a flow (a tree of parent and child jobs) is deleted, this cancels the related jobs, with one log entry
 * each. A cancelled job stays stored until its parent and children have finished, so a new leader can continue the
 * work. It also cancels debounced jobs that a newer job has replaced.
 */
import { assert } from '../../../../base/assert.ts'
import { RowState } from '../../../../storage/pending/rows.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import type { JobChanges } from '../queue/job-changes.ts'
import type { JobParts } from '../job-parts.ts'

const cancelsPerTurn = 4096

export interface CancellationsOptions extends JobParts<'busy' | 'tables' | 'time' | 'entries'> {
  readonly changes: JobChanges
}

export class Cancellations {
  readonly #options: CancellationsOptions
  /** The ids of jobs to cancel because their parent or a child was cancelled. A job is re-added when it changes. */
  readonly #doomed = new Set<number>()

  constructor (options: CancellationsOptions) {
    this.#options = options
  }

  /** Whether {@link processDue} has work to do. */
  get isDue (): boolean {
    return this.#doomed.size > 0 || this.#options.tables.debounces.toCancel.size > 0
  }

  /** Queues a waiting job for cancellation if its parent or a child was cancelled. A reserved job keeps running. */
  placed (row: number): void {
    const flows = this.#options.tables.flows
    if (flows.has(row) && flows.isDoomed(row)) this.#doomed.add(this.#options.tables.rows.id(row))
  }

  processDue (out: Outbox): void {
    if (!this.isDue) return
    // Cancel all debounced jobs that a newer job has replaced right away, so that the newer job cannot finish first.
    // This needs no limit, because the puts in flight bound their number.
    this.#cancel(this.#options.tables.debounces.toCancel, Infinity, out)
    this.#cancel(this.#doomed, cancelsPerTurn, out)
  }

  #cancel (ids: Set<number>, limit: number, out: Outbox): void {
    const { busy, changes, entries, time } = this.#options
    const rows = this.#options.tables.rows
    let left = limit
    for (const id of ids) {
      if (left-- === 0) return
      ids.delete(id)
      const row = rows.find(id)
      if (rows.state(row) !== RowState.job && rows.state(row) !== RowState.buried) continue
      if (busy.has(row)) busy.wait(row, () => ids.add(id))
      else changes.cancel(row)
      if (entries.isOverdue) entries.flush(time.dateMs, out)
    }
  }

  stop (): void {
    this.#doomed.clear()
  }

  checkInvariants (): void {
    const { busy, tables: { rows, flows } } = this.#options
    for (let row = 0; row < rows.end; row++) {
      const isWaiting = rows.state(row) === RowState.job || rows.state(row) === RowState.buried
      if (!isWaiting || !flows.isDoomed(row)) continue
      assert(this.#doomed.has(rows.id(row)) || busy.has(row), 'a doomed job will be cancelled')
    }
  }
}
