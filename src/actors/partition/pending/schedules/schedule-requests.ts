/**
 * Serves the requests for schedules: it validates and authorizes each, finds its schedule, and waits until no other
 * operation is using that schedule.
 *
 * ```
 *  request -> checked -> ReadIndex -> list                          respond at once
 *                                  -> set, delete, pause, resume    ScheduleChanges
 *                                  -> show, trigger                 body read -> respond, or ScheduleChanges
 *                                  -> any with a version            body read -> compared -> as above
 * ```
 */
import { assert } from '../../../../base/assert.ts'
import { nameIn, Operation } from '../../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { normalCron } from '../../../../base/timing/cron.ts'
import { afterSet } from '../../../../protocol/domain/schedules/progression.ts'
import { Timetable } from '../../../../protocol/domain/schedules/timetable.ts'
import { ambiguityText, scheduleNameProblem, timingProblem } from '../../../../protocol/domain/schedules/timing.ts'
import { denialText, scheduleExistsText, scheduleTubes } from '../../../../protocol/domain/refusal-texts.ts'
import { bodyHeadBytes } from '../../../../storage/pending/body.ts'
import { ReadIndexQueue } from '../../../../replication/replica/read-index-queue.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import type { ListSchedules, RunTemplate, ScheduleRequest, SchedulesFound, SeenSchedule } from '../../messages.ts'
import { readBodies, type SlotBodies } from '../slot-bodies.ts'
import { cronTickWork, type ScheduleDependencies } from './dependencies.ts'
import type { Receipts } from './receipts.ts'
import { flowTubesOf, type Rejection } from './runs.ts'
import { type Call, type NamedRequest, ScheduleChanges } from './schedule-changes.ts'
import { describeTicks, type Schedule, type ScheduleTable } from './schedule-table.ts'
import type { ScheduleBodiesRead } from './ticks.ts'
import type { WallMs } from '../../../../base/timing/dates.ts'

/** Further open requests of a partition get THROTTLING_QUOTA_EXCEEDED. */
const openMax = 1000
const openBytesMax = 32 << 20
const pageMax = 200
const readsMax = 4
const noBytes = new Uint8Array(0)
const notLeader: Rejection = [ErrorCode.NOT_LEADER_OR_FOLLOWER]
const forgotten: Rejection = [ErrorCode.REQUEST_TIMED_OUT, 'an earlier attempt of this call may have taken effect']
const changed: Rejection = [ErrorCode.INVALID_UPDATE_VERSION, 'the schedule has changed since it was read']
const exists: Rejection = [ErrorCode.DUPLICATE_RESOURCE, scheduleExistsText]
const apis = {
  'set-schedule': 'scheduleSet',
  'delete-schedule': 'scheduleDelete',
  'control-schedule': 'scheduleControl'
}
const operations = {
  'set-schedule': Operation.Write,
  'delete-schedule': Operation.Delete,
  show: Operation.Read,
  find: Operation.Write,
  pause: Operation.Alter,
  resume: Operation.Alter,
  trigger: Operation.Write
}

const operationOf = (request: NamedRequest): Operation =>
  operations[request.kind === 'control-schedule' ? request.action : request.kind]

export class ScheduleRequests {
  readonly #dependencies: ScheduleDependencies
  readonly #table: ScheduleTable
  readonly #receipts: Receipts
  readonly #changes: ScheduleChanges
  readonly #reads = new Map<SlotBodies, { readonly request: NamedRequest, readonly schedule: Schedule }>()
  /** Maps each unanswered request to the payload that it wants to store. */
  readonly #open = new Map<ScheduleRequest, Uint8Array>()
  #openBytes = 0
  readonly #unconfirmed: ReadIndexQueue<ScheduleRequest>
  /** Requests for which leadership is confirmed, oldest first. They await a locked schedule or the event loop. */
  #waiting: ScheduleRequest[] = []

  constructor (dependencies: ScheduleDependencies, table: ScheduleTable, receipts: Receipts) {
    this.#dependencies = dependencies
    this.#table = table
    this.#receipts = receipts
    this.#changes = new ScheduleChanges(dependencies, table, receipts)
    this.#unconfirmed = new ReadIndexQueue(dependencies.replica)
  }

