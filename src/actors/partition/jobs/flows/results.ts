/**
 * Keeps finished jobs and their results. One log entry sets the job's state to `done` and replaces its body with the
 * result, which thus stays on disk. The job keeps its reservation token and, unless cancelled, its idempotency key.
 *
 * A done job is removed when it expires, or earlier if results exceed their budget. Eviction takes the oldest results
 * first, not the ones that expire soonest. Otherwise a tube that keeps results for days would push out other tubes' new
 * results before anyone had read them. A job with an unfinished parent or child is never removed.
 */
import { assert } from '../../../../base/assert.ts'
import { resized } from '../../../../base/collections/columns.ts'
import { PagedNumbers } from '../../../../base/collections/paged-numbers.ts'
import { bodyHeadBytes } from '../../../../storage/pending/body.ts'
import { RowState } from '../../../../storage/pending/rows.ts'
import { DueRows } from '../queue/due-rows.ts'
import { ExpiringRows } from './expiring-rows.ts'
import type { JobParts } from '../job-parts.ts'
import { isResultDropped, outcomeOf, StoredOutcome } from '../job-rows.ts'
import type { FinishJob, JobOutcome } from '../messages.ts'
import { NewestBodies } from '../queue/newest-bodies.ts'

const removalsPerTurn = 8192
/** Expired jobs are removed in batches at this interval, to save commits. Meanwhile clients do not see them. */
const sweepMs = 250
/** The tolerated clock skew. If a job's end time is further in the future, its stored expiry is not trusted. */
const skewMsMax = 60_000
const newestBytesMax = 8 << 20
const pieceBytes = 256 * 1024
const noResult = new Uint8Array(0)

const Status = { none: 0, needed: 1, expiring: 2 } as const

/** How a job ends. */
export interface Ending extends Pick<FinishJob, 'token' | 'result' | 'resultDropped'> {
  readonly outcome: JobOutcome
  readonly lastError?: string | undefined
}

type Parts = JobParts<'busy' | 'jobLimits' | 'tables' | 'time' | 'entries' | 'isDiskLow' | 'expiryMs'>
export interface ResultsOptions extends Parts {
  /** Called once the removal of a finished job from the store is committed. */
  readonly removed: (id: number, tube: string, outcome: JobOutcome, hadResult: boolean) => void
}

export class Results {
  /** Counts the results that were never stored (`dropped`), and those removed early to free space (`evicted`). */
  readonly totals = { dropped: 0, evicted: 0 }
  readonly #options: ResultsOptions
  #expiring: ExpiringRows
  /**
   * The finished jobs whose stored finish time is in the future, because some broker's clock is wrong. That time is
   * left unchanged but ignored: each job expires `keepMs` after this leader noticed, by the monotonic clock.
   */
  #misdated = new DueRows()
  /** The highest value of wall clock minus monotonic clock. A large drop means that the wall clock was set back. */
  #clockOffsetMs = -Infinity
  /**
   * For each finished job: whether it may expire, and the size of its result. The size is copied here because the store
   * has already dropped a job's data by the time it reports the removal.
   */
  #statuses = new Uint8Array(0)
  #sizes = new Uint32Array(0)
  #bytes = 0
  /** The size of the results that cannot be evicted, because a flow needs them or they are not committed yet. */
  #neededBytes = 0
  /**
   * Caches the newest results, because a waiting client or a parent job usually reads them right away. The cache needs
   * ascending keys, and jobs do not finish in id order, so each result gets a number from a counter.
   */
  readonly #newest = new NewestBodies(newestBytesMax, pieceBytes)
  #cacheNumbers = new PagedNumbers()
  #lastCacheNumber = 0

  constructor (options: ResultsOptions) {
    this.#options = options
    this.#expiring = new ExpiringRows(() => options.tables.rows)
  }

  /** The total size in bytes of all stored job results. */
  get bytes (): number {
    return this.#bytes
  }
  /** The number of finished jobs kept only until they expire. Their limit is separate from that of pending jobs. */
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
    return this.#isOverBudget
      ? 0
      : Math.ceil(this.#options.tables.rows.due(soonest) / sweepMs) * sweepMs - this.#expiryMs
  }

  /** Whether the job stays stored after it ends, because it has `keepMs` or an unfinished parent or child. */
  keeps (row: number): boolean {
    const { tables } = this.#options
    return tables.rows.optional.number(row, 'keepMs') > 0 || (tables.flows.has(row) && tables.flows.isNeeded(row))
  }

