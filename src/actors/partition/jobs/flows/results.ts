/**
 * Keeps finished jobs and their results. One log entry sets the job's state to `done` and replaces its body with the
 * result, which thus stays on disk. The job keeps its reservation token and, unless cancelled, its idempotency key.
 *
 * A done job is removed when it expires, or earlier if results exceed their budget. Eviction takes the oldest results
 * first, not the ones that expire soonest. Otherwise a tube that keeps results for days would push out other tubes' new
 * results before anyone had read them. A job with an unfinished parent or child is never removed.
 *
 * An idempotency key is free by the date for deliveries, although the job's removal may wait longer after a clock jump.
 * Otherwise a new job with that key would be dropped as a duplicate.
 */
import { assert } from '../../../../base/assert.ts'
import { resized } from '../../../../base/collections/columns.ts'
import { PagedNumbers } from '../../../../base/collections/paged-numbers.ts'
import { bodyHeadBytes } from '../../../../storage/pending/body.ts'
import { SlotState } from '../../../../storage/pending/slots.ts'
import { DueSlots } from '../queue/due-slots.ts'
import { ExpiringSlots } from './expiring-slots.ts'
import type { JobDependencies } from '../job-dependencies.ts'
import { isResultDropped, outcomeOf, StoredOutcome } from '../job-slots.ts'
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

type Dependencies = JobDependencies<'busy' | 'jobLimits' | 'tables' | 'time' | 'entries' | 'isDiskLow' | 'expiryMs'>
export interface ResultsOptions extends Dependencies {
  /** Called once the removal of a finished job from the store is committed. */
  readonly removed: (id: number, tube: string, outcome: JobOutcome, hadResult: boolean) => void
}

export class Results {
  /** Counts the results that were never stored (`dropped`), and those removed early to free space (`evicted`). */
  readonly totals = { dropped: 0, evicted: 0 }
  readonly #options: ResultsOptions
  #expiring: ExpiringSlots
  /**
   * The finished jobs whose stored finish time is in the future, because some broker's clock is wrong. That time is
   * left unchanged but ignored: each job expires `keepMs` after this leader noticed, by the monotonic clock.
   */
  #misdated = new DueSlots()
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
    this.#expiring = new ExpiringSlots(() => options.tables.slots)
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
      : Math.ceil(this.#options.tables.slots.due(soonest) / sweepMs) * sweepMs - this.#expiryMs
  }

  /** Whether the job stays stored after it ends, because it has `keepMs` or an unfinished parent or child. */
  keeps (slot: number): boolean {
    const { tables } = this.#options
    return tables.slots.optional.number(slot, 'keepMs') > 0 || (tables.flows.has(slot) && tables.flows.isNeeded(slot))
  }

