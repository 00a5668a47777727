/**
 * Sets, deletes and lists schedules.
 *
 * ```
 *  request -> checked -> ReadIndex -> list            respond at once
 *                                  -> set, delete     wait for a tick in flight -> one entry -> applied: respond
 * ```
 */
import { Operation } from '../../../base/domain/acl.ts'
import { ErrorCode } from '../../../base/domain/error-code.ts'
import { PendingStatus } from '../../../base/domain/pending-status.ts'
import { normalCron } from '../../../base/timing/cron.ts'
import { Timetable } from '../../../base/timing/timetable.ts'
import { ruleOf, scheduleNameProblem, schedulesMax, timingProblem } from '../../../base/timing/timing.ts'
import { bodyHeadBytes } from '../../../pending/body.ts'
import type { JobColumns } from '../../../pending/entries.ts'
import { RowState } from '../../../pending/rows.ts'
import { ReadIndexQueue } from '../../../replica/read-index-queue.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type {
  DeleteSchedule,
  ListSchedules,
  ScheduleRequest,
  SchedulesFound,
  SeenSchedule,
  SetSchedule
} from '../../partition/messages.ts'
import { cronTickWork, type ScheduleParts } from './parts.ts'
import { type Rejection, writeBody } from './runs.ts'
import { positionOf, type Schedule, type ScheduleTable } from './schedule-table.ts'

const openMax = 1000
const openBytesMax = 32 << 20
const pageMax = 200
const noBytes = new Uint8Array(0)
const notLeader: Rejection = [ErrorCode.NOT_LEADER_OR_FOLLOWER]

export class ScheduleRequests {
  readonly #parts: ScheduleParts
  readonly #table: ScheduleTable
  /** The requests without a response, each with the payload that it stores. */
  readonly #open = new Map<ScheduleRequest, Uint8Array>()
  #openBytes = 0
  readonly #unconfirmed: ReadIndexQueue<ScheduleRequest>
  /** The confirmed requests that wait for their schedule or for the next turn, oldest first. */
  #waiting: ScheduleRequest[] = []

  constructor (parts: ScheduleParts, table: ScheduleTable) {
    this.#parts = parts
    this.#table = table
    this.#unconfirmed = new ReadIndexQueue(parts.replica)
  }

  get count (): number {
    return this.#open.size
  }

  /** Queues a request at an established leader. Returns false if it was rejected. */
  add (received: ScheduleRequest, out: Outbox): boolean {
    const isSet = received.kind === 'set-schedule'
    const request = isSet
      ? { ...received, timing: { ...received.timing, cron: normalCron(received.timing.cron) } }
      : received
    const rejection = this.#problem(request)
    if (rejection !== undefined) {
      this.#reject(request, rejection, out)
      return false
    }
    const payload = isSet ? this.#parts.runs.payloadOf(received.template) : noBytes
    this.#open.set(request, payload)
    this.#openBytes += payload.length
    this.#unconfirmed.add(request, out)
    out.turnEnd()
    return true
  }

