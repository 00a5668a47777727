/**
 * Writes the entries that change a job's state, and adjusts its counts. Statistics are updated at the commit.
 *
 * | the job is                          | attempts | crashes |
 * |---|---|---|
 * | released or buried by its worker    | kept     | kept    |
 * | postponed                           | - 1      | kept    |
 * | taken back: TTR over, worker lost   | kept     | + 1     |
 * | kicked while buried                 | 0        | 0       |
 *
 * If no handler has got the job, the end of its reservation also refunds the rates of its tube and its key.
 *
 * Postponing jobs and counting crashes need the feature level {@link jobCrashesLevel}. A job's last error is kept only
 * in the leader's memory below {@link schedulesLevel}, or if the space for storing errors is used up.
 */
import {
  debouncedBurialsLevel,
  jobControlLevel,
  jobCrashesLevel,
  postponementsLevel,
  schedulesLevel
} from '../../../../protocol/domain/versions.ts'
import { crashesMax, type JobColumns } from '../../../../storage/pending/entries.ts'
import type { TextColumn } from '../../../../storage/pending/optional-columns.ts'
import { RowState } from '../../../../storage/pending/rows.ts'
import type { JobParts } from '../job-parts.ts'
import type { FinishJob } from '../messages.ts'
import { atOnce } from '../job-rows.ts'
import type { Reservation } from './reservations.ts'
import type { Ending, Results } from '../flows/results.ts'
import type { Tube } from './tubes.ts'
import type { Waiters } from '../flows/waiters.ts'
import { type Due, fixedDeadline } from '../../../../storage/pending/deadlines.ts'

/** The texts stored as a job's last error when the broker, rather than the worker, ends its reservation. */
export const takenBackErrors = {
  expired: 'the time to run (TTR) expired',
  lost: 'the connection to the worker was lost'
} as const
/** Marks a job whose worker was disconnected because a broker stopped. That does not count as a crash of the job. */
const interruptedToken = -1
const cancelled: Ending = { outcome: 'cancelled', token: 0 }

type Change = { -readonly [Name in keyof JobColumns]?: (JobColumns & Due)[Name] }

type Parts = JobParts<
  'jobLimits' | 'tables' | 'time' | 'featureLevel' | 'entries' | 'bodies' | 'histories' | 'reservations'
>
export interface JobChangesOptions extends Parts {
  readonly results: Results
  readonly waiters: Waiters
  readonly refund: (tube: Tube, chargedAt: number) => void
}

/** Call these methods only for a job with no change in flight. Each locks the job until the new change commits. */
export class JobChanges {
  readonly #options: JobChangesOptions

  constructor (options: JobChangesOptions) {
    this.#options = options
  }

