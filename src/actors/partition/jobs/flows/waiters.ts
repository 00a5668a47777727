/**
 * Tells waiting clients when their jobs have settled, that is, are done, buried or failed; see {@link WaitJobs}. A
 * job's state is also checked when a client starts to wait for it, because it may have finished already. Waits are kept
 * only in memory, so clients begin them again at a new leader.
 */
import { assert } from '../../../../base/assert.ts'
import { NumberMap } from '../../../../base/collections/number-map.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { Message } from '../../../../base/effect.ts'
import type { Outbox, TimerId } from '../../../../runtime/actor.ts'
import { isOwnerOf } from '../job-access.ts'
import type { JobDependencies } from '../job-dependencies.ts'
import {
  type EndWait,
  type FromClient,
  idleWaitMsMax,
  type JobOutcome,
  type JobStatus,
  reject,
  type WaitJobs
} from '../messages.ts'
import { type Statuses, StatusPage, unknownJob } from './statuses.ts'
import type { ReportLimit } from '../../../../runtime/metrics/shared-limits.ts'

const waitMsMax = 60_000

interface Wait extends FromClient {
  readonly token: number
  /** The client's long-poll request that has no response yet. Undefined between two requests. */
  request: WaitJobs | undefined
  readonly ids: Set<number>
  /** The ended jobs to report next, by id. If a status is undefined, it is looked up when the response is built. */
  readonly settled: Map<number, JobStatus | undefined>
  timer: TimerId | undefined
  /** Identifies the current timer, because a cancelled one may still be delivered. */
  alarm: number
}

/** The timer message that times out a long poll for job results, or drops a wait whose client stopped polling. */
export interface WaitOver extends Message {
  readonly kind: 'wait-over'
  readonly token: number
  readonly alarm: number
}

export interface WaitersOptions extends JobDependencies<'jobLimits' | 'tables' | 'responses'> {
  readonly statuses: Statuses
}

export class Waiters {
  readonly #options: WaitersOptions
  readonly #byToken = new NumberMap<Wait>()
  readonly #byJob = new NumberMap<Wait[]>()
  /** The waiting clients that can be answered now: each has a long poll open, and some of its jobs have ended. */
  readonly #fresh = new Set<Wait>()
  #idCount = 0
  #lastAlarm = 0

  constructor (options: WaitersOptions) {
    this.#options = options
  }

  /** The number of jobs that clients are waiting for. A job in several waits counts once for each. */
  get idCount (): number {
    return this.#idCount
  }
  /** Whether {@link advance} has responses to send to waiting clients. */
  get isDue (): boolean {
    return this.#fresh.size > 0
  }

  take (request: WaitJobs, out: Outbox): void {
    const { token, isNew } = request
    const known = this.#byToken.get(token)
    if (known === undefined ? !isNew : !isOwnerOf(known, request)) {
      return reject(request, ErrorCode.FETCH_SESSION_ID_NOT_FOUND, out)
    }
    if (known === undefined && this.#byToken.size >= this.#options.jobLimits.waitsMax) {
      return reject(request, ErrorCode.THROTTLING_QUOTA_EXCEEDED, out)
    }
    if (isNew && known !== undefined) this.#end(known, out)
    const wait = this.#byToken.get(token) ?? this.#begin(request)
    this.#respond(wait, out)
    for (const id of request.remove) this.#leave(wait, id)
    if (this.#idCount + request.add.length > this.#options.jobLimits.awaitedJobsMax) {
      this.#forget(wait, out)
      return reject(request, ErrorCode.THROTTLING_QUOTA_EXCEEDED, out)
    }
    wait.request = request
    this.#join(wait, request, out)
    this.#setTimer(wait, Math.min(request.waitMs, waitMsMax), out)
    if (wait.settled.size === 0) return
    this.#fresh.add(wait)
    out.turnEnd()
  }

