/**
 * Writes clients' changes to schedules. The caller has checked the ACLs, and that no other change is in flight. Each
 * change is written atomically with a record by which a retry is recognized. The reply is sent once both are applied.
 */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { PendingStatus } from '../../../../protocol/domain/pending-status.ts'
import {
  afterPause,
  afterRun,
  afterSet,
  lossOfChange,
  planTrigger
} from '../../../../protocol/domain/schedules/progression.ts'
import { Timetable } from '../../../../protocol/domain/schedules/timetable.ts'
import {
  catchesUpAfterPause,
  hasSameTicks,
  ruleOf,
  schedulesMax
} from '../../../../protocol/domain/schedules/timing.ts'
import type { JobColumns } from '../../../../storage/pending/entries.ts'
import { SlotState } from '../../../../storage/pending/slots.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import type { ControlSchedule, DeleteSchedule, SchedulesFound, SetSchedule } from '../../messages.ts'
import { ownerColumn } from './owners.ts'
import type { ScheduleDependencies } from './dependencies.ts'
import type { Receipts } from './receipts.ts'
import { needsPacking, type Rejection } from './runs.ts'
import { writeBody } from '../slot-bodies.ts'
import type { Schedule, ScheduleTable } from './schedule-table.ts'
import type { WallMs } from '../../../../base/timing/dates.ts'
import { type Due, fixedDeadline, machineColumns } from '../../../../storage/pending/deadlines.ts'

export type NamedRequest = SetSchedule | DeleteSchedule | ControlSchedule

/** A schedule request that is being served, with the current time and the function that responds to it. */
export interface Call<Request extends NamedRequest = NamedRequest> {
  readonly request: Request
  readonly dateMs: WallMs
  readonly out: Outbox
  readonly respond: (fields: Partial<SchedulesFound>, out: Outbox) => void
}

export class ScheduleChanges {
  readonly #dependencies: ScheduleDependencies
  readonly #table: ScheduleTable
  readonly #receipts: Receipts

  constructor (dependencies: ScheduleDependencies, table: ScheduleTable, receipts: Receipts) {
    this.#dependencies = dependencies
    this.#table = table
    this.#receipts = receipts
  }

