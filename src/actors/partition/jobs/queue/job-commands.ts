/**
 * Serves the requests that name a job by its id, or a reservation by its token. If an earlier change to the job is
 * still being committed, the request waits for that change and is then handled from the start.
 */
import { cancelledReleasesLevel, keyLimitsLevelProblem } from '../../../../protocol/domain/versions.ts'
import { Operation } from '../../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { jobBounds } from '../../../../protocol/domain/job-bounds.ts'
import { RowState } from '../../../../storage/pending/rows.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import type { Claims } from './claims.ts'
import { finishOperation } from '../job-access.ts'
import type { JobChanges } from './job-changes.ts'
import type { InheritedReservations } from './inherited-reservations.ts'
import type { JobParts } from '../job-parts.ts'
import { findJob, outcomeOf, wasDebounced } from '../job-rows.ts'
import type { AbandonJobs, ClaimJob, ExtendJob, FinishJob } from '../messages.ts'
import type { Receipts } from './receipts.ts'
import type { Statuses } from '../flows/statuses.ts'

type Parts = JobParts<
  'replica' |
  'busy' |
  'access' |
  'tables' |
  'time' |
  'deadlineOf' |
  'featureLevel' |
  'responses' |
  'entries' |
  'onDebouncedKick' |
  'reservations' |
  'progress'
>
export interface JobCommandsOptions extends Parts {
  readonly inherited: InheritedReservations
  readonly claims: Claims
  readonly changes: JobChanges
  readonly receipts: Receipts
  readonly statuses: Statuses
  /** Ends the reservations whose deadlines have passed. */
  readonly processDue: (out: Outbox) => void
}

const verbs = { deleted: 'delete', ready: 'kick', buried: 'bury' } as const
const wasCancelled = { isDone: true, isRepeated: false, isCancelled: true }

export class JobCommands {
  readonly handlers = {
    'claim-job': this.claim.bind(this),
    'extend-job': this.extend.bind(this),
    'abandon-jobs': this.abandon.bind(this)
  }
  readonly #options: JobCommandsOptions

  constructor (options: JobCommandsOptions) {
    this.#options = options
  }

  claim (request: ClaimJob, out: Outbox): void {
    const { replica, busy, claims, responses } = this.#options
    const rows = this.#options.tables.rows
    const row = this.#rowOf(request, 'jobReserve', Operation.Read)
    if (busy.has(row)) return busy.wait(row, () => this.claim(request, out))
    const isFree = row !== -1 && (rows.state(row) === RowState.job || rows.state(row) === RowState.buried)
    if (isFree && !replica.canAppend) return responses.fail(request, out)
    responses.open.delete(request)
    claims.takeOne(request, isFree && this.#mayTake(request, row) ? row : -1, out)
  }

  /** Checks the ACLs. Reserving a buried, delayed or paused job forces it to run, which needs the Alter permission. */
  #mayTake (request: ClaimJob, row: number): boolean {
    const { tables, access } = this.#options
    if (request.caller === undefined || !tables.tubes.canTake(row)) return true
    const tube = tables.rows.jobs!.tube(row)
    if (!tables.tubes.isKickable(row) && tables.tubes.find(tube)!.pause === -1) return true
    if (!access.allows(request, 'jobReserve', Operation.Alter, tube)) return false
    access.changed(request, 'jobReserve', tube, `reserve job ${request.id}, which is buried, delayed or paused`)
    return true
  }

