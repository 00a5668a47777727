/**
 * The job queue that the leader of `__jobs` runs. Each change of a job is a log entry, and the response is sent when
 * that entry is committed.
 *
 * ```
 *  put, delay > 0 --> delayed --due--> ready <--put
 *                        ^               |  ^
 *                        | release       |  +-- release, kick; the TTR expires, the worker is gone
 *                        |               v  |
 *                        +---------- reserved --bury--> buried --kick--> ready
 *                                        +--delete--> removed, as from all other states
 * ```
 * Reservation deadlines are kept only in memory. docs/guides/jobs.md explains the rules and the reasons for them.
 */
import { Operation } from '../../base/domain/acl.ts'
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { Message } from '../../base/effect.ts'
import { featureRange } from '../../base/versions.ts'
import { RowState } from '../../pending/rows.ts'
import type { PendingStore } from '../../pending/store.ts'
import { ReadIndexQueue } from '../../replica/read-index-queue.ts'
import type { Outbox, Reply, TimerId } from '../../runtime/actor.ts'
import type { BusyRows } from '../pending/busy-rows.ts'
import type { PendingReplica } from '../pending/ports.ts'
import type { PendingReads } from '../pending/reads.ts'
import { Claims, type Claim, type ClaimOver, type JobAgain } from './claims.ts'
import { finishOperation, JobAccess, type TubeRights } from './job-access.ts'
import { JobBodies, type JobBodiesRead } from './job-bodies.ts'
import { JobChanges } from './job-changes.ts'
import { JobEntries } from './job-entries.ts'
import { JobHistories } from './job-histories.ts'
import { type JobLimits, jobLimitsOf } from './job-limits.ts'
import { JobViews } from './job-views.ts'
import {
  isRepeatable,
  reject,
  type AbandonJobs,
  type ClaimJob,
  type ExtendJob,
  type FindJob,
  type FinishJob,
  type FromClient,
  type JobDone,
  type JobMessage,
  type JobRequest,
  type JobsKicked,
  type JobsPut,
  type KickJobs,
  type ListTubes
} from './messages.ts'
import { NewJobs, type NewJobsOptions, type Put } from './new-jobs.ts'
import { Pauses } from './pauses.ts'
import { Reservations } from './reservations.ts'
import { type JobCounts, type Tube, Tubes } from './tubes.ts'
import { OpenRequests } from './open-requests.ts'

/** The maximum number of jobs that a new leader sorts into their tubes in one event loop turn. */
const rowsPerTurn = 65_536
/** The maximum number of jobs that are kicked per turn. */
const kicksPerTurn = 8192
/** The maximum number of expired reservations that are ended per turn. */
const overduePerTurn = 8192
/** The longest time between two checks for due jobs, because the wall clock may jump. */
const checkIntervalMsMax = 1000
/** The shortest time between two checks. */
const retryMs = 1
/** The delay before an expired reservation with an entry in flight is checked again. */
const busyMs = 100
const openMax = 100_000

export interface JobsTime extends Message {
  readonly kind: 'jobs-time'
}
export interface JobsBegin extends Message {
  readonly kind: 'jobs-begin'
}
export type JobEvent = JobsTime | JobsBegin | JobBodiesRead | ClaimOver | JobAgain

export interface JobSettings {
  /** Returns the cluster's feature level as this broker knows it. The default is the highest level. */
  readonly featureLevel?: () => number
  readonly jobLimits?: JobLimits
  /** Undefined if security is off. */
  readonly tubeRights?: TubeRights | undefined
}

export interface JobQueueOptions extends JobSettings, Pick<NewJobsOptions, 'replica' | 'state' | 'limits'> {
  readonly reads: PendingReads
}

interface Kick {
  readonly request: KickJobs
  count: number
  readonly from: 'buried' | 'delayed'
}

