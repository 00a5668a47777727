/**
 * Keeps jobs that have ended. One entry overwrites the job's row with the state `done` and the result as its body, so
 * the result stays on disk and the row keeps the token that ended it, and its idempotency key unless cancelled.
 *
 * A done job is removed at its due time. While results exceed their budget, the oldest are evicted. If those that
 * expire first went, a tube that keeps results for days would displace each new result of the others before anyone
 * had read it. A job that its flow still needs is never removed.
 */
import { copied } from '../../../base/collections/index-heap.ts'
import { PagedNumbers } from '../../../base/collections/paged-numbers.ts'
import { bodyHeadBytes } from '../../../pending/body.ts'
import { RowState } from '../../../pending/rows.ts'
import { DueRows } from '../queue/due-rows.ts'
import { ExpiringRows } from './expiring-rows.ts'
import type { JobParts } from '../job-parts.ts'
import { isResultDropped, outcomeOf, StoredOutcome } from '../job-rows.ts'
import type { FinishJob, JobOutcome } from '../messages.ts'
import { NewestBodies } from '../queue/newest-bodies.ts'

const removalsPerTurn = 8192
/** Expired jobs are removed together at multiples of this time, to save commits. Until then they are hidden. */
const sweepMs = 250
/** A job that seems to have ended further in the future than this was dated by another clock. */
const skewMsMax = 60_000
const newestBytesMax = 8 << 20
const pieceBytes = 256 * 1024
const noResult = new Uint8Array(0)

const Status = { none: 0, needed: 1, expiring: 2 } as const

/** How a job ends. */
export interface Ending extends Pick<FinishJob, 'token' | 'result' | 'resultDropped'> {
  readonly outcome: JobOutcome
  /** The last error to store with the job. */
  readonly lastError?: string | undefined
}

type Parts = JobParts<'busy' | 'jobLimits' | 'tables' | 'time' | 'entries' | 'isDiskLow' | 'guardedDateMs'>
export interface ResultsOptions extends Parts {
  /** Called when a done job's row is gone. */
  readonly removed: (id: number, tube: string, outcome: JobOutcome, hadResult: boolean) => void
}

export class Results {
  /** The numbers of results that were not stored, and of those that were removed before their time. */
  readonly totals = { dropped: 0, evicted: 0 }
  readonly #options: ResultsOptions
  #expiring: ExpiringRows
  /**
   * The jobs that seem to have ended in the future, by their monotonic expiry. Either clock may be the wrong one, so
   * they keep their dates, and get their whole time from when this leader noticed.
   */
  #misdated = new DueRows()
  /** The most that the date has been ahead of the monotonic clock since all jobs were checked. */
  #clockOffsetMs = -Infinity
  /** By row. The size is kept here because the store reports a row's end after removing it. */
  #statuses = new Uint8Array(0)
  #sizes = new Uint32Array(0)
  #bytes = 0
  /** The size of the results that cannot be evicted, because a flow needs them or they are not committed yet. */
  #neededBytes = 0
  /** Most results are read at once, by a waiter or a parent. The cache needs rising numbers, which ids are not. */
  readonly #newest = new NewestBodies(newestBytesMax, pieceBytes)
  #cacheNumbers = new PagedNumbers()
  #lastCacheNumber = 0

  constructor (options: ResultsOptions) {
    this.#options = options
    this.#expiring = new ExpiringRows(() => options.tables.rows)
  }

  /** The size of all results. */
  get bytes (): number {
    return this.#bytes
  }
  /** The number of done jobs that no flow needs. They have their own budget, and do not count as pending. */
  get expiringCount (): number {
    return this.#expiring.count
  }
  /** The time until {@link processDue} has work to do. */
  get waitMs (): number {
    return Math.min(this.#datedWaitMs, this.#misdated.nextDue - this.#options.time.now)
  }
  get #datedWaitMs (): number {
    const { soonest } = this.#expiring
    if (soonest === -1) return Infinity
    return this.#isOverBudget ? 0 : Math.ceil(this.#options.tables.rows.due(soonest) / sweepMs) * sweepMs - this.#dateMs
  }

