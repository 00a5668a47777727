/**
 * Keeps what the leader derives from rows in step with the store. Each row that is added, changed or removed passes
 * through here, and so does each row that a new leader finds.
 */
import { RowState } from '../../pending/rows.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { Claim, Claims } from './claims.ts'
import type { JobParts } from './job-parts.ts'
import type { JobViews } from './job-views.ts'
import type { LimitRows } from './limit-rows.ts'
import type { Pauses } from './pauses.ts'
import type { Tube, Tubes } from './tubes.ts'

/** The maximum number of rows that a new leader places in one event loop turn. */
const rowsPerTurn = 65_536

export interface PlacementOptions extends JobParts {
  readonly tubes: () => Tubes<Claim>
  readonly claims: Claims
  readonly views: JobViews
  readonly pauses: Pauses
  readonly limitRows: LimitRows
}

export class Placement {
  readonly #options: PlacementOptions
  /** The rows below this number have been placed. */
  #placedEnd = 0
  #isComplete = false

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
    const rows = this.#options.rows()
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
    const isNew = this.#options.tubes().isNew(row)
    const tube = this.place(row, out)
    if (isNew && tube !== undefined) tube.totals.put++
  }

  /** Places a row according to its state. Returns its tube if the row is an unfinished job. */
  place (row: number, out: Outbox): Tube<Claim> | undefined {
    const { reservations, tubes, claims, pauses, dateMs, deadlineOf } = this.#options
    const rows = this.#options.rows()
    const state = rows.state(row)
    if (state !== RowState.reserved) reservations.end(row)
    switch (state) {
      case RowState.job: {
        const tube = tubes().put(row, dateMs())!
        claims.markReady(tube, out)
        return tube
      }
      case RowState.reserved:
        reservations.set(row, rows.id(row), rows.jobs!.token(row), deadlineOf(row))
        return tubes().put(row, dateMs())
      case RowState.buried:
        return tubes().put(row, dateMs())
      case RowState.limits:
        this.#options.limitRows.place(row, !this.#isComplete, out)
        return undefined
      case RowState.pause:
        tubes().put(row, dateMs())
        pauses.seen(rows.id(row))
        return undefined
      default:
        return undefined
    }
  }

  /** Takes a job with a log entry in flight out of its tube's heap, so that it is not picked until that is applied. */
  setAside (row: number): void {
    this.#options.tubes().pick(row)
    this.#options.busy.wait(row, (outcome, out) => {
      if (outcome === undefined) this.place(row, out)
    })
  }

  /** Called when a row was removed. */
  ended (row: number, id: number, out: Outbox): void {
    const { bodies, histories, reservations, claims } = this.#options
    const tubes = this.#options.tubes()
    bodies.forget(id)
    histories.delete(id)
    reservations.end(row)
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
    if (this.#options.rows().state(row) === RowState.limits) return true
    return this.#options.tubes().isInOrder(row) && !this.#options.views.isReading
  }

  /** Called when the store has moved a row to another number. `from` is now free. */
  moved (from: number, to: number): void {
    if (this.#isComplete) this.#options.tubes().move(from, to)
  }

  /** Called when the store uses fewer row numbers than before. */
  shrunk (): void {
    if (this.#isComplete) this.#options.tubes().resize()
  }
}