export class JobQueue {
  readonly #replica: PendingReplica
  readonly #busy: BusyRows
  readonly #access: JobAccess
  readonly #entries: JobEntries
  readonly #bodies: JobBodies
  readonly #reservations = new Reservations()
  /** Responses that wait for ReadIndex, at most one for each request in flight. */
  readonly #reads: ReadIndexQueue<() => void>
  readonly #claims: Claims
  readonly #views: JobViews
  readonly #newJobs: NewJobs
  readonly #histories: JobHistories
  readonly #changes: JobChanges
  readonly #pauses: Pauses
  #store!: PendingStore
  #tubes!: Tubes<Claim>
  /** The rows below this number have been sorted into their tubes. */
  #placedEnd = 0
  #isReady = false
  readonly #open = new OpenRequests<JobRequest>()
  #now = 0
  #dateMs = 0
  /** The monotonic time at which the {@link JobsTime} timer fires. */
  #timeAt = Infinity
  #timer: TimerId | undefined

  constructor (options: JobQueueOptions, busy: BusyRows) {
    const { replica, reads, featureLevel = () => featureRange.max, jobLimits = jobLimitsOf() } = options
    this.#replica = replica
    this.#busy = busy
    this.#access = new JobAccess(options.tubeRights)
    this.#entries = new JobEntries(replica, busy, () => this.#store.rows)
    this.#bodies = new JobBodies(replica, reads)
    this.#reads = new ReadIndexQueue(replica)
    this.#histories = new JobHistories(jobLimits.historiesMax)
    const parts = {
      replica,
      busy,
      access: this.#access,
      jobLimits,
      store: () => this.#store,
      rows: () => this.#store.rows,
      tubes: () => this.#tubes,
      dateMs: () => this.#dateMs,
      entries: this.#entries,
      bodies: this.#bodies,
      reservations: this.#reservations,
      confirm: this.#confirm.bind(this),
      histories: this.#histories
    }
    this.#claims = new Claims({ ...parts, deadlineOf: row => this.#deadlineOf(row) })
    this.#views = new JobViews(parts)
    this.#changes = new JobChanges({ ...parts, featureLevel })
    const { state, limits } = options
    this.#newJobs = new NewJobs({
      ...parts,
      state,
      limits,
      respond: (put, out) => this.#respondToPut(put, out),
      reject: (request, errorCode, out) => this.#reject(request, errorCode, out)
    })
    this.#pauses = new Pauses({
      ...parts,
      newJobs: this.#newJobs,
      done: (request, isDone, out) => this.#done(request, isDone, out),
      fail: (request, out) => this.#fail(request, out)
    })
  }

  /** The job counts of all tubes together, or undefined until the queue is ready. */
  get counts (): JobCounts | undefined {
    return this.#isReady ? this.#tubes.counts : undefined
  }

  /** Whether no request is waiting for a response, not counting claims. */
  get isIdle (): boolean {
    return this.#open.size === 0
  }
  /** Whether a put or a kick is in flight, whose outcome would be unknown after a change of leader. */
  get hasUnrepeatable (): boolean {
    return !this.#open.all.every(isRepeatable)
  }

  /**
   * Call it before each request and event, and before the store applies entries: a TTR starts when its reservation is
   * committed.
   */
  setTime (now: number, dateMs: number): void {
    this.#now = now
    this.#dateMs = dateMs
  }

  // ---- leadership: begins once the leader is established and its store has applied the earlier entries

  begin (store: PendingStore, out: Outbox): void {
    this.#store = store
    this.#tubes = new Tubes(store.rows)
    this.#placedEnd = 0
    this.#views.begin()
    this.#placeRows(out)
  }

  #placeRows (out: Outbox): void {
    const { rows } = this.#store
    const end = Math.min(rows.end, this.#placedEnd + rowsPerTurn)
    for (let row = this.#placedEnd; row < end; row++) if (rows.state(row) !== 0) this.#place(row, out)
    this.#placedEnd = end
    this.#isReady = end === rows.end
    if (this.#isReady) this.#processDue(out)
    else out.timer<JobsBegin>(0, { kind: 'jobs-begin' })
  }

  /** Rejects all waiting requests, because the leader was deposed or the log was truncated. */
  stop (out: Outbox): void {
    this.#isReady = false
    this.#placedEnd = 0
    this.#claims.stop(out)
    // The outcome of a put or a kick is unknown, so its error must not invite an automatic retry.
    for (const request of this.#open.takeAll()) {
      reject(request, isRepeatable(request) ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.REQUEST_TIMED_OUT, out)
    }
    this.#pauses.stop()
    this.#newJobs.stop()
    this.#entries.clear()
    this.#bodies.stop()
    this.#reads.clear()
    this.#histories.clear()
    // A follower keeps no tubes.
    this.#tubes = new Tubes(this.#store.rows)
    if (this.#timer !== undefined) out.cancel(this.#timer)
    this.#timer = undefined
    this.#timeAt = Infinity
    for (let next = this.#reservations.next; next !== undefined; next = this.#reservations.next) {
      this.#reservations.end(next.row)
    }
  }

  // ---- requests

  /** @param hasSpace  whether the disk has space for new jobs */
  handle (message: JobMessage, hasSpace: boolean, out: Outbox): void {
    if (!('replyTo' in message)) {
      if (!this.#isReady) return
      if (message.kind === 'use-tubes') this.#views.use(message, this.#now)
      else this.#claims.endForClient(message, out)
      return
    }
    if (!this.#isReady || !this.#access.canDecide(message as FromClient)) {
      return reject(message, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
    }
    if (message.kind === 'claim-jobs') return this.#claims.take(message, out)
    if (this.#open.size >= openMax) return reject(message, ErrorCode.THROTTLING_QUOTA_EXCEEDED, out)
    this.#open.add(message)
    switch (message.kind) {
      case 'put-jobs':
        return this.#newJobs.put(message, hasSpace, this.#dateMs, out)
      case 'claim-job':
        return this.#claimOne(message, out)
      case 'finish-job':
        return this.#finish(message, out)
      case 'extend-job':
        return this.#extend(message, out)
      case 'abandon-jobs':
        return this.#abandon(message, out)
      case 'kick-jobs':
        return this.#beginKick(message, out)
      case 'pause-tube':
        return this.#pauses.handle(message, out)
      default:
        this.#read(message, out)
    }
  }

  /** Delays a response that is true only if this replica still leads. */
  #confirm (out: Outbox, respond: () => void): void {
    this.#reads.add(respond, out)
    out.turnEnd()
  }

  #serveReads (): void {
    while (this.#reads.hasReady(this.#store.end)) this.#reads.take()()
  }

  #respond (request: JobRequest, reply: Reply, out: Outbox): void {
    // If leadership was lost meanwhile, the request has already been rejected.
    if (this.#open.delete(request)) out.tell(request.replyTo, reply)
  }

  #respondToPut ({ request, ids, known }: Put, out: Outbox): void {
    if (request.kind === 'put-jobs') {
      this.#respond(
        request,
        { kind: 'jobs-put', correlation: request.correlation, errorCode: ErrorCode.NONE, ids, known } as JobsPut,
        out
      )
    } else this.#pauses.stored(request, out)
  }

  #read (request: FindJob | ListTubes, out: Outbox): void {
    const read = (): void => this.#confirm(out, () => {
      this.#views.respond(request, this.#now, this.#dateMs, out, reply => this.#respond(request, reply, out))
    })
    // A job leaves its tube's heap as soon as a change to it is in flight. Wait for the commit, or the search would
    // reflect an uncommitted change.
    const byState = request.kind === 'find-job' && request.id === 0 && request.state !== 'reserved'
    const row = byState ? this.#tubes.find(request.tube)?.lastPicked(request.state) ?? -1 : -1
    if (this.#busy.has(row)) this.#busy.wait(row, read)
    else read()
  }

  /** @param isRepeated  whether an earlier request with the same token has already done it */
  #done (request: JobRequest, isDone: boolean, out: Outbox, isRepeated = false): void {
    const reply = (): void =>
      this.#respond(
        request,
        {
          kind: 'job-done',
          correlation: request.correlation,
          errorCode: ErrorCode.NONE,
          isDone,
          isRepeated
        } as JobDone,
        out
      )
    // A deposed leader may have stale state, so confirm leadership before reporting failure.
    if (isDone) reply()
    else this.#confirm(out, reply)
  }

  /** Returns the row of the request's job, or -1 if there is no such job or the client lacks the right. */
  #rowOf (request: ClaimJob | FinishJob | ExtendJob, api: string, operation: Operation): number {
    const { rows } = this.#store
    const row = rows.find(request.id)
    if (row === -1 || request.caller === undefined) return row
    return this.#access.allows(request, api, operation, rows.jobs!.tube(row)) ? row : -1
  }

  #claimOne (request: ClaimJob, out: Outbox): void {
    const { rows } = this.#store
    const row = this.#rowOf(request, 'jobReserve', Operation.Read)
    if (this.#busy.has(row)) return this.#busy.wait(row, () => this.#claimOne(request, out))
    const isFree = row !== -1 && (rows.state(row) === RowState.job || rows.state(row) === RowState.buried)
    if (isFree && !this.#replica.canAppend) return this.#fail(request, out)
    this.#open.delete(request)
    this.#claims.takeOne(request, isFree ? row : -1, out)
  }

  #finish (request: FinishJob, out: Outbox): void {
    const { id, token, to } = request
    const { rows, outcomes } = this.#store
    const row = this.#rowOf(request, 'jobFinish', finishOperation(request))
    // This may be the retry of a delete whose response was lost.
    if (row === -1) {
      return this.#repeated(
        request,
        to === 'deleted' && outcomes.of(id) !== undefined && outcomes.offsetOf(id) === token,
        out
      )
    }
    if (this.#busy.has(row)) return this.#busy.wait(row, () => this.#finish(request, out))
    const jobs = rows.jobs!
    const state = rows.state(row)
    const isHeld = state === RowState.reserved
    if (!isHeld && token !== 0) return this.#repeated(request, to !== 'deleted' && jobs.token(row) === token, out)
    const isKick = !isHeld && to === 'ready'
    if ((isHeld && jobs.token(row) !== token) || state === RowState.pause || (isKick && !this.#tubes.isKickable(row))) {
      return this.#done(request, false, out)
    }
    if (!this.#replica.canAppend) return this.#fail(request, out)
    const committed = (): void => this.#done(request, true, out)
    if (to === 'deleted') this.#changes.delete(row, token, committed)
    else this.#changes.move(row, request, committed)
    out.turnEnd()
  }

  /** Responds to a request for a reservation that has ended. It succeeds only if its token ended the reservation. */
  #repeated (request: FinishJob, isDone: boolean, out: Outbox): void {
    const wasDone = isDone && request.token !== 0
    this.#done(request, wasDone, out, wasDone)
  }

  #extend (request: ExtendJob, out: Outbox): void {
    const row = this.#rowOf(request, 'jobFinish', Operation.Read)
    if (this.#busy.has(row)) return this.#busy.wait(row, () => this.#extend(request, out))
    const reservation = this.#reservations.of(row)
    if (reservation?.token !== request.token || reservation.abandoned !== undefined) {
      return this.#done(request, false, out)
    }
    this.#reservations.extend(reservation, this.#deadlineOf(row))
    // The extension is valid only if this replica is still the leader: a new leader has its own deadline.
    this.#confirm(out, () => {
      const isHeld = this.#reservations.of(row) === reservation && reservation.abandoned === undefined
      if (!isHeld || this.#busy.has(row)) return this.#extend(request, out)
      // The worker counts its TTR from the response, however long the confirmation took.
      this.#reservations.extend(reservation, this.#deadlineOf(row))
      this.#done(request, true, out)
    })
  }

  #beginKick (request: KickJobs, out: Outbox): void {
    const tube = this.#tubes.find(request.tube)
    // A kick goes to delayed jobs only if none is buried, so wait if every buried job has a change in flight.
    const row = tube?.buried.count === 0 ? tube.lastPicked('buried') : -1
    if (this.#busy.has(row)) this.#busy.wait(row, () => this.#beginKick(request, out))
    else this.#kick({ request, count: 0, from: tube?.counts.buried === 0 ? 'delayed' : 'buried' }, out)
  }

  /** Kicks a limited number of jobs per turn, because there may be millions. */
  #kick (kick: Kick, out: Outbox): void {
    const { request } = kick
    const wanted = Math.min(kicksPerTurn, request.limit - kick.count)
    const heap = this.#tubes.find(request.tube)?.[kick.from]
    if (kick.count === 0 && !this.#replica.canAppend) return this.#fail(request, out)
    let open = 0
    let busy = -1
    for (let row = heap?.first ?? -1; row !== -1 && open < wanted && this.#replica.canAppend; row = heap!.first) {
      if (this.#busy.has(row)) {
        this.#setAside(row)
        busy = row
        continue
      }
      open++
      this.#changes.kick(row, () => {
        kick.count++
        if (--open === 0) this.#kick(kick, out)
      })
    }
    if (open > 0) out.turnEnd()
    else if (busy !== -1) this.#busy.wait(busy, () => this.#kick(kick, out))
    else {
      this.#confirm(
        out,
        () =>
          this.#respond(
            request,
            {
              kind: 'jobs-kicked',
              correlation: request.correlation,
              errorCode: ErrorCode.NONE,
              count: kick.count
            } as JobsKicked,
            out
          )
      )
    }
  }

  /**
   * Releases the jobs of a lost worker. The response waits for the commit, so the request is retried if the leader
   * changes first.
   */
  #abandon (request: AbandonJobs, out: Outbox): void {
    for (const token of request.tokens) {
      this.#reservations.abandon(token, request.postpone === true ? 'postponed' : 'lost')
      this.#claims.abandon(token, out)
    }
    this.#processDue(out)
    const held = request.tokens.flatMap(token => this.#reservations.with(token))
    // Confirm leadership, because a newer leader would not know that the worker is gone.
    if (held.length === 0) return this.#confirm(out, () => this.#done(request, true, out))
    const inFlight = held.filter(({ row }) => this.#busy.has(row))
    let open = inFlight.length
    if (open === 0) this.#fail(request, out)
    for (const { row } of inFlight) {
      this.#busy.wait(row, () => {
        if (--open === 0) this.#abandon(request, out)
      })
    }
  }

  /** Rejects a request because the leader cannot append now. A retry reaches either this leader or its successor. */
  #fail (request: JobRequest, out: Outbox): void {
    this.#reject(request, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
  }

  #reject (request: JobRequest, errorCode: number, out: Outbox): void {
    this.#open.delete(request)
    reject(request, errorCode, out)
  }

  /** Takes a job with a log entry in flight out of its tube's heap, so that it is not picked until that is applied. */
  #setAside (row: number): void {
    this.#tubes.pick(row)
    this.#busy.wait(row, (outcome, out) => {
      if (outcome === undefined) this.#place(row, out)
    })
  }

  // ---- callbacks of the store

  /** Called when a job was added or changed, before the requests that wait for it are resumed. */
  set (row: number, out: Outbox): void {
    // A new leader is still sorting rows into tubes, and will reach this row later.
    if (!this.#isReady && row >= this.#placedEnd) return
    const isNew = this.#tubes.isNew(row)
    const tube = this.#place(row, out)
    if (isNew && tube.pause !== row) tube.totals.put++
  }

  ended (row: number, id: number, out: Outbox): void {
    this.#bodies.forget(id)
    this.#histories.delete(id)
    this.#reservations.end(row)
    const tube = this.#tubes.end(row)
    if (tube === undefined) return
    if (tube.pause === row) {
      tube.pause = -1
      tube.pauseMs = 0
      this.#tubes.time(tube)
      this.#claims.markReady(tube, out)
    }
    this.#tubes.drop(tube)
  }

  /**
   * Whether the store may give a job another row number. It may if only its tube's heap refers to the job by number.
   */
  canMove (row: number): boolean {
    if (!this.#isReady) return this.#placedEnd === 0
    return this.#tubes.isInOrder(row) && !this.#views.isReading
  }

  /** Called when the store has moved a job to another row number. `from` is now free. */
  moved (from: number, to: number): void {
    if (this.#isReady) this.#tubes.move(from, to)
  }

  /** Called when the store uses fewer row numbers than before. */
  shrunk (): void {
    if (this.#isReady) this.#tubes.resize()
  }

  #place (row: number, out: Outbox): Tube<Claim> {
    const { rows } = this.#store
    const state = rows.state(row)
    if (state === RowState.reserved) {
      this.#reservations.set(row, rows.id(row), rows.jobs!.token(row), this.#deadlineOf(row))
    } else this.#reservations.end(row)
    const tube = this.#tubes.put(row, this.#dateMs)
    if (state === RowState.job) this.#claims.markReady(tube, out)
    else if (state === RowState.pause) this.#pauses.seen(rows.id(row))
    return tube
  }

  /** Returns the monotonic deadline of a reservation that begins now. */
  #deadlineOf (row: number): number {
    return this.#now + this.#store.rows.jobs!.ttrMs(row)
  }

  // ---- turns and time

  /** Sends the responses that have become possible because the store advanced or followers confirmed the leader. */
  advance (out: Outbox): void {
    if (!this.#isReady) return
    this.#newJobs.advance(this.#store.end, out)
    this.#serveReads()
    this.#processDue(out)
  }

  /** Called after the last request of a turn. Appends the resulting entries, one batch per entry type. */
  endTurn (out: Outbox): void {
    if (!this.#isReady) return
    // The log may have failed or a leadership transfer begun since the requests arrived. Their entries are then
    // appended later, or never.
    if (this.#replica.canAppend) {
      this.#claims.advance(out)
      this.#newJobs.flush(this.#dateMs, out)
      this.#entries.flush(this.#dateMs, out)
    }
    this.#serveReads()
  }

  received (message: JobEvent, out: Outbox): void {
    switch (message.kind) {
      case 'jobs-begin':
        if (!this.#isReady && this.#placedEnd > 0) this.#placeRows(out)
        break
      case 'job-bodies-read':
        this.#bodies.received(message)
        break
      case 'claim-over':
        this.#claims.end(message.token, out)
        break
      case 'job-again':
        if (this.#isReady && this.#store.rows.find(message.id) === message.row && !this.#busy.has(message.row)) {
          this.#place(message.row, out)
        }
        break
      case 'jobs-time':
        this.#timeAt = Infinity
        this.#timer = undefined
    }
    if (this.#isReady) this.#processDue(out)
  }

  /** Processes everything that is due, and sets the timer for the next due time. */
  #processDue (out: Outbox): void {
    // Due work waits until the leader can append its entries.
    if (!this.#isReady || !this.#replica.canAppend) return
    for (const tube of this.#tubes.due(this.#dateMs)) {
      this.#claims.markReady(tube, out)
      this.#pauses.endIfDue(tube)
    }
    let left = overduePerTurn
    for (
      let next = this.#reservations.next;
      next !== undefined && next.rank <= this.#now && left-- > 0;
      next = this.#reservations.next
    ) {
      // Put off the deadline first, so that the reservation is checked again soon if it cannot be ended now: the job
      // may have a log entry in flight, or its claim may have no response yet.
      this.#reservations.extend(next, this.#now + busyMs)
      if (!this.#busy.has(next.row) && !this.#claims.has(next.token)) this.#changes.takeBack(next)
    }
    if (this.#claims.isDue || this.#newJobs.isDue || this.#entries.isDue) out.turnEnd()
    this.#wake(out)
  }

  #wake (out: Outbox): void {
    const dueMs = this.#tubes.nextDue - this.#dateMs
    const deadlineMs = (this.#reservations.next?.rank ?? Infinity) - this.#now
    const waitMs = Math.max(
      retryMs,
      Math.min(deadlineMs, dueMs === Infinity ? Infinity : Math.min(dueMs, checkIntervalMsMax))
    )
    if (waitMs === Infinity || this.#now + waitMs >= this.#timeAt) return
    if (this.#timer !== undefined) out.cancel(this.#timer)
    this.#timeAt = this.#now + waitMs
    this.#timer = out.timer<JobsTime>(waitMs, { kind: 'jobs-time' })
  }
}