  /** Ends a wait for job results at the client's request, unless another principal started that wait. */
  endForClient (message: EndWait, out: Outbox): void {
    const wait = this.#byToken.get(message.token)
    if (wait !== undefined && isOwnerOf(wait, message)) this.#end(wait, out)
  }

  timeOver ({ token, alarm }: WaitOver, out: Outbox): void {
    const wait = this.#byToken.get(token)
    if (wait?.alarm !== alarm) return
    if (wait.request === undefined) return this.#forget(wait, out)
    // Confirm leadership before reporting that no job has ended, because some may have ended under a newer leader.
    this.#options.responses.confirm(out, () => {
      if (wait.alarm === alarm) this.#respond(wait, out)
    })
  }

  /** Called when a job's state may have changed. If it is done, buried or failed, its waiters will be told. */
  placed (slot: number): void {
    if (this.#idCount === 0) return
    const id = this.#options.tables.slots.id(slot)
    const waits = this.#byJob.get(id)
    if (waits !== undefined && this.#isSettled(slot)) { for (const wait of waits) this.#settle(wait, id, undefined) }
  }

  /** Called when a job was removed from the store. Saves its final status for the clients that wait for it. */
  removed (id: number, tube: string, outcome: JobOutcome, resultDropped = false): void {
    if (this.#idCount === 0) return
    const status: JobStatus = { id, state: 'done', tube, outcome, isGone: true, ...resultDropped && { resultDropped } }
    for (const wait of this.#byJob.get(id) ?? []) this.#settle(wait, id, status)
  }

  /** Sends one response to each waiting client that has ended jobs to be told about. */
  advance (out: Outbox): void {
    if (this.isDue) { for (const wait of this.#fresh) this.#respond(wait, out) }
  }

  /** Rejects all waiting requests after the loss of leadership. */
  stop (out: Outbox): void {
    for (const { request, timer } of this.#byToken.values()) {
      if (request !== undefined) reject(request, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
      if (timer !== undefined) out.cancel(timer)
    }
    this.#byToken.clear()
    this.#byJob.clear()
    this.#fresh.clear()
    this.#idCount = 0
  }

  #begin ({ token, caller }: WaitJobs): Wait {
    const wait: Wait = {
      token,
      caller,
      request: undefined,
      ids: new Set(),
      settled: new Map(),
      timer: undefined,
      alarm: 0
    }
    this.#byToken.set(token, wait)
    return wait
  }

  #join (wait: Wait, request: WaitJobs, out: Outbox): void {
    const { statuses, responses } = this.#options
    const unconfirmed: number[] = []
    for (const id of request.add) {
      if (wait.ids.has(id)) continue
      wait.ids.add(id)
      this.#idCount++
      const waits = this.#byJob.get(id)
      if (waits === undefined) this.#byJob.set(id, [wait])
      else waits.push(wait)
      const slot = statuses.find(request, id)
      if (slot !== -1 && statuses.stateOf(slot) === 'done') this.#settle(wait, id, undefined)
      else if (slot === -1 || this.#isSettled(slot)) unconfirmed.push(id)
    }
    if (unconfirmed.length === 0) return
    // Confirm leadership before reporting a job as unknown, buried or failed, because a newer leader may have created
    // or retried (kicked) the job. A done job needs no such check, because its state can never change.
    responses.confirm(out, () => {
      for (const id of unconfirmed) {
        if (!wait.ids.has(id) || wait.settled.has(id)) continue
        const slot = statuses.find(request, id)
        if (slot === -1) this.#settle(wait, id, unknownJob(id))
        else if (this.#isSettled(slot)) this.#settle(wait, id, undefined)
      }
    })
  }

  #isSettled (slot: number): boolean {
    const state = this.#options.statuses.stateOf(slot)
    return state === 'done' || state === 'buried' || state === 'failed'
  }

  #settle (wait: Wait, id: number, status: JobStatus | undefined): void {
    wait.settled.set(id, status)
    if (wait.request !== undefined) this.#fresh.add(wait)
  }

  /** Answers the client's open request, if any, with the jobs that have ended, and stops watching those jobs. */
  #respond (wait: Wait, out: Outbox): void {
    const { statuses, responses } = this.#options
    const { request, settled } = wait
    if (request === undefined) return
    const slots = this.#options.tables.slots
    const page = new StatusPage()
    for (const [id, status] of settled) {
      if (page.isFull) break
      const slot = status === undefined ? slots.find(id) : -1
      // A buried job may have been made ready again (kicked) in the meantime. The client then keeps waiting for it.
      if (slot !== -1 && !this.#isSettled(slot)) {
        settled.delete(id)
        continue
      }
      const tube = slot === -1 ? status?.tube ?? '' : slots.jobs!.tube(slot)
      if (tube === '' || !statuses.mayRead(request, tube)) page.add(unknownJob(id))
      else if (status !== undefined) page.add(status)
      else statuses.describe(request, slot, page)
      this.#leave(wait, id)
    }
    wait.request = undefined
    this.#fresh.delete(wait)
    this.#setTimer(wait, idleWaitMsMax, out)
    responses.open.add(request)
    statuses.send(request, page, settled.size > 0, out)
  }

  #setTimer (wait: Wait, delayMs: number, out: Outbox): void {
    if (wait.timer !== undefined) out.cancel(wait.timer)
    const alarm = wait.alarm = ++this.#lastAlarm
    wait.timer = out.timer<WaitOver>(Math.max(0, delayMs), { kind: 'wait-over', token: wait.token, alarm })
  }

  #leave (wait: Wait, id: number): void {
    if (!wait.ids.delete(id)) return
    wait.settled.delete(id)
    this.#idCount--
    const waits = this.#byJob.get(id)!
    if (waits.length === 1) this.#byJob.delete(id)
    else waits.splice(waits.indexOf(wait), 1)
  }

  #end (wait: Wait, out: Outbox): void {
    this.#respond(wait, out)
    this.#forget(wait, out)
  }

  /** Discards a wait with its job ids and its timer. Any open request must have been answered already. */
  #forget (wait: Wait, out: Outbox): void {
    for (const id of wait.ids) this.#leave(wait, id)
    if (wait.timer !== undefined) out.cancel(wait.timer)
    this.#byToken.delete(wait.token)
  }

  measureLimits (report: ReportLimit): void {
    const { tables: { slots }, jobLimits } = this.#options
    // A wait counts for the tube of its first job.
    const by = (amountOf: (wait: Wait) => number) => () =>
      this.#byToken.values().flatMap(wait => {
        const slot = slots.find(wait.ids.values().next().value ?? 0)
        return slot === -1 ? [] : [[slots.jobs!.tube(slot), amountOf(wait)] as const]
      })
    report('result_waits', this.#byToken.size, jobLimits.waitsMax, by(() => 1))
    report('awaited_jobs', this.#idCount, jobLimits.awaitedJobsMax, by(wait => wait.ids.size))
  }

  checkInvariants (): void {
    const waits = this.#byToken.values()
    for (const wait of waits) {
      const { request, ids, settled, timer } = wait
      assert(timer !== undefined, 'a wait has a bound, also between its requests')
      assert(settled.keys().every(id => ids.has(id)), 'only awaited jobs are reported')
      assert(ids.keys().every(id => this.#byJob.get(id)?.includes(wait) === true), 'a job knows each wait for it')
      assert(this.#fresh.has(wait) === (request !== undefined && settled.size > 0), 'a settled job ends the request')
    }
    assert(this.#idCount === waits.reduce((sum, { ids }) => sum + ids.size, 0), 'the count of ids covers all waits')
    const byJob = this.#byJob.values()
    assert(
      byJob.every(({ length }) => length > 0) && byJob.flat().length === this.#idCount,
      'a job knows no other wait'
    )
  }
}
