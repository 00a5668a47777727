/**
 * Runs the schedules that are due; each due time is called a tick. One atomic write advances a schedule and stores the
 * resulting message or job (the run), so a new leader has both or neither.
 *
 * ```
 *  due -> picked, step computed -> bodies read -> [ change | run ] appended -> applied: due again, or later
 * ```
 * A due schedule is locked in both the index and the store once it is picked, so it advances only once per commit.
 */
import { assert } from '../../../../base/assert.ts'
import type { Message } from '../../../../base/effect.ts'
import { afterRun, lossOfStep, type Plan, planStep } from '../../../../protocol/domain/schedules/progression.ts'
import { bodyHeadBytes } from '../../../../storage/pending/body.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import { readBodies, reportUnread, type SlotBodies } from '../slot-bodies.ts'
import { WriteWindow } from '../write-window.ts'
import { cronTickWork, type ScheduleDependencies } from './dependencies.ts'
import type { Schedule, ScheduleTable } from './schedule-table.ts'
import type { DueMs } from '../../../../base/timing/dates.ts'

/** How long due schedules wait before trying again when too many earlier writes have not reached the disk yet. */
const windowMs = 5
/** The retry delay after a failed read, while the disk or the queue is full, or while schedules may not run. */
const retryMs = 1000
/** How many schedules that wait for their previous job to end are checked at once. The rest are checked later. */
const turnChecksMax = 4
/** Counting missed runs takes at most about as long as this many cron lookups, so the CPU budget is charged no more. */
const countingTicksMax = 32

interface Picked {
  readonly schedule: Schedule
  readonly slot: number
  readonly plan: Plan
}

interface Round extends SlotBodies {
  readonly picked: readonly Picked[]
  bytes: number
}

export interface ScheduleBodiesRead extends Message {
  readonly kind: 'schedule-bodies-read'
  readonly round: SlotBodies
}

export class Ticks {
  /** Whether schedules are due, and wait only for the next event loop turn or for memory. */
  isBehind = false
  readonly #dependencies: ScheduleDependencies
  readonly #table: ScheduleTable
  readonly #window: WriteWindow
  /** The schedules that are due, but must wait until the job of their previous run has ended. */
  readonly #awaitingTurn = new Set<Schedule>()
  #reading: Round | undefined
  #isPaused = false
  /** The time since which this leader could run schedules without a break. It is reset whenever it cannot write. */
  #ableFromMs = Infinity

  constructor (dependencies: ScheduleDependencies, table: ScheduleTable) {
    this.#dependencies = dependencies
    this.#table = table
    this.#window = new WriteWindow(dependencies.replica.log, dependencies.share)
  }