  /** Whether the job keeps its row when it ends. */
  keeps (row: number): boolean {
    const { tables } = this.#options
    return tables.rows.optional.number(row, 'keepMs') > 0 || (tables.flows.has(row) && tables.flows.isNeeded(row))
  }

  /** Writes the entry that makes a job done. Ending a reservation must always work, so the result may be dropped. */
  store (row: number, ending: Ending, committed: () => void): void {
    const { entries, time, jobLimits, isDiskLow } = this.#options
    const rows = this.#options.tables.rows
    const { outcome, token, result: wanted = noResult, lastError } = ending
    const isDropped = ending.resultDropped === true ||
      (wanted.length > 0 && (isDiskLow() || this.#neededBytes + wanted.length > jobLimits.resultsBytesMax))
    const result = isDropped ? noResult : wanted
    const { length } = result
    const keepMs = rows.optional.number(row, 'keepMs')
    const { idempotencyKey, priority, attempts, crashes, ttrMs, tube } = rows.jobs!.get(row)
    // The fairness key is left out: the number of keys is limited, and a result may be kept for days.
    const optional = {
      keepMs,
      parent: rows.optional.number(row, 'parent'),
      onChildFailure: rows.optional.number(row, 'onChildFailure'),
      outcome: isDropped ? StoredOutcome.resultDropped : StoredOutcome[outcome],
      lastError
    }
    const columns = {
      due: this.#dateMs + keepMs,
      state: RowState.done,
      priority,
      attempts,
      crashes,
      token,
      // A cancelled job has not done its work, so it must not swallow a new put.
      idempotencyKey: outcome === 'cancelled' ? '' : idempotencyKey,
      ttrMs,
      tube,
      optional
    }
    this.#neededBytes += length
    entries.overwrite(row, columns, result, time.dateMs, () => {
      this.#neededBytes -= length
      if (isDropped) this.totals.dropped++
      committed()
    })
    if (length === 0) return
    this.#cacheNumbers.set(row, ++this.#lastCacheNumber)
    this.#newest.add(this.#lastCacheNumber, result)
  }

  /** Returns the size of a done job's result. */
  sizeOf (row: number): number {
    return this.#options.tables.rows.bodyBytes(row) - bodyHeadBytes
  }

  /** Returns a done job's result, or undefined if it must be read from the log. */
  cached (row: number): Uint8Array | undefined {
    return this.#newest.get(this.#cacheNumbers.get(row))
  }

  /** Whether the row is a done job whose time is over, and which only waits for its removal. */
  isExpired (row: number): boolean {
    const { tables } = this.#options
    return tables.rows.state(row) === RowState.done && tables.rows.due(row) <= this.#dateMs &&
      !tables.flows.isNeeded(row)
  }

  /** Places a done job. Call it again when its flow may no longer need it. */
  place (row: number): void {
    const status = this.#options.tables.flows.isNeeded(row) ? Status.needed : Status.expiring
    if (this.#statuses[row] === status) return
    if (row >= this.#statuses.length) this.#resize()
    this.#takeOut(row)
    const bytes = this.#sizes[row] = this.sizeOf(row)
    this.#statuses[row] = status
    this.#bytes += bytes
    if (status === Status.needed) this.#neededBytes += bytes
    else this.#expiring.add(row)
    this.#checkDate(row, this.#dateMs)
  }

  /** Called when a row was removed. */
  end (row: number): void {
    this.#takeOut(row)
    const number = this.#cacheNumbers.get(row)
    if (number === 0) return
    this.#newest.remove(number)
    this.#cacheNumbers.set(row, 0)
  }

  /** Removes the jobs that have expired, and then the oldest while results exceed their budget. */
  processDue (): void {
    const { busy, time } = this.#options
    if (this.#expiring.count > 0) this.#watchClock()
    for (let left = removalsPerTurn; left > 0 && this.waitMs <= 0; left--) {
      const { soonest, oldest } = this.#expiring
      const isMisdated = this.#misdated.nextDue <= time.now
      const isEvicting = !isMisdated && this.#isOverBudget && !this.isExpired(soonest)
      const row = isMisdated ? this.#misdated.first : isEvicting ? oldest : soonest
      if (busy.has(row)) {
        this.#takeOut(row)
        busy.wait(row, outcome => {
          if (outcome === undefined) this.place(row)
        })
        continue
      }
      if (isEvicting) this.totals.evicted++
      this.remove(row)
    }
  }

  /** Writes the entry that removes a done job, which must have none in flight. */
  remove (row: number): void {
    const { entries, removed } = this.#options
    const rows = this.#options.tables.rows
    const jobs = rows.jobs!
    const id = rows.id(row)
    const tube = jobs.tube(row)
    const outcome = outcomeOf(rows, row)!
    const hadResult = this.sizeOf(row) > 0 || isResultDropped(rows, row)
    this.#takeOut(row)
    // With the token, the worker's retry is recognised even after the row has gone.
    entries.end(row, outcome === 'completed' ? jobs.token(row) : 0, () => removed(id, tube, outcome, hadResult))
  }

  /** Called when the store has moved a row to another number. */
  move (from: number, to: number): void {
    const status = this.#statuses[from] ?? Status.none
    if (status === Status.none) return
    if (status === Status.expiring) this.#expiring.replace(from, to)
    this.#misdated.move(from, to)
    this.#statuses[to] = status
    this.#sizes[to] = this.#sizes[from]!
    this.#cacheNumbers.set(to, this.#cacheNumbers.get(from))
    this.#statuses[from] = Status.none
    this.#cacheNumbers.set(from, 0)
  }

  /** Releases memory after a burst. */
  shrink (): void {
    this.#misdated.shrink(this.#options.tables.rows.end)
    if (this.#statuses.length > 2 * this.#options.tables.rows.end) this.#resize()
  }

  stop (): void {
    this.#expiring = new ExpiringRows(() => this.#options.tables.rows)
    this.#misdated = new DueRows()
    this.#resize(0)
    this.#bytes = this.#neededBytes = 0
    this.#newest.clear()
    this.#cacheNumbers = new PagedNumbers()
  }

  get #dateMs (): number {
    return this.#options.guardedDateMs(this.#options.time.now)
  }

  get #isOverBudget (): boolean {
    const { resultsMax, resultsBytesMax } = this.#options.jobLimits
    return this.#expiring.count > resultsMax || this.#bytes > resultsBytesMax
  }

  /** Checks the dates of all jobs if the clock was set back. */
  #watchClock (): void {
    const dateMs = this.#dateMs
    const offsetMs = dateMs - this.#options.time.now
    const isSetBack = offsetMs < this.#clockOffsetMs - skewMsMax
    if (isSetBack || offsetMs > this.#clockOffsetMs) this.#clockOffsetMs = offsetMs
    if (!isSetBack) return
    for (let row = 0; row < this.#statuses.length; row++) this.#checkDate(row, dateMs)
  }

  #checkDate (row: number, dateMs: number): void {
    if (this.#statuses[row] !== Status.expiring) return
    const { tables, time } = this.#options
    const keepMs = tables.rows.optional.number(row, 'keepMs')
    if (tables.rows.due(row) - keepMs <= dateMs + skewMsMax || this.#misdated.has(row)) return
    this.#misdated.set(row, time.now + keepMs + sweepMs)
  }

  #takeOut (row: number): void {
    const status = this.#statuses[row] ?? Status.none
    if (status === Status.none) return
    this.#statuses[row] = Status.none
    this.#bytes -= this.#sizes[row]!
    if (status === Status.needed) this.#neededBytes -= this.#sizes[row]!
    else this.#expiring.remove(row)
    this.#misdated.delete(row)
  }

  #resize (size = 2 ** Math.ceil(Math.log2(this.#options.tables.rows.end))): void {
    this.#statuses = copied(this.#statuses, new Uint8Array(size))
    this.#sizes = copied(this.#sizes, new Uint32Array(size))
    this.#expiring.resize(size)
  }
}