  /** Deletes a job. It counts as completed if its worker sent the request, and as cancelled otherwise. */
  delete (row: number, { token, isLate, mayBeLate, result, resultDropped }: FinishJob, committed: () => void): void {
    // A delete from a worker whose reservation was lost still counts as a completion, since the job has run. The
    // exception is a job that is still waiting for other jobs.
    const hasRun = token !== 0 ||
      ((isLate === true || (mayBeLate === true && this.#wasLost(row))) && !this.#options.tables.tubes.isHeld(row))
    this.#end(row, hasRun ? { outcome: 'completed', token, result, resultDropped } : cancelled, committed)
  }

  /** Cancels a job, and ends its reservation if it has one. */
  cancel (row: number): void {
    this.#end(row, cancelled, () => {})
  }

  /** Releases, buries or kicks a job. */
  move (row: number, request: FinishJob, committed: () => void): void {
    const { id, token, to, delayMs, priority, postpone } = request
    const { tables, histories, time } = this.#options
    const change: Change = to === 'buried'
      ? this.#burial(row)
      : delayMs > 0
      ? { state: RowState.job, ...time.after(delayMs) }
      : { state: RowState.job, due: atOnce }
    if (priority !== -1) change.priority = priority
    const holdsKey = Number(request.holdKey === true && token !== 0 && to === 'ready' && delayMs > 0)
    if (holdsKey !== tables.rows.optional.number(row, 'holdsKey')) change.optional = { ...change.optional, holdsKey }
    const count = to === 'buried' ? 'buries' : tables.rows.state(row) === RowState.reserved ? 'releases' : 'kicks'
    const isPostponed = count === 'releases' && postpone === true
    if (isPostponed && request.postponements !== undefined && this.#options.featureLevel() >= postponementsLevel) {
      change.optional = { ...change.optional, postponements: request.postponements }
    }
    const uncounted = count === 'kicks' ? this.#reset(row, change) : isPostponed ? this.#postpone(row, change) : 0
    const refund = request.isUnstarted === true ? this.#refundOf(row) : undefined
    this.#change(row, change, token, count === 'kicks' ? {} : request, hasEnded => {
      refund?.()
      if (hasEnded) return committed()
      const history = histories.of(id)
      history[count]++
      history.earlierAttempts += uncounted
      history.delayMs = delayMs
      committed()
    })
  }

  /** Makes a buried or delayed job ready. */
  kick (row: number, committed: () => void): void {
    const { tables, entries, histories } = this.#options
    const change: Change = { state: RowState.job, due: atOnce }
    const uncounted = this.#reset(row, change)
    tables.tubes.pick(row)
    entries.change(row, change, () => {
      const history = histories.of(tables.rows.id(row))
      history.kicks++
      history.earlierAttempts += uncounted
      committed()
    })
  }

  /**
   * Ends a reservation because its time to run (TTR) has expired or its worker is gone. The job becomes ready again,
   * unless it has reached its tube's limit on attempts.
   */
  takeBack ({ row, id, abandoned }: Reservation): void {
    const { tables, histories } = this.#options
    const isPostponed = abandoned === 'postponed' || abandoned === 'interrupted'
    const isExhausted = !isPostponed && tables.tubes.isExhausted(row)
    const change: Change = isExhausted
      ? { ...this.#burial(row), token: 0 }
      : { state: RowState.job, due: atOnce, token: 0 }
    if (abandoned === 'interrupted' && this.#options.featureLevel() >= jobControlLevel) change.token = interruptedToken
    const uncounted = isPostponed ? this.#postpone(row, change) : 0
    if (!isPostponed && this.#countsCrashes) change.crashes = Math.min(tables.rows.jobs!.crashes(row) + 1, crashesMax)
    const { totals } = tables.tubes.pick(row)!
    const refund = abandoned === 'postponed' ? this.#refundOf(row) : undefined
    this.#change(row, change, 0, isPostponed ? {} : { error: takenBackErrors[abandoned ?? 'expired'] }, hasEnded => {
      refund?.()
      if (isExhausted) totals.exhausted++
      if (abandoned === undefined) totals.timeouts++
      if (hasEnded) return
      if (uncounted > 0) histories.of(id).earlierAttempts += uncounted
      if (abandoned === undefined) histories.of(id).timeouts++
      if (isExhausted) histories.of(id).buries++
    })
  }

  /** A buried job stores the time of its burial, from which `keepFailedMs` counts like a delay. */
  #burial (row: number): Change {
    const { tables, time } = this.#options
    const keepMs = tables.rows.optional.number(row, 'keepFailedMs')
    const { due, optional } = keepMs > 0 ? time.after(keepMs) : { due: time.wallMs, optional: undefined }
    return { state: RowState.buried, due: fixedDeadline(due - keepMs), optional }
  }

  /** Returns the function that refunds a reservation's rate at the commit, by which time the job may be gone. */
  #refundOf (row: number): (() => void) | undefined {
    const { tables, reservations, refund } = this.#options
    const { chargedAt, refundKey } = reservations.of(row) ?? {}
    const tube = tables.tubes.get(tables.rows.jobs!.tube(row))
    if (chargedAt === undefined) return refundKey
    return () => {
      refund(tube, chargedAt)
      refundKey?.()
    }
  }