  finish (request: FinishJob, out: Outbox): void {
    const { replica, busy, tables, entries, changes, receipts, responses, time } = this.#options
    const { id, token, to, result } = request
    if (this.#isTooLarge(request, 'result', result, jobBounds.resultBytesMax, out)) return
    const problem = request.holdKey === true && keyLimitsLevelProblem('holdKey', this.#options.featureLevel())
    if (problem) return responses.reject(request, ErrorCode.UNSUPPORTED_VERSION, out, problem)
    const { rows, outcomes } = tables.store
    const row = this.#rowOf(request, 'jobFinish', finishOperation(request))
    // This may be the retry of a delete whose response was lost.
    if (row === -1) {
      const isDone = to === 'deleted' && outcomes.of(id) !== undefined && outcomes.offsetOf(id) === token
      return this.#repeated(request, isDone, out)
    }
    // A debounced job replaces an older job with the same debounce id. Wait for any write to that older job, because it
    // would survive if this job ended first.
    const busyRow = busy.has(row) ? row : tables.debounces.predecessorOf(row)
    if (busyRow !== -1 && busy.has(busyRow)) {
      // Copy the result before waiting, because the request's buffer is valid only during this event loop turn.
      const own = { ...request, result: result && new Uint8Array(result) }
      return busy.wait(busyRow, () => this.finish(own, out))
    }
    const isOwn = rows.jobs!.token(row) === token
    const state = rows.state(row)
    if (state === RowState.done) {
      const endedBy = outcomeOf(rows, row) === 'failed' ? 'buried' : 'deleted'
      return this.#repeated(request, isOwn && to === endedBy, out)
    }
    const isHeld = state === RowState.reserved
    if (!isHeld && token !== 0) return this.#repeated(request, isOwn && to !== 'deleted', out)
    const isAllowed = isHeld
      ? isOwn
      : tables.tubes.isHeld(row)
      ? to === 'deleted' && request.isLate !== true
      : to !== 'ready' || tables.tubes.isKickable(row)
    if (!isAllowed || !this.#isIn(row, request.from)) return responses.done(request, false, out)
    if (!replica.canAppend) return responses.fail(request, out)
    if (to === 'ready' && wasDebounced(rows, row)) this.#options.onDebouncedKick(rows.jobs!.tube(row), 1)
    // A worker's completions and releases are its ordinary work, which the audit log leaves out.
    const auditedTube = token === 0 || to === 'buried' ? rows.jobs!.tube(row) : undefined
    const isCancelled = to === 'ready' && this.#isOutdated(row)
    const committed = (): void => {
      if (auditedTube !== undefined) {
        this.#options.access.changed(request, 'jobFinish', auditedTube, `${verbs[to]} job ${id}`)
      }
      if (isCancelled) responses.succeed(request, wasCancelled, out)
      else responses.done(request, true, out)
    }
    receipts.cover(request, () => {
      if (to === 'deleted') changes.delete(row, request, committed)
      else changes.move(row, request, committed)
    }, isCancelled ? wasCancelled : undefined)
    if (entries.isOverdue) entries.flush(time.dateMs, out)
    out.turnEnd()
  }

  #isIn (row: number, wanted: FinishJob['from']): boolean {
    if (wanted === undefined) return true
    const state = this.#options.statuses.stateOf(row)
    return state === wanted || (state === 'failed' && wanted === 'blocked')
  }

  /** Whether a release cancels the job, and the response may say so. */
  #isOutdated (row: number): boolean {
    const { tables: { debounces, flows }, featureLevel } = this.#options
    return featureLevel() >= cancelledReleasesLevel && (debounces.hasSuccessor(row) || flows.isDoomed(row))
  }

  extend (request: ExtendJob, out: Outbox): void {
    const { progress } = request
    if (this.#isTooLarge(request, 'progress', progress, jobBounds.progressBytesMax, out)) return
    this.#extend(request, progress && new Uint8Array(progress), out)
  }

  /** @param report  a copy of the request's progress */
  #extend (request: ExtendJob, report: Uint8Array | undefined, out: Outbox): void {
    const { busy, reservations, inherited, progress, responses, deadlineOf } = this.#options
    const row = this.#rowOf(request, 'jobFinish', Operation.Read)
    if (busy.has(row)) return busy.wait(row, () => this.#extend(request, report, out))
    const reservation = reservations.of(row)
    if (reservation?.token !== request.token || reservation.abandoned !== undefined) {
      return responses.done(request, false, out)
    }
    reservations.extend(reservation, deadlineOf(row))
    if (report !== undefined) progress.set(row, report)
    if (!inherited.renew(reservation, out)) {
      return busy.has(row) ? this.#extend(request, undefined, out) : responses.fail(request, out)
    }
    // Before replying, confirm that this replica still leads. A new leader would not know the extended deadline.
    responses.confirm(out, () => {
      const isHeld = reservations.of(row) === reservation && reservation.abandoned === undefined
      if (!isHeld || busy.has(row)) return this.#extend(request, undefined, out)
      // Confirming leadership took time. Extend again, because the worker counts its time to run from the response.
      reservations.extend(reservation, deadlineOf(row))
      responses.done(request, true, out)
    })
  }

  /**
   * Releases the jobs of a lost worker. The response waits for the commit, so the request is retried if the leader
   * changes first.
   */
  abandon (request: AbandonJobs, out: Outbox): void {
    const { busy, reservations, claims, responses, processDue } = this.#options
    const how = request.postpone !== true ? 'lost' : request.wasReceived === true ? 'interrupted' : 'postponed'
    for (const token of request.tokens) {
      reservations.abandon(token, how)
      claims.abandon(token, out)
    }
    processDue(out)
    const held = request.tokens.flatMap(token => reservations.with(token))
    // The worker has no jobs left here. Confirm leadership before reporting success, because if there is a newer
    // leader, the request must be sent there to release the jobs.
    if (held.length === 0) return responses.confirm(out, () => responses.done(request, true, out))
    const inFlight = held.filter(({ row }) => busy.has(row))
    let open = inFlight.length
    if (open === 0) responses.fail(request, out)
    for (const { row } of inFlight) {
      busy.wait(row, () => {
        if (--open === 0) this.abandon(request, out)
      })
    }
  }

  /** Rejects the request and returns true if `bytes`, a job's result or progress, is longer than `bytesMax`. */
  #isTooLarge (
    request: FinishJob | ExtendJob,
    name: string,
    bytes: Uint8Array | undefined,
    bytesMax: number,
    out: Outbox
  ): boolean {
    if (bytes === undefined || bytes.length <= bytesMax) return false
    const text = `a job's ${name} has ${bytes.length} bytes; the limit is ${bytesMax}, so store it elsewhere`
    this.#options.responses.reject(request, ErrorCode.MESSAGE_TOO_LARGE, out, text)
    return true
  }

  /** Looks up the job that the request names. Returns -1 if there is no such job or the client lacks permission. */
  #rowOf (request: ClaimJob | FinishJob | ExtendJob, api: string, operation: Operation): number {
    const rows = this.#options.tables.rows
    const row = findJob(rows, request.id)
    if (row === -1 || this.#options.tables.debounces.isReplaced(row)) return -1
    if (request.caller === undefined) return row
    return this.#options.access.allows(request, api, operation, rows.jobs!.tube(row)) ? row : -1
  }

  /**
   * Answers a request to finish a job whose reservation has already ended. It succeeds only if it is a retry of the
   * request that ended the reservation.
   */
  #repeated (request: FinishJob, isDone: boolean, out: Outbox): void {
    const wasDone = isDone && request.token !== 0
    this.#options.responses.done(request, wasDone, out, wasDone)
  }
}
