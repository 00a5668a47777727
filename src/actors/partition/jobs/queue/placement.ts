/**
 * Keeps the leader's in-memory indexes (tubes, reservations, flows) consistent with the job store. A *row* is one
 * stored record, usually a job, and to *place* it is to index it by its state. A record is placed whenever it changes,
 * and a new leader places all records.
 */
import { RowState } from '../../../../storage/pending/rows.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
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

/** The most jobs and other records that a new leader indexes per event loop turn. A job in a flow takes about 1 µs. */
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
  /** How far a new leader has scanned the store. All records before this position are indexed. */
  #placedEnd = 0
  #isComplete = false
  /** Saved while a job's change is handled, so that {@link refresh} can send messages about the dependent jobs. */
  #out!: Outbox

  constructor (options: PlacementOptions) {
    this.#options = options
  }

  /** Whether the leader has indexed the whole store. Only then may it serve requests. */
  get isComplete (): boolean {
    return this.#isComplete
  }
  /** Whether a newly elected leader is partway through building its in-memory indexes of the stored jobs. */
  get isRunning (): boolean {
    return !this.#isComplete && this.#placedEnd > 0
  }

  /** Indexes the next batch of stored records after an election. Repeat until {@link isComplete} is true. */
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

  /** Indexes a new or changed record. This runs before any request that was waiting for the change resumes. */
  set (row: number, out: Outbox): void {
    // Skip a record that the new leader's initial scan has not reached. The scan will index it later.
    if (!this.#isComplete && row >= this.#placedEnd) return
    const isNew = this.#options.tables.tubes.isNew(row)
    const tube = this.place(row, out)
    if (isNew && tube !== undefined) tube.totals.put++
  }

  /** Indexes a stored record according to its state. If the record is an unfinished job, returns the job's tube. */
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
      // Schedules are indexed by the scheduler, so there is nothing to do here.
      case RowState.schedule:
        return undefined
      // A job queue never has rows in these states.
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

  /** Re-indexes a job that has not changed itself, because a job that it depends on has changed. */
  refresh (row: number): void {
    const { tables, busy, results, time } = this.#options
    if (tables.rows.state(row) === RowState.done) return results.place(row)
    if (busy.has(row)) {
      // The job has a write in flight. Update its tube's counts anyway, or the job would still show as blocked after
      // its children have finished.
      if (tables.rows.state(row) === RowState.job && tables.tubes.isHeldBack(row)) tables.tubes.put(row, time.dateMs)
      this.setAside(row)
    } else {
      this.place(row, this.#out)
    }
  }

  /** Called after {@link set} if a row's due time was corrected. */
  corrected (row: number): void {
    this.#options.results.reorder(row)
  }

  /** Keeps a job from being picked while a change to it is being committed, and re-indexes it afterwards. */
  setAside (row: number): void {
    const { tables, busy } = this.#options
    tables.tubes.pick(row)
    busy.wait(row, (outcome, out) => {
      if (outcome !== undefined) return
      // Another operation that waited for this job may have resumed first and begun a new write. If so, wait again.
      if (busy.has(row)) this.setAside(row)
      else this.place(row, out)
    })
  }

  /** Removes a row from the in-memory indexes after the store has deleted it. */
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

  /** Whether the store may move this record to free memory. That is safe if nothing but a heap holds its position. */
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

  /** Shrinks the in-memory indexes after the job store's table has become smaller. */
  shrunk (): void {
    if (!this.#isComplete) return
    const { tables, results, flowCancels, receipts } = this.#options
    tables.tubes.resize()
    results.shrink()
    flowCancels.expiring.shrink(tables.rows.end)
    receipts.shrink(tables.rows.end)
  }
}