  /**
   * Writes a job's state change and any new error message. With `onChildFailure: 'run'`, a child job fails for good
   * instead of being buried, because retrying it later could block a parent that is already running.
   * @param token the reservation token that the request carries, or 0
   */
  #change (
    row: number,
    change: Change,
    token: number,
    { error, stack = '' }: Pick<FinishJob, 'error' | 'stack'>,
    committed: (hasEnded: boolean) => void
  ): void {
    const { tables, entries, histories } = this.#options
    if (change.state === RowState.job && tables.debounces.hasSuccessor(row)) {
      return this.#end(row, cancelled, () => committed(true))
    }
    const isStored = error !== undefined && this.#storesErrors
    const before = tables.rows.optional.text(row, 'lastError')
    // If the new error cannot be stored, clear the previous one, so that it is not mistaken for the latest.
    const lastError = error === undefined ? before : isStored ? error : ''
    if (change.state === RowState.buried && tables.flows.failsForGood(row)) {
      return this.#end(row, { outcome: 'failed', token, lastError }, () => committed(true))
    }
    const setText = (name: TextColumn, text: string): void => {
      if (text !== tables.rows.optional.text(row, name)) (change.optional ??= {})[name] = text
    }
    setText('lastError', lastError)
    if (error !== undefined) setText('stack', isStored && this.#storesStacks ? stack : '')
    if (change.state === RowState.buried) setText('debounceId', '')
    if (change.optional?.debounceId === '' && this.#options.featureLevel() >= debouncedBurialsLevel) {
      change.optional.wasDebounced = 1
    }
    tables.tubes.pick(row)
    entries.change(row, change, () => {
      if (error !== undefined && !isStored) histories.of(tables.rows.id(row)).lastError = error
      committed(false)
    })
  }

  /** Ends a job, whatever its outcome. It stays in the `done` state if it must be kept, and is removed otherwise. */
  #end (row: number, ending: Ending, committed: () => void): void {
    const { tables, entries, bodies, histories, results, waiters } = this.#options
    const { outcome, token } = ending
    const id = tables.rows.id(row)
    const isKept = tables.rows.optional.has(row) && results.keeps(row)
    const { name, totals } = tables.tubes.pick(row)!
    const ended = (): void => {
      bodies.forget(id)
      histories.delete(id)
      if (outcome !== 'failed') totals.deleted++
      if (!isKept) waiters.removed(id, name, outcome)
      committed()
    }
    if (isKept) results.store(row, ending, ended)
    else entries.end(row, token, ended)
  }

  /** Whether the feature level and memory budget allow storing error texts. If not, only the text is left out. */
  get #storesErrors (): boolean {
    const { tables, featureLevel, jobLimits } = this.#options
    return featureLevel() >= schedulesLevel && tables.rows.optional.textMemory('lastError') < jobLimits.errorsBytesMax
  }

  get #storesStacks (): boolean {
    const { tables, featureLevel, jobLimits } = this.#options
    return featureLevel() >= jobControlLevel && tables.rows.optional.textMemory('stack') < jobLimits.stacksBytesMax
  }

  /** Whether the broker took the job back from its last worker. A job that the worker gave back keeps its token. */
  #wasLost (row: number): boolean {
    const jobs = this.#options.tables.rows.jobs!
    return jobs.token(row) === interruptedToken || (jobs.token(row) === 0 && jobs.crashes(row) > 0)
  }

  get #countsCrashes (): boolean {
    return this.#options.featureLevel() >= jobCrashesLevel
  }

  /** Takes the current attempt off the job's attempt count. Returns 1, or 0 if the feature level is too low. */
  #postpone (row: number, change: Change): number {
    if (!this.#countsCrashes) return 0
    change.attempts = this.#options.tables.rows.jobs!.attempts(row) - 1
    return 1
  }

  /** Resets a buried job's counts, so it is retried like a new one. Returns the old attempt count. */
  #reset (row: number, change: Change): number {
    const rows = this.#options.tables.rows
    if (rows.state(row) !== RowState.buried) return 0
    change.attempts = 0
    // Older brokers do not know the field `crashes`. A count above 0 proves that it is safe to write in this cluster.
    if (rows.jobs!.crashes(row) > 0) change.crashes = 0
    if (rows.optional.number(row, 'postponements') > 0) change.optional = { ...change.optional, postponements: 0 }
    return rows.jobs!.attempts(row)
  }
}