  /** @param stored  the existing schedule's payload, if it has been read */
  set (
    call: Call<SetSchedule>,
    existing: Schedule | undefined,
    payload: Uint8Array,
    stored?: Uint8Array
  ): Rejection | undefined {
    const { entries, zones, time } = this.#dependencies
    const { request: { name, timing, template, sender }, dateMs } = call
    const { tube, priority, ttrMs, jobKey: key, keepMs } = template
    const rejection = this.#setProblem(call.request, existing)
    if (rejection !== undefined) return rejection
    if (sender !== undefined) this.#dependencies.ownerRights?.charge(sender, payload.length)
    const previous = existing && { table: existing.timetable!, before: this.#table.progressionOf(existing) }
    const droppedBefore = previous?.before.droppedTicks ?? 0
    const isNewTiming = previous === undefined || !hasSameTicks(previous.table.timing, timing)
    // A new timing goes by the machine's clock, so it must not wait for a date that the estimate has reached.
    // An unchanged timing, as workers set it at their start, stays with its clock and keeps the runs that it misses.
    const mark = isNewTiming ? machineColumns(time.jump) : undefined
    const nowMs = mark === undefined ? dateMs : time.dueMs - time.leadMs
    if (previous !== undefined && mark !== undefined) {
      const { position } = previous.before
      previous.before = { ...previous.before, position: { ...position, sinceMs: Math.min(position.sinceMs, nowMs) } }
    }
    const after = afterSet(new Timetable(timing, zones), nowMs, previous)
    if (existing !== undefined) this.hold(existing)
    const schedule = existing ?? this.#table.add(name, tube)
    const packing = needsPacking(template) && { isPacked: 1 }
    const keepsOwner = stored !== undefined && this.#keepsOwner(call.request, schedule, payload, stored)
    const owner = keepsOwner ? schedule.ownership?.owner : sender
    const owning = owner !== undefined && { owner: ownerColumn(owner, template) }
    this.#table.owners.forget(schedule)
    const columns: JobColumns & Due = {
      due: fixedDeadline(after.position.dueMs),
      state: SlotState.schedule,
      priority,
      attempts: 0,
      token: 0,
      idempotencyKey: '',
      tube,
      ttrMs,
      optional: {
        name,
        rule: ruleOf(timing),
        key,
        keepMs,
        ...packing,
        ...owning,
        ...this.#table.columnsOf(after, mark ?? this.#table.jumpColumnsOf(schedule, after))
      }
    }
    // Despite the name, `relocated` moves nothing here. It creates or overwrites the stored schedule with this id.
    entries.relocated(schedule.id, columns, writeBody(entries, payload, dateMs))
    return this.#commit(call, schedule, 0, () => this.#dropped(schedule, after.droppedTicks - droppedBefore, dateMs))
  }

  delete (call: Call, schedule: Schedule): undefined {
    const schedules = [this.#table.describe(schedule, call.dateMs)]
    this.hold(schedule)
    this.#dependencies.entries.finish(schedule.id, PendingStatus.unknown, 0)
    return this.#commit({ ...call, respond: (_, out) => call.respond({ schedules }, out) }, schedule, 0, () => {})
  }

  setPaused (call: Call, schedule: Schedule, isPaused: boolean): undefined {
    // A pause drops only the runs that are overdue for certain.
    const dateMs = this.#table.dateFor(schedule, isPaused ? this.#dependencies.time.dueMs : call.dateMs)
    const before = this.#table.progressionOf(schedule)
    const after = afterPause(schedule.timetable!, before, dateMs, isPaused)
    const startsNow = before.isPaused && !catchesUpAfterPause(schedule.timetable!.timing)
    this.hold(schedule)
    const droppedTicks = this.#table.change(schedule, after, this.#table.jumpColumnsOf(schedule, after, startsNow))
    return this.#commit(call, schedule, 0, () => this.#dropped(schedule, droppedTicks, call.dateMs))
  }

  /** Runs a schedule now, at a client's request. The caller has already locked the schedule to read its payload. */
  trigger (call: Call, schedule: Schedule, payload: Uint8Array): Rejection | undefined {
    const { runs, space, memory, entries, events, time } = this.#dependencies
    const { dateMs } = call
    const slot = this.#table.slotOf(schedule)
    if (space.isShort) return [ErrorCode.KAFKA_STORAGE_ERROR, 'the disk is too full to store a run']
    const problem = runs.fits(slot, payload)
      ? runs.pauseReason
      : runs.quotaRefusal?.(slot, payload) ?? memory.shortage()?.text ?? 'the job queue is full'
    if (problem !== undefined) return [ErrorCode.POLICY_VIOLATION, problem]
    const rejection = this.#table.owners.admitTrigger(schedule, slot, payload, call.request.sender)
    if (rejection !== undefined) return rejection
    const [before, isRunning] = [this.#table.progressionOf(schedule), runs.isRunning(slot)]
    // A scheduled job's idempotency key contains its due time. If that key is taken, try again with a later time.
    const nowMs = this.#table.dateFor(schedule, time.dueMs)
    for (let notBeforeMs = this.#table.dateFor(schedule, dateMs);;) {
      const plan = planTrigger(schedule.timetable!, before, { nowMs, isRunning, notBeforeMs })
      const run = runs.start({ slot, name: schedule.name, tickMs: plan.tickMs, payload }, entries, dateMs)
      notBeforeMs = plan.tickMs + 1
      if (run === undefined) continue
      this.#table.change(schedule, afterRun(plan, run.id), this.#table.jumpColumnsOf(schedule, before))
      return this.#commit(call, schedule, run.id, () => {
        run.applied?.()
        events.ticked(1, 0)
      })
    }
  }

  /** Locks a schedule, unless the request has already locked it to read its payload. */
  hold (schedule: Schedule): void {
    if (schedule.isHeld) return
    schedule.hasTicked = false
    this.#table.hold(schedule)
    this.#dependencies.busy.add(this.#table.slotOf(schedule))
  }

  #keepsOwner (request: SetSchedule, schedule: Schedule, payload: Uint8Array, stored: Uint8Array): boolean {
    if (request.keepsOwner !== 'if-same-content') return request.keepsOwner === 'always'
    // The same bytes are another job once they are read as a packed flow.
    const wasPacked = this.#dependencies.store().slots.optional.number(this.#table.slotOf(schedule), 'isPacked') === 1
    return wasPacked === needsPacking(request.template) && Buffer.compare(payload, stored) === 0
  }

  #dropped (schedule: Schedule, ticks: number, dateMs: number): void {
    this.#dependencies.events.ticked(0, ticks)
    const loss = schedule.timetable && lossOfChange(schedule.timetable.timing, ticks)
    if (loss !== undefined) this.#table.reportLoss(schedule, loss, dateMs)
  }

  #setProblem ({ template: { tube } }: SetSchedule, existing: Schedule | undefined): Rejection | undefined {
    const { space, memory } = this.#dependencies
    // Updating a schedule requires less free disk space than creating one. Workers set their schedules at startup, and
    // must be able to start on a nearly full disk to clear the backlog.
    const isShort = existing === undefined ? space.isShort : space.isShortForClaims
    if (isShort) return [ErrorCode.KAFKA_STORAGE_ERROR, 'the disk is too full to store a schedule']
    if (existing !== undefined) return undefined
    if (this.#table.count >= schedulesMax) {
      return [
        ErrorCode.POLICY_VIOLATION,
        `a partition or job queue has at most ${schedulesMax} schedules: delete some, or use delays for single events`
      ]
    }
    const refusal = memory.refusal('schedules', {
      table: this,
      held: this.#table.count,
      added: 1,
      quota: { kind: 'schedules', name: tube || undefined, usedOf: quota => this.#table.countUnder(quota), added: 1 }
    })
    return refusal && [refusal.errorCode, refusal.text]
  }

  #commit (
    { request: { retry }, dateMs, out, respond }: Call,
    schedule: Schedule,
    run: number,
    applied: () => void
  ): undefined {
    const { runs, entries, whenApplied } = this.#dependencies
    const table = this.#table
    if (retry) this.#receipts.write(retry, { id: table.takeId(), tube: schedule.tube, run }, dateMs)
    whenApplied(runs.append(entries, dateMs, out), out => {
      table.release(schedule)
      applied()
      respond({ run, schedules: table.slotOf(schedule) === -1 ? [] : [table.describe(schedule, dateMs)] }, out)
    })
    return undefined
  }
}
