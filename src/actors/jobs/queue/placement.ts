/**
 * Keeps the leader's derived state consistent with the store. Each row that is added, changed or removed passes
 * through here, and so does each row that a new leader finds.
 */
import { RowState } from '../../../pending/rows.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { Cancellations } from '../flows/cancellations.ts'
import type { Claims } from './claims.ts'
import type { FlowCancels } from '../flows/flow-cancels.ts'
import type { InheritedReservations } from './inherited-reservations.ts'
import type { JobParts } from '../job-parts.ts'
import type { JobViews } from './job-views.ts'
import type { LimitRows } from '../limits/limit-rows.ts'
import type { Pauses } from './pauses.ts'
import type { Receipts } from './receipts.ts'
import type { Results } from '../flows/results.ts'
import type { Tube } from './tubes.ts'
import type { Waiters } from '../flows/waiters.ts'

/** The maximum number of rows that a new leader places in one event loop turn. A job of a flow takes about 1 µs. */
const rowsPerTurn = 16_384

type Parts = JobParts<'busy' | 'tables' | 'time' | 'deadlineOf' | 'reservations' | 'progress'>
export interface PlacementOptions extends Parts {
  readonly inherited: InheritedReservations
  readonly claims: Claims
  readonly views: JobViews
  readonly pauses: Pauses
  readonly results: Results
  readonly waiters: Waiters
  readonly cancellations: Cancellations
  readonly flowCancels: FlowCancels
  readonly receipts: Receipts
  readonly limitRows: LimitRows
}

export class Placement {
  readonly #options: PlacementOptions
  /** The rows below this number have been placed. */
  #placedEnd = 0
  #isComplete = false
  /** The outbox of the change that is being placed, for the other jobs that it affects. */
  #out!: Outbox

  constructor (options: PlacementOptions) {
    this.#options = options
  }

  /** Whether all rows are placed, so that the leader may serve requests. */
  get isComplete (): boolean {
    return this.#isComplete
  }
  /** Whether a new leader has placed some of its rows, but not all. */
  get isRunning (): boolean {
    return !this.#isComplete && this.#placedEnd > 0
  }

