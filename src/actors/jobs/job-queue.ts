/**
 * The jobs of `__jobs`, as its leader runs them. Each change of a job is a record, and answered when that is committed.
 *
 * ```
 *  put, delay > 0 --> delayed --due--> ready <--put
 *                        ^               |  ^
 *                        | release       |  +-- release, kick; its time to run is over, its worker is gone
 *                        |               v  |
 *                        +---------- reserved --bury--> buried --kick--> ready
 *                                        +--delete--> gone, as from all other states
 * ```
 * Only deadlines are in memory alone. The rules and the sequences of events behind them: docs/guides/jobs.md.
 */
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

/** Rows that are put into their tubes in one turn, when this replica begins to lead. */
const rowsPerTurn = 65_536
/** Jobs that one turn kicks. */
const kicksPerTurn = 8192
/** Reservations that one turn ends. */
const overduePerTurn = 8192
/** How often is looked what has become due, at least: the date may jump. */
const checkIntervalMsMax = 1000
/** The soonest that it is looked again. */
const retryMs = 1
/** When a reservation that is over, and has an entry under way, is looked at again. */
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
  /** The cluster's feature level, as far as this broker knows it; the highest by default. */
  readonly featureLevel?: () => number
  readonly jobLimits?: JobLimits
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
  /** Rows below it are in their tubes. */
  #begun = 0
  #isReady = false
  readonly #open = new OpenRequests<JobRequest>()
  #now = 0
  #dateMs = 0
  /** When {@link JobsTime} comes, by which timer; monotonic. */
  #timeAt = Infinity
  #timer: TimerId | undefined

  constructor (options: JobQueueOptions, busy: BusyRows) {
    const { replica, reads, featureLevel = () => featureRange.max, jobLimits = jobLimitsOf() } = options
    this.#replica = replica
    this.#busy = busy
    this.#entries = new JobEntries(replica, busy, () => this.#store.rows)
    this.#bodies = new JobBodies(replica, reads)
    this.#reads = new ReadIndexQueue(replica)
    this.#histories = new JobHistories(jobLimits.historiesMax)
    const parts = {
      replica,
      busy,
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

  /** Of all tubes. */
  get counts (): JobCounts | undefined {
    return this.#isReady ? this.#tubes.counts : undefined
  }

  /** Nobody waits for an answer that does not wait for a job. */
  get isIdle (): boolean {
    return this.#open.size === 0
  }
  /** A put or a kick is in flight, whose outcome would be unknown after a change of leader. */
  get hasUnrepeatable (): boolean {
    return !this.#open.all.every(isRepeatable)
  }

  /** Call it before each request and event, and before the store applies entries: a TTR starts when its reservation is committed. */
  setTime (now: number, dateMs: number): void {
    this.#now = now
    this.#dateMs = dateMs
  }

  // ---- as soon as it leads for certain, and its store has taken in what stood in the log before

  begin (store: PendingStore, out: Outbox): void {
    this.#store = store
    this.#tubes = new Tubes(store.rows)
    this.#begun = 0
    this.#views.begin()
    this.#goOnBeginning(out)
  }

  #goOnBeginning (out: Outbox): void {
    const { rows } = this.#store
    const end = Math.min(rows.end, this.#begun + rowsPerTurn)
    for (let row = this.#begun; row < end; row++) if (rows.state(row) !== 0) this.#place(row, out)
    this.#begun = end
    this.#isReady = end === rows.end
    if (this.#isReady) this.#processDue(out)
    else out.timer<JobsBegin>(0, { kind: 'jobs-begin' })
  }

  /** The lead is lost, or the log was cut: who waits is told so. */
  stop (out: Outbox): void {
    this.#isReady = false
    this.#begun = 0
    this.#claims.stop(out)
    // Whether a job was put nobody knows: it must not be put again as if it was not.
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

  /** @param hasSpace  the disk has room for new jobs */
  handle (message: JobMessage, hasSpace: boolean, out: Outbox): void {
    if (!('replyTo' in message)) {
      if (!this.#isReady) return
      if (message.kind === 'use-tubes') this.#views.use(message, this.#now)
      else if (message.isAbandoned === true) this.#claims.abandon(message.token, out)
      else this.#claims.end(message.token, out)
      return
    }
    if (!this.#isReady) return reject(message, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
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
    // The lead was lost meanwhile: it was told so.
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
    // A job with an entry in flight is missing from the order of its state, although nothing is committed yet.
    const byState = request.kind === 'find-job' && request.id === 0 && request.state !== 'reserved'
    const row = byState ? this.#tubes.find(request.tube)?.lastPicked(request.state) ?? -1 : -1
    if (this.#busy.has(row)) this.#busy.wait(row, read)
    else read()
  }

  /** @param isRepeated  it was done before, by the same token */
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
    // That nothing could be done may be so here alone.
    if (isDone) reply()
    else this.#confirm(out, reply)
  }

  #claimOne (request: ClaimJob, out: Outbox): void {
    const { rows } = this.#store
    const row = rows.find(request.id)
    if (this.#busy.has(row)) return this.#busy.wait(row, () => this.#claimOne(request, out))
    const isFree = row !== -1 && (rows.state(row) === RowState.job || rows.state(row) === RowState.buried)
    if (isFree && !this.#replica.canAppend) return this.#fail(request, out)
    this.#open.delete(request)
    this.#claims.takeOne(request, isFree ? row : -1, out)
  }

  #finish (request: FinishJob, out: Outbox): void {
    const { id, token, to } = request
    const { rows, outcomes } = this.#store
    const row = rows.find(id)
    // Who is not told that it is done asks again.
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

  /** Somebody wants to end a reservation that is over. */
  #repeated (request: FinishJob, isDone: boolean, out: Outbox): void {
    const wasDone = isDone && request.token !== 0
    this.#done(request, wasDone, out, wasDone)
  }

  #extend (request: ExtendJob, out: Outbox): void {
    const row = this.#store.rows.find(request.id)
    if (this.#busy.has(row)) return this.#busy.wait(row, () => this.#extend(request, out))
    const reservation = this.#reservations.of(row)
    if (reservation?.token !== request.token || reservation.abandoned !== undefined) {
      return this.#done(request, false, out)
    }
    this.#reservations.extend(reservation, this.#deadlineOf(row))
    // If another replica leads by now, its deadline is another one.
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
    // Whether a job is buried depends on the entries in flight.
    const row = tube?.buried.count === 0 ? tube.lastPicked('buried') : -1
    if (this.#busy.has(row)) this.#busy.wait(row, () => this.#beginKick(request, out))
    else this.#kick({ request, count: 0, from: tube?.counts.buried === 0 ? 'delayed' : 'buried' }, out)
  }

  /** A piece in each turn, as there may be millions. */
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

  /** The worker is gone. The response waits for the commit, so the request is repeated if the leader changes before. */
  #abandon (request: AbandonJobs, out: Outbox): void {
    for (const token of request.tokens) {
      this.#reservations.abandon(token, request.postpone === true ? 'postponed' : 'lost')
      this.#claims.abandon(token, out)
    }
    this.#processDue(out)
    const held = request.tokens.flatMap(token => this.#reservations.with(token))
    // If another replica leads by now, it does not know that.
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

  /** Nothing can be written at this moment: here it can in a moment, or another one leads. */
  #fail (request: JobRequest, out: Outbox): void {
    this.#reject(request, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
  }

  #reject (request: JobRequest, errorCode: number, out: Outbox): void {
    this.#open.delete(request)
    reject(request, errorCode, out)
  }

  /** Somebody else works on the job: until that is over nobody picks it. */
  #setAside (row: number): void {
    this.#tubes.pick(row)
    this.#busy.wait(row, (outcome, out) => {
      if (outcome === undefined) this.#place(row, out)
    })
  }

  // ---- what the store takes in

  /** A job is new, or another one than before. Whoever waits for it is told after this. */
  set (row: number, out: Outbox): void {
    // Its turn comes while this replica begins to lead.
    if (!this.#isReady && row >= this.#begun) return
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

  /** Whether the store may give a row that is not busy another number: only its tube refers to it. */
  canMove (row: number): boolean {
    if (!this.#isReady) return this.#begun === 0
    return this.#tubes.isInOrder(row) && !this.#views.isReading
  }

  /** The store has moved the columns of a job; `from` is free. */
  moved (from: number, to: number): void {
    if (this.#isReady) this.#tubes.move(from, to)
  }

  /** The store has fewer row numbers than before. */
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

  /** Monotonic. */
  #deadlineOf (row: number): number {
    return this.#now + this.#store.rows.jobs!.ttrMs(row)
  }

  // ---- turns and time

  /** The store or the others have gone on: some can be answered. */
  advance (out: Outbox): void {
    if (!this.#isReady) return
    this.#newJobs.advance(this.#store.end, out)
    this.#serveReads()
    this.#processDue(out)
  }

  /** All requests of the turn are here: what they come to leaves as one batch of each kind. */
  endTurn (out: Outbox): void {
    if (!this.#isReady) return
    // The log may have failed since the requests came, or the lead be handed over: what they come to is written in a moment, or never.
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
        if (!this.#isReady && this.#begun > 0) this.#goOnBeginning(out)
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

  /** Does what is due by now, and sees to it that the next thing is not missed. */
  #processDue (out: Outbox): void {
    // What is due waits until something can be written about it.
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
      // A job that is being finished or carried, or whose claim has no response yet, is looked at again soon.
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