  /**
   * Writes the log entry that marks a job as done and stores its result. A worker must always be able to finish its
   * job, so if there is no space for the result, the result is dropped and the job still ends.
   */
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
    // Drop the job's fairness key. Only a limited number of keys may exist, and a result could occupy one for days.
    const { due, optional } = time.after(keepMs, {
      keepMs,
      parent: rows.optional.number(row, 'parent'),
      onChildFailure: rows.optional.number(row, 'onChildFailure'),
      outcome: isDropped ? StoredOutcome.resultDropped : StoredOutcome[outcome],
      lastError
    })
    const columns = {
      due,
      state: RowState.done,
      priority,
      attempts,
      crashes,
      token,
      // A cancelled job never did its work, so a new job with its idempotency key must not count as a duplicate.
      idempotencyKey: outcome === 'cancelled' ? '' : idempotencyKey,
      ttrMs,
      tube,
      optional
    }
    this.#neededBytes += length
    entries.overwrite(row, columns, result, time.wallMs, () => {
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

  /** Whether this is a finished job whose retention time has passed, so that a new job may take its key. */
  isOver (row: number, dateMs = this.#options.time.dateMs): boolean {
    const { tables } = this.#options
    return tables.rows.state(row) === RowState.done && tables.rows.due(row) <= dateMs && !tables.flows.isNeeded(row)
  }

  /** Like {@link isOver}, but false for a job from before a jump of the date that deletions still wait for. */
  isExpired (row: number): boolean {
    if (!this.isOver(row)) return false
    const { rows } = this.#options.tables
    const aheadMs = rows.due(row) - this.#expiryMs
    return aheadMs <= 0 || aheadMs > rows.optional.number(row, 'keepMs')
  }

  /** Lets a finished job expire, unless its parent or a child still needs it. Call again when that need changes. */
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
    this.#checkDate(row, this.#options.time.dateMs)
  }

  /** Call it when a job's due time has changed without its state. */
  reorder (row: number): void {
    if (this.#statuses[row] !== Status.expiring) return
    this.#takeOut(row)
    this.place(row)
  }

  /** Stops tracking a job that was removed from the store, and drops its cached result. */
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

  /** Writes the log entry that removes a finished job. No other change to the job may be in flight. */
  remove (row: number): void {
    const { entries, removed } = this.#options
    const rows = this.#options.tables.rows
    const jobs = rows.jobs!
    const id = rows.id(row)
    const tube = jobs.tube(row)
    const outcome = outcomeOf(rows, row)!
    const hadResult = this.sizeOf(row) > 0 || isResultDropped(rows, row)
    this.#takeOut(row)
    // Log the reservation token too, so that the worker is still recognised if it retries its request to complete.
    entries.end(row, outcome === 'completed' ? jobs.token(row) : 0, () => removed(id, tube, outcome, hadResult))
  }

  /** Called when the store moves a job to another index. The job's expiry and cache data move with it. */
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

  /** Shrinks the per-job arrays after the number of stored jobs has dropped, to release memory. */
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

  get #expiryMs (): number {
    return this.#options.expiryMs(this.#options.time.now)
  }

  get #isOverBudget (): boolean {
    const { resultsMax, resultsBytesMax } = this.#options.jobLimits
    return this.#expiring.count > resultsMax || this.#bytes > resultsBytesMax
  }

  /** If the wall clock was set back, finds the finished jobs whose end time now lies in the future. */
  #watchClock (): void {
    const { dateMs } = this.#options.time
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
    this.#statuses = resized(this.#statuses, size)
    this.#sizes = resized(this.#sizes, size)
    this.#expiring.resize(size)
  }

  checkInvariants (): void {
    const { busy, tables: { rows, flows } } = this.#options
    const isExpiring = (row: number): boolean => this.#statuses[row] === Status.expiring
    let [bytes, neededBytes, expiring] = [0, 0, 0]
    for (let row = 0; row < rows.end; row++) {
      const isDone = rows.state(row) === RowState.done
      if ((this.#statuses[row] ?? Status.none) === Status.none) {
        assert(busy.has(row) || (!isDone && this.#cacheNumbers.get(row) === 0), 'every done job is tracked')
        continue
      }
      assert(isDone && isExpiring(row) !== flows.isNeeded(row), 'a done job expires unless its flow needs it')
      const size = this.sizeOf(row)
      assert(this.#sizes[row] === size && (this.cached(row)?.length ?? size) === size, 'a result has its stored size')
      bytes += size
      if (isExpiring(row)) expiring++
      else neededBytes += size
    }
    assert(this.#bytes === bytes && this.#expiring.count === expiring, 'the totals cover all done jobs')
    const uncommitted = this.#neededBytes - neededBytes
    assert(busy.count === 0 ? uncommitted === 0 : uncommitted >= 0, 'the needed bytes are in flows or in flight')
    this.#expiring.checkInvariants(isExpiring)
    this.#misdated.checkInvariants(isExpiring)
    this.#newest.checkInvariants()
  }
}