  /** Places the next rows of a new leader. Call it until {@link isComplete}. */
  step (out: Outbox): void {
    const rows = this.#options.tables.rows
    const end = Math.min(rows.end, this.#placedEnd + rowsPerTurn)
    for (let row = this.#placedEnd; row < end; row++) if (rows.state(row) !== 0) this.place(row, out)
    this.#placedEnd = end
    this.#isComplete = end === rows.end
  }

  stop (): void {
    this.#isComplete = false
    this.#placedEnd = 0
  }

  /** Called when a row was added or changed, before the requests that wait for it are resumed. */
  set (row: number, out: Outbox): void {
    // A new leader will reach this row later.
    if (!this.#isComplete && row >= this.#placedEnd) return
    const isNew = this.#options.tables.tubes.isNew(row)
    const tube = this.place(row, out)
    if (isNew && tube !== undefined) tube.totals.put++
  }

  /** Places a row according to its state. Returns its tube if the row is an unfinished job. */
  place (row: number, out: Outbox): Tube | undefined {
    const { reservations, progress, tables, claims, pauses, results, cancellations, time, deadlineOf } = this.#options
    const rows = tables.rows
    const state = rows.state(row)
    this.#out = out
    if (state !== RowState.reserved) {
      reservations.end(row)
      progress.delete(row)
    }
    switch (state) {
      case RowState.job: {
        const tube = this.#placeJob(row)
        cancellations.placed(row)
        claims.markReady(tube, out)
        return tube
      }
      case RowState.reserved:
        reservations.set(
          row,
          rows.id(row),
          rows.jobs!.token(row),
          deadlineOf(row) - this.#options.inherited.usedMs(row)
        )
        if (!this.#isComplete) this.#options.inherited.add(reservations.of(row)!)
        return this.#placeJob(row)
      case RowState.buried: {
        const tube = this.#placeJob(row)
        cancellations.placed(row)
        return tube
      }
      case RowState.done:
        this.#placeJob(row)
        results.place(row)
        return undefined
      case RowState.limits:
        this.#options.limitRows.place(row, !this.#isComplete, out)
        return undefined
      case RowState.receipt:
        this.#options.receipts.place(row)
        return undefined
      case RowState.pause:
        tables.tubes.put(row, time.dateMs)
        pauses.seen(rows.id(row))
        return undefined
      // The leader's schedules index these rows themselves.
      case RowState.schedule:
        return undefined
      // No job queue has these rows.
      case 0:
      case RowState.waiting:
      case RowState.prepared:
      case RowState.inDoubt:
      case RowState.open:
      case RowState.held:
      case RowState.signal:
        return undefined
      default:
        return state satisfies never
    }
  }

  #placeJob (row: number): Tube {
    const { tables, flowCancels, waiters, time } = this.#options
    tables.flows.update(row)
    tables.debounces.update(row)
    flowCancels.placed(row)
    waiters.placed(row)
    return tables.tubes.put(row, time.dateMs)
  }

  /** Places a job again whose row is unchanged, because a job that it depends on has changed. */
  refresh (row: number): void {
    const { tables, busy, results, time } = this.#options
    if (tables.rows.state(row) === RowState.done) return results.place(row)
    if (busy.has(row)) {
      // The counts must not show a job as blocked by children that they show as finished.
      if (tables.rows.state(row) === RowState.job && tables.tubes.isHeldBack(row)) tables.tubes.put(row, time.dateMs)
      this.setAside(row)
    } else {
      this.place(row, this.#out)
    }
  }

  /** Takes a job with a log entry in flight out of its tube's heap, so that it is not picked until that is applied. */
  setAside (row: number): void {
    const { tables, busy } = this.#options
    tables.tubes.pick(row)
    busy.wait(row, (outcome, out) => {
      if (outcome !== undefined) return
      // An earlier waiter may have written the next entry.
      if (busy.has(row)) this.setAside(row)
      else this.place(row, out)
    })
  }

  /** Called when a row was removed. */
  ended (row: number, id: number, out: Outbox): void {
    const { reservations, progress, claims, tables, flowCancels, results } = this.#options
    const tubes = tables.tubes
    this.#out = out
    reservations.end(row)
    progress.delete(row)
    results.end(row)
    tables.flows.end(row)
    tables.debounces.end(id)
    flowCancels.expiring.delete(row)
    const tube = tubes.end(row)
    if (tube === undefined) return this.#options.limitRows.ended(id, out)
    if (tube.pause === row) {
      tube.pause = -1
      tube.pauseMs = 0
      tubes.time(tube)
      claims.markReady(tube, out)
    }
    tubes.drop(tube)
  }

  /** Whether the store may give a row another number. It may if only a heap refers to the row by its number. */
  canMove (row: number): boolean {
    if (!this.#isComplete) return this.#placedEnd === 0
    const state = this.#options.tables.rows.state(row)
    if (state === RowState.limits || state === RowState.schedule || state === RowState.receipt) return true
    return this.#options.tables.tubes.isInOrder(row) && !this.#options.views.isReading
  }

  /** Called when the store has moved a row to another number. `from` is now free. */
  moved (from: number, to: number): void {
    if (!this.#isComplete) return
    const { tables, results, flowCancels, receipts } = this.#options
    tables.tubes.move(from, to)
    tables.flows.move(from, to)
    results.move(from, to)
    flowCancels.expiring.move(from, to)
    receipts.move(from, to)
  }

  /** Called when the store uses fewer row numbers than before. */
  shrunk (): void {
    if (!this.#isComplete) return
    const { tables, results, flowCancels, receipts } = this.#options
    tables.tubes.resize()
    results.shrink()
    flowCancels.expiring.shrink(tables.rows.end)
    receipts.shrink(tables.rows.end)
  }
}