  /** Starts to run the due schedules. Returns the longest time in milliseconds until it must be called again. */
  advance (dateMs: DueMs, out: Outbox): number {
    const { replica, share, space, runs } = this.#dependencies
    this.#window.advance()
    this.isBehind = false
    this.#ableFromMs = Math.min(this.#ableFromMs, dateMs)
    if (this.#awaitingTurn.size > 0) this.#checkTurns()
    while (this.#reading === undefined) {
      const waitMs = (this.#table.first?.rank ?? Infinity) - dateMs
      if (waitMs > 0) return waitMs
      if (!replica.canAppend || space.isShort || !runs.hasCapacity || this.#checkPaused()) {
        this.#ableFromMs = dateMs
        return retryMs
      }
      this.isBehind = share.isSpent || !this.#window.isOpen
      if (this.isBehind) return share.isSpent ? 0 : windowMs
      this.#read(this.#pick(dateMs), out)
    }
    return Infinity
  }

  bodiesRead (event: ScheduleBodiesRead, dateMs: DueMs, out: Outbox): void {
    const round = this.#reading
    if (round !== event.round) return
    this.#reading = undefined
    const { replica, runs, entries, store, whenApplied } = this.#dependencies
    const written: Array<() => void> = []
    const unread: number[] = []
    for (const [index, picked] of round.picked.entries()) {
      const payload = round.bodies[index]?.subarray(bodyHeadBytes)
      if (payload === undefined) {
        unread.push(picked.slot)
        this.#putBack(picked, dateMs + retryMs, out)
      } else if (!replica.canAppend || !runs.hasCapacity) this.#putBack(picked, 0, out)
      else if (!this.#table.owners.allows(picked.schedule, picked.slot, payload)) {
        this.#putBack(picked, dateMs + retryMs, out)
      } else if (runs.fits(picked.slot, payload)) written.push(this.#write(picked, payload, dateMs))
      else {
        const quota = runs.quotaRefusal?.(picked.slot, payload)
        const cause = quota === undefined ? ' until the job queue has capacity for it' : `, because ${quota}`
        this.#table.warn(picked.schedule, 'capacity', `its run waits${cause}`, dateMs)
        this.#putBack(picked, dateMs + retryMs, out)
      }
    }
    if (written.length > 0) whenApplied(runs.append(entries, dateMs, out), () => written.forEach(applied => applied()))
    this.#window.appended(round.bytes)
    if (replica.canAppend) reportUnread(unread, store().slots, replica, out)
  }

  stop (): void {
    this.#reading = undefined
    this.#window.clear()
  }

  checkInvariants (): void {
    this.#window.checkInvariants(this.#reading?.bytes ?? 0)
    for (const { schedule, slot } of this.#reading?.picked ?? []) {
      assert(
        schedule.isHeld && this.#dependencies.busy.has(slot),
        'a picked schedule is locked in the index and in the store'
      )
    }
  }

  /** Returns whether the running of all schedules is paused, and logs a warning when a pause begins. */
  #checkPaused (): boolean {
    const { runs: { pauseReason }, events } = this.#dependencies
    if (pauseReason !== undefined && !this.#isPaused) events.warn(this.#table.first!, pauseReason)
    this.#isPaused = pauseReason !== undefined
    return this.#isPaused
  }

  /** Requeues the schedules that were waiting for their previous job, if that job has now finished. */
  #checkTurns (): void {
    const table = this.#table
    for (let left = Math.min(turnChecksMax, this.#awaitingTurn.size); left > 0; left--) {
      const schedule = this.#awaitingTurn.values().next().value!
      this.#awaitingTurn.delete(schedule)
      if (schedule.isHeld) continue
      if (this.#dependencies.runs.isRunning(table.slotOf(schedule))) this.#awaitingTurn.add(schedule)
      else {
        table.hold(schedule)
        table.release(schedule)
      }
    }
  }

  #pick (dateMs: DueMs): Picked[] {
    const { busy, share, runs } = this.#dependencies
    const { slots } = this.#dependencies.store()
    const table = this.#table
    const picked: Picked[] = []
    while (table.first !== undefined && table.first.rank <= dateMs && !share.isSpent) {
      const schedule = table.first
      const slot = table.slotOf(schedule)
      table.hold(schedule)
      // The schedule is locked while its payload is copied out of an old log segment, so retry when that is done.
      if (busy.has(slot)) {
        busy.wait(slot, () => table.release(schedule))
        continue
      }
      if (!table.owners.allows(schedule, slot)) {
        this.#postpone(schedule, dateMs + retryMs)
        continue
      }
      const leadMs = table.leadOf(schedule)
      const nowMs = table.owners.judgedAt(schedule, slot, dateMs) - leadMs
      const [timetable, before] = [schedule.timetable!, table.progressionOf(schedule)]
      const situation = { nowMs, isRunning: runs.isRunning(slot), ableFromMs: this.#ableFromMs - leadMs }
      const plan = table.correctionOf(schedule) ?? planStep(timetable, before, situation)
      if (plan === undefined) {
        table.release(schedule, Math.max(dateMs + 1, Math.min(dateMs + retryMs, before.freshMs + leadMs)))
        this.#awaitingTurn.add(schedule)
        continue
      }
      const work = timetable.timing.cron === '' ? 0 : cronTickWork * Math.min(1 + plan.missedTicks, countingTicksMax)
      const quotaMs = plan.tickMs === undefined ? 0 : table.owners.payTick(schedule, slot, dateMs)
      if (quotaMs > 0) {
        if (quotaMs > retryMs) table.warn(schedule, 'quota', "its ticks wait for its owner's produce quota", dateMs)
        this.#postpone(schedule, dateMs + Math.min(quotaMs, retryMs), work)
        continue
      }
      share.spend(slots.bodyBytes(slot) + work, false)
      busy.add(slot)
      schedule.hasTicked = true
      picked.push({ schedule, slot, plan })
    }
    return picked
  }

  /** Retries a schedule later. Charges the CPU budget, because thousands of schedules may wait for one user's quota. */
  #postpone (schedule: Schedule, untilMs: number, work = 0): void {
    this.#dependencies.share.spend(work, false)
    this.#table.release(schedule, untilMs)
  }

  #read (picked: readonly Picked[], out: Outbox): void {
    if (picked.length === 0) return
    const { replica, reads } = this.#dependencies
    const store = this.#dependencies.store()
    const slots = picked.map(({ slot }) => slot)
    const round: Round = this.#reading = { picked, slots, bodies: [], bytes: 0 }
    const finished: ScheduleBodiesRead = { kind: 'schedule-bodies-read', round }
    const read = readBodies(round, store, replica, reads, finished)
    round.bytes = slots.reduce((sum, slot) => sum + store.slots.bodyBytes(slot), read.gapsBytes)
    this.#window.take(round.bytes)
    out.effect(read)
  }

  /** Adds a schedule's run and new state to the batch. Returns a function to call once the batch is applied. */
  #write ({ schedule, slot, plan }: Picked, payload: Uint8Array, dateMs: DueMs): () => void {
    const { runs, entries, events } = this.#dependencies
    const [table, { tickMs }] = [this.#table, plan]
    const loss = lossOfStep(schedule.timetable!.timing, table.progressionOf(schedule), plan)
    const run = tickMs === undefined
      ? undefined
      : runs.start({ slot, name: schedule.name, tickMs, payload }, entries, dateMs)
    const droppedTicks = table.change(schedule, afterRun(plan, run?.id))
    return () => {
      table.release(schedule)
      run?.applied?.()
      events.ticked(run === undefined ? 0 : 1, droppedTicks)
      if (loss !== undefined) table.reportLoss(schedule, loss, dateMs)
      else if (tickMs !== undefined && run === undefined) {
        table.warn(schedule, 'key', 'a tick was dropped, because another job has its idempotency key', dateMs)
      } else if (droppedTicks > 0) table.warn(schedule, 'overlap', 'a tick fell due while a run was unfinished', dateMs)
    }
  }

  #putBack ({ schedule, slot }: Picked, notBeforeMs: number, out: Outbox): void {
    this.#dependencies.busy.free(slot, out)
    this.#table.release(schedule, notBeforeMs)
  }
}