  get count (): number {
    return this.#open.size
  }

  /** Queues a request, or rejects it and returns false. The leader must have committed a log entry in its own term. */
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
    const payload = isSet ? this.#dependencies.runs.payloadOf(received.template) : noBytes
    this.#open.set(request, payload)
    this.#openBytes += payload.length
    this.#unconfirmed.add(request, out)
    out.turnEnd()
    return true
  }

  /**
   * Serves the requests that are ready. Returns whether some must wait for the next event loop turn.
   * @param yields whether a request for a schedule that is due must wait until the schedule has run
   */
  advance (dateMs: WallMs, out: Outbox, yields: boolean): boolean {
    const { store, share } = this.#dependencies
    while (this.#unconfirmed.hasReady(store().end)) this.#waiting.push(this.#unconfirmed.take())
    if (this.#waiting.length === 0) return false
    this.#waiting = this.#waiting.filter(request => !this.#serve(request, dateMs, out, yields))
    return this.#waiting.length > 0 && share.isSpent
  }

  /** Resumes a request once its schedule's payload has been read from disk. Returns false if none was waiting. */
  bodyRead (round: SlotBodies, dateMs: WallMs, out: Outbox): boolean {
    const read = this.#reads.get(round)
    if (read === undefined) return false
    this.#reads.delete(round)
    const { request, schedule } = read
    const rejection = this.#useBody(this.#callOf(request, dateMs, out), schedule, round.bodies[0])
    if (rejection !== undefined) this.#reject(request, rejection, out)
    // A request that is still unanswered has written a change. Keep the schedule locked until that change is applied.
    if (this.#open.has(request)) return true
    this.#dependencies.busy.free(round.slots[0]!, out)
    this.#table.release(schedule)
    return true
  }

  /** Rejects all requests after the loss of leadership. Those already written may still take effect. */
  stop (out: Outbox): void {
    for (const request of this.#open.keys()) this.#reject(request, notLeader, out)
  }

  checkInvariants (): void {
    const bytes = this.#open.values().reduce((sum, payload) => sum + payload.length, 0)
    assert(this.#openBytes === bytes, 'the payloads of the open requests are counted')
    assert(this.#open.size <= openMax && this.#reads.size <= readsMax, 'the open requests and reads are bounded')
    assert(this.#waiting.every(request => this.#open.has(request)), 'only an open request waits')
    for (const { schedule } of this.#reads.values()) assert(schedule.isHeld, 'a schedule is held while it is read')
  }

  #problem (request: ScheduleRequest): Rejection | undefined {
    const { runs, zones } = this.#dependencies
    if (runs.access?.canDecide(request) === false) return notLeader
    if (this.#open.size >= openMax || this.#openBytes >= openBytesMax) return [ErrorCode.THROTTLING_QUOTA_EXCEEDED]
    if (request.kind !== 'set-schedule') return undefined
    const { name, timing, template } = request
    const problem = scheduleNameProblem(name) ?? timingProblem(timing, zones)
    if (problem !== undefined) return [ErrorCode.INVALID_REQUEST, problem]
    return runs.check(request) ?? this.#flowDenial(request, template)
  }

  /** Serves a request, or returns false if it has to wait. */
  #serve (request: ScheduleRequest, dateMs: WallMs, out: Outbox, yields: boolean): boolean {
    const { busy, share } = this.#dependencies
    if (request.kind === 'list-schedules') {
      if (share.isSpent) return false
      this.#list(request, dateMs, out)
      return true
    }
    const earlier = request.retry ? this.#receipts.find(request.retry, dateMs) : 'new'
    const [schedule, other] = this.#meant(request)
    if (earlier === 'in-flight' || this.#reads.size === readsMax) return false
    if (schedule !== undefined) {
      // A write in flight may record that the schedule has run. Wait, because overwriting it would repeat that run.
      if (schedule.isHeld || busy.has(this.#table.slotOf(schedule))) return false
      if (yields && !schedule.hasTicked && schedule.rank <= dateMs) return false
    }
    const call = this.#callOf(request, dateMs, out)
    if (typeof earlier === 'number') this.#repeat(call, schedule, earlier)
    else {
      const rejection = earlier === 'forgotten' ? forgotten : this.#start(call, schedule, other)
      if (rejection !== undefined) this.#reject(request, rejection, out)
    }
    return true
  }

  #callOf<Request extends NamedRequest> (request: Request, dateMs: WallMs, out: Outbox): Call<Request> {
    return { request, dateMs, out, respond: (fields, out) => this.#respond(request, fields, out) }
  }

  /** Finds the requested schedule. A second result means that the client has access to several with that name. */
  #meant (request: NamedRequest): Array<Schedule | undefined> {
    const named = this.#table.named(request.name)
    const { tube } = request.kind === 'set-schedule' ? request.template : request
    if (tube !== '') return [named.get(tube)]
    const own = named.values().filter(one =>
      this.#shows(request, one) || this.#shows(request, one, operationOf(request)) || this.#deletesOwn(request, one)
    )
    // An "access denied" error reveals that the schedule exists. So it goes only to a client that has Describe and
    // tries to change the schedule. Any other client without access is told that there is no such schedule.
    const denied = operationOf(request) === Operation.Read
      ? undefined
      : named.values().find(one => this.#shows(request, one, Operation.Describe))
    const [first = denied, second] = own
    return [first, second]
  }

  /** Whether the owner is deleting its own schedule. That needs only Write, the same right as creating it. */
  #deletesOwn (request: NamedRequest, schedule: Schedule): boolean {
    return request.kind === 'delete-schedule' && schedule.ownership?.owner.principal === request.caller?.principal &&
      this.#shows(request, schedule, Operation.Write)
  }

  #start (call: Call, schedule: Schedule | undefined, other: Schedule | undefined): Rejection | undefined {
    const { request } = call
    if (!this.#dependencies.replica.canAppend) return notLeader
    const isConditional = typeof request.ifVersion === 'string'
    if (request.kind === 'set-schedule') {
      if (schedule !== undefined && isConditional) return request.ifVersion ? this.#read(call, schedule) : exists
      if (request.ifVersion) return changed
      const namesake = schedule
        ? undefined
        : this.#table.named(request.name).values().find(one => this.#shows(request, one))
      const respond: Call['respond'] = (fields, out) =>
        call.respond({ ...fields, otherTube: namesake?.tube ?? '' }, out)
      return this.#changes.set({ ...call, request, respond }, schedule, this.#open.get(request)!)
    }
    if (schedule === undefined) return [ErrorCode.NONE]
    if (other !== undefined) {
      return [ErrorCode.INVALID_REQUEST, ambiguityText(request.name, [schedule.tube, other.tube].sort())]
    }
    const denial = this.#deletesOwn(request, schedule)
      ? undefined
      : this.#denial(request, [schedule.tube], scheduleTubes.owner)
    if (denial !== undefined) return denial
    const usesBody = request.kind === 'control-schedule' && (request.action === 'show' || request.action === 'trigger')
    return usesBody || isConditional ? this.#read(call, schedule) : this.#act(call, schedule, noBytes)
  }

  /** Locks the schedule, so that nothing changes it between the read of its body and the use. */
  #read ({ request, out }: Call, schedule: Schedule): undefined {
    const { store, replica, reads } = this.#dependencies
    const round = { slots: [this.#table.slotOf(schedule)], bodies: [] }
    const finished: ScheduleBodiesRead = { kind: 'schedule-bodies-read', round }
    this.#changes.hold(schedule)
    this.#reads.set(round, { request, schedule })
    out.effect(readBodies(round, store(), replica, reads, finished))
  }

  #useBody (call: Call, schedule: Schedule, body: Uint8Array | undefined): Rejection | undefined {
    if (body === undefined) return [ErrorCode.KAFKA_STORAGE_ERROR, 'the body of the schedule cannot be read']
    if (!this.#dependencies.replica.canAppend) return notLeader
    const [{ ifVersion }, payload] = [call.request, body.subarray(bodyHeadBytes)]
    if (typeof ifVersion === 'string' && ifVersion !== this.#table.versionOf(schedule, payload)) return changed
    return this.#act(call, schedule, payload)
  }

  /** @param payload  the stored payload, which deleting, pausing and finding do not need */
  #act (call: Call, schedule: Schedule, payload: Uint8Array): Rejection | undefined {
    const { request, dateMs, out } = call
    if (request.kind === 'set-schedule') {
      return this.#changes.set({ ...call, request }, schedule, this.#open.get(request)!, payload)
    }
    if (request.kind === 'delete-schedule') return this.#changes.delete(call, schedule)
    const { action } = request
    if (action === 'pause' || action === 'resume') return this.#changes.setPaused(call, schedule, action === 'pause')
    const template = action === 'find'
      ? undefined
      : this.#dependencies.runs.templateOf(this.#table.slotOf(schedule), payload)
    const denial = template && this.#flowDenial(request, template)
    if (denial !== undefined) return denial
    if (action === 'trigger') return this.#changes.trigger(call, schedule, payload)
    const shown = template && { template, version: this.#table.versionOf(schedule, payload) }
    call.respond({ schedules: [this.#table.describe(schedule, dateMs)], ...shown }, out)
    return undefined
  }

  /** Answers a retry of a call that already took effect. A retried `set` returns its schedule even after a deletion. */
  #repeat ({ request, dateMs, out, respond }: Call, schedule: Schedule | undefined, run: number): void {
    const schedules: SeenSchedule[] = []
    if (schedule !== undefined && this.#shows(request, schedule, operationOf(request))) {
      schedules.push(this.#table.describe(schedule, dateMs))
    } else if (request.kind === 'set-schedule') {
      const table = new Timetable(request.timing, this.#dependencies.zones)
      const ticks = describeTicks(table, afterSet(table, dateMs, undefined), dateMs)
      schedules.push({
        name: request.name,
        tube: request.template.tube,
        bytes: this.#open.get(request)!.length,
        ...ticks
      })
    }
    respond({ schedules, run, isRepeated: true }, out)
  }

  #list (request: ListSchedules, dateMs: WallMs, out: Outbox): void {
    const { after, afterTube = null, page = null } = request
    const limit = Math.max(1, Math.min(page?.limit ?? pageMax, pageMax))
    const search = page?.search.toLowerCase() ?? ''
    const splitsNames = afterTube !== null || page !== null
    // A new schedule is listed once it is committed.
    const isListed = (one: Schedule): boolean =>
      one.timetable !== undefined && one.tube === (request.tube || one.tube) &&
      one.name.toLowerCase().includes(search) && this.#shows(request, one)
    const counted = page && { total: this.#table.sorted.filter(isListed).length }
    const schedules: SeenSchedule[] = []
    for (const schedule of this.#table.sorted) {
      const { name, tube } = schedule
      if (name < after || (name === after && page?.includesAfter !== true && tube <= (afterTube ?? tube))) continue
      if (!isListed(schedule)) continue
      if (schedules.length >= limit && (splitsNames || name !== schedules.at(-1)!.name)) {
        return this.#respond(request, { schedules, hasMore: true, ...counted }, out)
      }
      this.#dependencies.share.spend(2 * cronTickWork, true)
      schedules.push(this.#table.describe(schedule, dateMs))
    }
    this.#respond(request, { schedules, ...counted }, out)
  }

  #shows (request: ScheduleRequest, { tube }: Schedule, operation: Operation = Operation.Read): boolean {
    return this.#dependencies.runs.access?.shows(request, operation, tube) !== false
  }

  #flowDenial (request: NamedRequest, template: RunTemplate): Rejection | undefined {
    return this.#denial(request, flowTubesOf(template), scheduleTubes.flow)
  }

  /** Returns an error unless the ACLs allow the request on all `tubes`. The error reveals no tube names. */
  #denial (request: NamedRequest, tubes: readonly string[], which: string): Rejection | undefined {
    const [{ access }, operation] = [this.#dependencies.runs, operationOf(request)]
    if (tubes.every(tube => access?.allows(request, apis[request.kind], operation, tube) !== false)) return undefined
    return [ErrorCode.TOPIC_AUTHORIZATION_FAILED, denialText(nameIn(Operation, operation), which)]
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