  /** Serves the requests that are ready. Returns whether some wait for the next turn. */
  advance (dateMs: number, out: Outbox): boolean {
    const { store, share } = this.#parts
    while (this.#unconfirmed.hasReady(store().end)) this.#waiting.push(this.#unconfirmed.take())
    if (this.#waiting.length === 0) return false
    this.#waiting = this.#waiting.filter(request => !this.#serve(request, dateMs, out))
    return this.#waiting.length > 0 && share.isSpent
  }

  /** Rejects all requests after the loss of leadership. Those already written may still take effect. */
  stop (out: Outbox): void {
    for (const request of this.#open.keys()) this.#reject(request, notLeader, out)
  }

  #problem (request: ScheduleRequest): Rejection | undefined {
    const { runs, zones } = this.#parts
    if (runs.access?.canDecide(request) === false) return notLeader
    if (this.#open.size >= openMax || this.#openBytes >= openBytesMax) return [ErrorCode.THROTTLING_QUOTA_EXCEEDED]
    if (request.kind !== 'set-schedule') return undefined
    const problem = scheduleNameProblem(request.name) ?? timingProblem(request.timing, zones)
    return problem === undefined ? runs.check(request) : [ErrorCode.INVALID_REQUEST, problem]
  }

  /** Returns false if the request has to wait. */
  #serve (request: ScheduleRequest, dateMs: number, out: Outbox): boolean {
    const { busy, replica, share } = this.#parts
    if (request.kind === 'list-schedules') {
      if (share.isSpent) return false
      this.#list(request, out)
      return true
    }
    const schedule = this.#table.find(request.name)
    // The entry in flight may advance the schedule, and a new row that overwrote it would repeat that tick.
    if (schedule !== undefined && (schedule.isHeld || busy.has(this.#table.rowOf(schedule)))) return false
    if (!replica.canAppend) this.#reject(request, notLeader, out)
    else if (request.kind === 'set-schedule') this.#set(request, schedule, dateMs, out)
    else this.#delete(request, schedule, dateMs, out)
    return true
  }

  #set (request: SetSchedule, existing: Schedule | undefined, dateMs: number, out: Outbox): void {
    const { entries, zones, store } = this.#parts
    const { name, timing, template: { tube, priority, ttrMs, jobKey, keepMs } } = request
    const rejection = this.#setProblem(request, existing)
    if (rejection !== undefined) return this.#reject(request, rejection, out)
    const { rows } = store()
    const row = existing === undefined ? -1 : this.#table.rowOf(existing)
    const previous = existing && { timing: existing.timetable!.timing, position: positionOf(rows, row) }
    const { dueMs, utcOffsetMs, sinceMs } = new Timetable(timing, zones).start(dateMs, previous)
    const { lastRun, lastTickMs, droppedTicks } = (existing && rows.optional.of(row)) ?? {}
    const history = { lastRun, lastTickMs, droppedTicks }
    const columns: JobColumns = {
      due: dueMs,
      state: RowState.schedule,
      priority,
      attempts: 0,
      token: 0,
      idempotencyKey: '',
      tube,
      ttrMs,
      optional: { name, rule: ruleOf(timing), utcOffsetMs, sinceMs, key: jobKey, keepMs, ...history }
    }
    if (existing !== undefined) this.#hold(existing)
    const schedule = existing ?? this.#table.add(name)
    // This type of entry creates or overwrites the row with a given id.
    entries.relocated(schedule.id, columns, writeBody(entries, this.#open.get(request)!, dateMs))
    this.#commit(request, schedule, () => this.#describe(schedule), dateMs, out)
  }

  #setProblem (request: SetSchedule, existing: Schedule | undefined): Rejection | undefined {
    const { space } = this.#parts
    // Programs set their schedules when they start, and must be able to start in order to process a backlog.
    const isShort = existing === undefined ? space.isShort : space.isShortForClaims
    if (isShort) return [ErrorCode.KAFKA_STORAGE_ERROR, 'the disk is too full to store a schedule']
    if (existing !== undefined) {
      return this.#tubeOf(existing) === request.template.tube ? undefined : this.#denial(request, existing)
    }
    if (this.#table.count < schedulesMax) return undefined
    return [
      ErrorCode.POLICY_VIOLATION,
      `a partition or job queue has at most ${schedulesMax} schedules: delete some, or use delays for single events`
    ]
  }

  #delete (request: DeleteSchedule, schedule: Schedule | undefined, dateMs: number, out: Outbox): void {
    if (schedule === undefined || !this.#isInTube(schedule, request)) return this.#respond(request, {}, out)
    const denial = this.#denial(request, schedule)
    if (denial !== undefined) return this.#reject(request, denial, out)
    const seen = this.#describe(schedule)
    this.#hold(schedule)
    this.#parts.entries.finish(schedule.id, PendingStatus.unknown, 0)
    this.#commit(request, schedule, () => seen, dateMs, out)
  }

  #hold (schedule: Schedule): void {
    this.#table.hold(schedule)
    this.#parts.busy.add(this.#table.rowOf(schedule))
  }

  #commit (request: ScheduleRequest, schedule: Schedule, seen: () => SeenSchedule, dateMs: number, out: Outbox): void {
    const { runs, entries, whenApplied } = this.#parts
    whenApplied(runs.append(entries, dateMs, out), out => {
      this.#table.release(schedule)
      this.#respond(request, { schedules: [seen()] }, out)
    })
  }

  #list (request: ListSchedules, out: Outbox): void {
    const { runs: { access }, share } = this.#parts
    const schedules: SeenSchedule[] = []
    for (const name of this.#table.sortedNames) {
      if (name <= request.after) continue
      const schedule = this.#table.find(name)!
      // A new schedule is listed once it is committed.
      if (schedule.timetable === undefined || !this.#isInTube(schedule, request)) continue
      if (access?.shows(request, Operation.Read, this.#tubeOf(schedule)) === false) continue
      if (schedules.length === pageMax) return this.#respond(request, { schedules, hasMore: true }, out)
      share.spend(2 * cronTickWork, true)
      schedules.push(this.#describe(schedule))
    }
    this.#respond(request, { schedules }, out)
  }

  #describe (schedule: Schedule): SeenSchedule {
    const { rows } = this.#parts.store()
    const row = this.#table.rowOf(schedule)
    const timetable = schedule.timetable!
    const { lastRun = 0, lastTickMs, droppedTicks = 0 } = rows.optional.of(row)!
    const first = positionOf(rows, row)
    const second = timetable.next(first)
    const ticks = [first, second, timetable.next(second)]
    return {
      name: schedule.name,
      tube: this.#tubeOf(schedule),
      timing: timetable.timing,
      nextTicks: ticks.map(({ dueMs, utcOffsetMs }) => ({ atMs: dueMs, utcOffsetMs })),
      lastTick: { atMs: lastTickMs ?? -1, utcOffsetMs: timetable.utcOffsetAt(lastTickMs ?? first.dueMs, first) },
      lastRun: lastTickMs === undefined ? -1 : lastRun,
      droppedTicks,
      bytes: rows.bodyBytes(row) - bodyHeadBytes
    }
  }

  #tubeOf (schedule: Schedule): string {
    return this.#parts.store().rows.jobs?.tube(this.#table.rowOf(schedule)) ?? ''
  }

  #isInTube (schedule: Schedule, { tube }: DeleteSchedule | ListSchedules): boolean {
    return tube === '' || tube === this.#tubeOf(schedule)
  }

  /** Taking a schedule away from its tube needs Delete on that tube, which the denial does not name. */
  #denial (request: SetSchedule | DeleteSchedule, schedule: Schedule): Rejection | undefined {
    const api = request.kind === 'set-schedule' ? 'scheduleSet' : 'scheduleDelete'
    if (this.#parts.runs.access?.allows(request, api, Operation.Delete, this.#tubeOf(schedule)) !== false) {
      return undefined
    }
    return [
      ErrorCode.TOPIC_AUTHORIZATION_FAILED,
      'denied: an ACL must allow Delete on the tube of the schedule that has this name'
    ]
  }

  #reject (request: ScheduleRequest, [errorCode, errorMessage]: Rejection, out: Outbox): void {
    this.#respond(request, { errorCode, errorMessage: errorMessage ?? null }, out)
  }

  #respond (request: ScheduleRequest, fields: Partial<SchedulesFound>, out: Outbox): void {
    this.#openBytes -= this.#open.get(request)?.length ?? 0
    this.#open.delete(request)
    out.tell<SchedulesFound>(request.replyTo, {
      kind: 'schedules-found',
      correlation: request.correlation,
      errorCode: ErrorCode.NONE,
      errorMessage: null,
      schedules: [],
      hasMore: false,
      ...fields
    })
  }
}
