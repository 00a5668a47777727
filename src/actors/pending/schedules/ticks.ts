/**
 * Runs the ticks that are due. One atomic write advances a schedule and stores its run, so a new leader has both or
 * neither.
 *
 * ```
 *  due -> picked, step computed -> bodies read -> [ change | run ] appended -> applied: due again, or later
 * ```
 * A schedule is held and its row is busy from the moment it is picked, so it takes one step per commit.
 */
import type { Message } from '../../../base/effect.ts'
import type { Offset } from '../../../base/domain/ids.ts'
import { isAhead, isDue, type Step } from '../../../base/timing/timetable.ts'
import { bodyHeadBytes } from '../../../pending/body.ts'
import { Changed } from '../../../pending/entries.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { readBodies, type RowBodies } from '../row-bodies.ts'
import { WriteWindow } from '../write-window.ts'
import { cronTickWork, type ScheduleParts } from './parts.ts'
import type { StartedRun } from './runs.ts'
import { positionOf, type Schedule, type ScheduleTable } from './schedule-table.ts'

/** The retry interval while too many written bytes are not durable yet. */
const windowMs = 5
/** The retry interval while the disk or the queue is full or ticks are paused, and after a body could not be read. */
const retryMs = 1000

interface Picked {
  readonly schedule: Schedule
  readonly row: number
  readonly step: Step
}

interface Round extends RowBodies {
  readonly picked: readonly Picked[]
  bytes: number
}

export interface ScheduleBodiesRead extends Message {
  readonly kind: 'schedule-bodies-read'
  readonly round: Round
}

export class Ticks {
  /** Whether due ticks wait only for the next turn or for memory. */
  isBehind = false
  readonly #parts: ScheduleParts
  readonly #table: ScheduleTable
  readonly #window: WriteWindow
  #reading: Round | undefined
  #isPaused = false

  constructor (parts: ScheduleParts, table: ScheduleTable) {
    this.#parts = parts
    this.#table = table
    this.#window = new WriteWindow(parts.replica.log, parts.share)
  }

  /** Starts a round if ticks are due. Returns the milliseconds after which it must be called again at the latest. */
  advance (dateMs: number, out: Outbox): number {
    const { replica, share, space, runs } = this.#parts
    this.#window.advance()
    this.isBehind = false
    while (this.#reading === undefined) {
      const waitMs = (this.#table.first?.rank ?? Infinity) - dateMs
      if (waitMs > 0) return waitMs
      if (!replica.canAppend || space.isShort || !runs.hasCapacity || this.#checkPaused()) return retryMs
      this.isBehind = share.isSpent || !this.#window.isOpen
      if (this.isBehind) return share.isSpent ? 0 : windowMs
      this.#read(this.#pick(dateMs), out)
    }
    return Infinity
  }

  bodiesRead ({ round }: ScheduleBodiesRead, dateMs: number, out: Outbox): void {
    if (round !== this.#reading) return
    this.#reading = undefined
    const { replica, runs, entries, events, store, whenApplied } = this.#parts
    const written: Array<{ schedule: Schedule, run: StartedRun | undefined, droppedTicks: number }> = []
    let unreadSegment: number | undefined
    for (const [index, picked] of round.picked.entries()) {
      const body = round.bodies[index]
      if (body === undefined) unreadSegment = store().rows.segment(picked.row)
      if (body !== undefined && replica.canAppend && runs.hasCapacity) written.push(this.#write(picked, body, dateMs))
      else this.#putBack(picked, body === undefined ? dateMs + retryMs : 0, out)
    }
    if (written.length > 0) {
      whenApplied(runs.append(entries, dateMs, out), () => {
        for (const { schedule, run, droppedTicks } of written) {
          this.#table.release(schedule)
          run?.applied?.()
          events.ticked(run === undefined ? 0 : 1, droppedTicks)
        }
      })
    }
    this.#window.appended(round.bytes)
    if (unreadSegment !== undefined && replica.canAppend) replica.cannotRead(unreadSegment as Offset, out)
  }

  stop (): void {
    this.#window.clear()
  }

  /** Returns whether the due ticks are paused, and warns when that begins. */
  #checkPaused (): boolean {
    const { runs: { pauseReason }, events } = this.#parts
    if (pauseReason !== undefined && !this.#isPaused) events.warn(this.#table.first!.name, pauseReason)
    this.#isPaused = pauseReason !== undefined
    return this.#isPaused
  }

  #pick (dateMs: number): Picked[] {
    const { busy, share, events } = this.#parts
    const { rows } = this.#parts.store()
    const table = this.#table
    const picked: Picked[] = []
    while (table.first !== undefined && table.first.rank <= dateMs && !share.isSpent) {
      const schedule = table.first
      const row = table.rowOf(schedule)
      const position = positionOf(rows, row)
      table.hold(schedule)
      // Its body is being relocated.
      if (busy.has(row)) busy.wait(row, () => table.release(schedule))
      else if (!isDue(position, dateMs)) table.release(schedule)
      else {
        if (isAhead(position, dateMs)) events.warn(schedule.name, clockProblem(position.sinceMs))
        const timetable = schedule.timetable!
        const step = timetable.step(position, dateMs)
        const work = timetable.timing.cron === '' ? 0 : cronTickWork * (1 + step.droppedTicks)
        share.spend(rows.bodyBytes(row) + work, false)
        busy.add(row)
        picked.push({ schedule, row, step })
      }
    }
    return picked
  }

  #read (picked: readonly Picked[], out: Outbox): void {
    if (picked.length === 0) return
    const { replica, reads } = this.#parts
    const store = this.#parts.store()
    const rows = picked.map(({ row }) => row)
    const round: Round = this.#reading = { picked, rows, bodies: [], bytes: 0 }
    const finished: ScheduleBodiesRead = { kind: 'schedule-bodies-read', round }
    const read = readBodies(round, store, replica, reads, finished)
    round.bytes = rows.reduce((sum, row) => sum + store.rows.bodyBytes(row), read.gapsBytes)
    this.#window.take(round.bytes)
    out.effect(read)
  }

  #write (
    { schedule, row, step }: Picked,
    body: Uint8Array,
    dateMs: number
  ): { schedule: Schedule, run: StartedRun | undefined, droppedTicks: number } {
    const { runs, entries, store } = this.#parts
    const { tickMs, next: { dueMs, utcOffsetMs, sinceMs } } = step
    const { name, timetable } = schedule
    const payload = body.subarray(bodyHeadBytes)
    const run = tickMs === undefined
      ? undefined
      : runs.start({ row, name, timing: timetable!.timing, tickMs, payload }, entries, dateMs)
    const droppedTicks = step.droppedTicks + (tickMs !== undefined && run === undefined ? 1 : 0)
    entries.change(schedule.id, Changed.due, {
      due: dueMs,
      optional: {
        utcOffsetMs,
        sinceMs,
        ...run && { lastRun: run.id, lastTickMs: tickMs },
        ...droppedTicks > 0 && { droppedTicks: store().rows.optional.number(row, 'droppedTicks') + droppedTicks }
      }
    })
    return { schedule, run, droppedTicks }
  }

  #putBack ({ schedule, row }: Picked, notBeforeMs: number, out: Outbox): void {
    this.#parts.busy.free(row, out)
    this.#table.release(schedule, notBeforeMs)
  }
}

const clockProblem = (sinceMs: number): string =>
  `its next tick was computed at ${new Date(sinceMs).toISOString()}, which is in the future; ` +
  "it starts again from now, so ticks may repeat: check the brokers' clocks"