  /**
   * Writes the log entry that marks a job as done and stores its result. A worker must always be able to finish its
   * job, so if there is no space for the result, the result is dropped and the job still ends.
   */
  store (slot: number, ending: Ending, committed: () => void): void {
    const { entries, time, jobLimits, isDiskLow } = this.#options
    const slots = this.#options.tables.slots
    const { outcome, token, result: wanted = noResult, lastError } = ending
    const isDropped = ending.resultDropped === true ||
      (wanted.length > 0 && (isDiskLow() || this.#neededBytes + wanted.length > jobLimits.resultsBytesMax))
    const result = isDropped ? noResult : wanted
    const { length } = result
    const keepMs = slots.optional.number(slot, 'keepMs')
    const { idempotencyKey, priority, attempts, crashes, ttrMs, tube } = slots.jobs!.get(slot)
    // Drop the job's fairness key. Only a limited number of keys may exist, and a result could occupy one for days.
    const { due, optional } = time.after(keepMs, {
      keepMs,
      parent: slots.optional.number(slot, 'parent'),
      onChildFailure: slots.optional.number(slot, 'onChildFailure'),
      outcome: isDropped ? StoredOutcome.resultDropped : StoredOutcome[outcome],
      lastError
    })
    const columns = {
      due,
      state: SlotState.done,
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
    entries.overwrite(slot, columns, result, time.wallMs, () => {
      this.#neededBytes -= length
      if (isDropped) this.totals.dropped++
      committed()
    })
    if (length === 0) return
    this.#cacheNumbers.set(slot, ++this.#lastCacheNumber)
    this.#newest.add(this.#lastCacheNumber, result)
  }

  /** Returns the size of a done job's result. */
  sizeOf (slot: number): number {
    return this.#options.tables.slots.bodyBytes(slot) - bodyHeadBytes
  }

  /** Returns a done job's result, or undefined if it must be read from the log. */
  cached (slot: number): Uint8Array | undefined {
    return this.#newest.get(this.#cacheNumbers.get(slot))
  }

  /** Whether this is a finished job whose retention time has passed, so that a new job may take its key. */
  isOver (slot: number, dateMs = this.#options.time.dateMs): boolean {
    const { tables } = this.#options
    return tables.slots.state(slot) === SlotState.done && tables.slots.due(slot) <= dateMs &&
      !tables.flows.isNeeded(slot)
  }

  /** Like {@link isOver}, but false for a job from before a jump of the date that deletions still wait for. */
  isExpired (slot: number): boolean {
    if (!this.isOver(slot)) return false
    const { slots } = this.#options.tables
    const aheadMs = slots.due(slot) - this.#expiryMs
    return aheadMs <= 0 || aheadMs > slots.optional.number(slot, 'keepMs')
  }

  /** Lets a finished job expire, unless its parent or a child still needs it. Call again when that need changes. */
  place (slot: number): void {
    const status = this.#options.tables.flows.isNeeded(slot) ? Status.needed : Status.expiring
    if (this.#statuses[slot] === status) return
    if (slot >= this.#statuses.length) this.#resize()
    this.#takeOut(slot)
    const bytes = this.#sizes[slot] = this.sizeOf(slot)
    this.#statuses[slot] = status
    this.#bytes += bytes
    if (status === Status.needed) this.#neededBytes += bytes
    else this.#expiring.add(slot)
    this.#checkDate(slot, this.#options.time.dateMs)
  }

  /** Call it when a job's due time has changed without its state. */
  reorder (slot: number): void {
    if (this.#statuses[slot] !== Status.expiring) return
    this.#takeOut(slot)
    this.place(slot)
  }

  /** Stops tracking a job that was removed from the store, and drops its cached result. */
  end (slot: number): void {
    this.#takeOut(slot)
    const number = this.#cacheNumbers.get(slot)
    if (number === 0) return
    this.#newest.remove(number)
    this.#cacheNumbers.set(slot, 0)
  }

  /** Removes the jobs that have expired, and then the oldest while results exceed their budget. */
  processDue (): void {
    const { busy, time } = this.#options
    if (this.#expiring.count > 0) this.#watchClock()
    for (let left = removalsPerTurn; left > 0 && this.waitMs <= 0; left--) {
      const { soonest, oldest } = this.#expiring
      const isMisdated = this.#misdated.nextDue <= time.now
      const isEvicting = !isMisdated && this.#isOverBudget && !this.isExpired(soonest)
      const slot = isMisdated ? this.#misdated.first : isEvicting ? oldest : soonest
      if (busy.has(slot)) {
        this.#takeOut(slot)
        busy.wait(slot, outcome => {
          if (outcome === undefined) this.place(slot)
        })
        continue
      }
      if (isEvicting) this.totals.evicted++
      this.remove(slot)
    }
  }

  /** Writes the log entry that removes a finished job. No other change to the job may be in flight. */
  remove (slot: number): void {
    const { entries, removed } = this.#options
    const slots = this.#options.tables.slots
    const jobs = slots.jobs!
    const id = slots.id(slot)
    const tube = jobs.tube(slot)
    const outcome = outcomeOf(slots, slot)!
    const hadResult = this.sizeOf(slot) > 0 || isResultDropped(slots, slot)
    this.#takeOut(slot)
    // Log the reservation token too, so that the worker is still recognised if it retries its request to complete.
    entries.end(slot, outcome === 'completed' ? jobs.token(slot) : 0, () => removed(id, tube, outcome, hadResult))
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
    this.#misdated.shrink(this.#options.tables.slots.end)
    if (this.#statuses.length > 2 * this.#options.tables.slots.end) this.#resize()
  }

  stop (): void {
    this.#expiring = new ExpiringSlots(() => this.#options.tables.slots)
    this.#misdated = new DueSlots()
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
    for (let slot = 0; slot < this.#statuses.length; slot++) this.#checkDate(slot, dateMs)
  }

  #checkDate (slot: number, dateMs: number): void {
    if (this.#statuses[slot] !== Status.expiring) return
    const { tables, time } = this.#options
    const keepMs = tables.slots.optional.number(slot, 'keepMs')
    if (tables.slots.due(slot) - keepMs <= dateMs + skewMsMax || this.#misdated.has(slot)) return
    this.#misdated.set(slot, time.now + keepMs + sweepMs)
  }

  #takeOut (slot: number): void {
    const status = this.#statuses[slot] ?? Status.none
    if (status === Status.none) return
    this.#statuses[slot] = Status.none
    this.#bytes -= this.#sizes[slot]!
    if (status === Status.needed) this.#neededBytes -= this.#sizes[slot]!
    else this.#expiring.remove(slot)
    this.#misdated.delete(slot)
  }

  #resize (size = 2 ** Math.ceil(Math.log2(this.#options.tables.slots.end))): void {
    this.#statuses = resized(this.#statuses, size)
    this.#sizes = resized(this.#sizes, size)
    this.#expiring.resize(size)
  }

  checkInvariants (): void {
    const { busy, tables: { slots, flows } } = this.#options
    const isExpiring = (slot: number): boolean => this.#statuses[slot] === Status.expiring
    let [bytes, neededBytes, expiring] = [0, 0, 0]
    for (let slot = 0; slot < slots.end; slot++) {
      const isDone = slots.state(slot) === SlotState.done
      if ((this.#statuses[slot] ?? Status.none) === Status.none) {
        assert(busy.has(slot) || (!isDone && this.#cacheNumbers.get(slot) === 0), 'every done job is tracked')
        continue
      }
      assert(isDone && isExpiring(slot) !== flows.isNeeded(slot), 'a done job expires unless its flow needs it')
      const size = this.sizeOf(slot)
      assert(this.#sizes[slot] === size && (this.cached(slot)?.length ?? size) === size, 'a result has its stored size')
      bytes += size
      if (isExpiring(slot)) expiring++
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
