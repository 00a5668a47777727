/**
 * Decides which of a schedule's due times (ticks) lead to a run. It has no state and no clock: the caller stores the
 * next {@link Position} atomically with each run, so that a tick runs once, whichever process continues.
 *
 * ```
 *            due                     now - window            now
 *  ticks  ----x-----x-----x-----x---------|---x-----x---------|---x---->
 *             `-- missed: the last --'        each runs,          the next
 *                 one runs, or none           one per step        position
 * ```
 */
import { hasDayStepOfOne, isHourly, lastTickOfDay, nextCronTick } from '../../../base/timing/cron.ts'
import { hasSameTicks, type Timing } from './timing.ts'
import { systemZones, utc, type Zone, type ZoneTable } from '../../../base/timing/zones.ts'

/** When a schedule is next due, and how that was computed. Times are in milliseconds since 1970. */
export interface Position {
  /** The time of the next run. */
  readonly dueMs: number
  /** The time zone's UTC offset at `dueMs`, according to the process that computed it. */
  readonly utcOffsetMs: number
  /** `dueMs` is the first run after this time. If `dueMs` was kept when the timing changed, this is that moment. */
  readonly sinceMs: number
}

/** What to do with a schedule that is due: which run to start, how many to skip, and when it is due next. */
export interface Step {
  /** The scheduled time of the run to start, unless the overlap policy drops it; undefined if there is none. */
  readonly tickMs: number | undefined
  /** How many missed runs are skipped. For a cron expression, the count stops at {@link countedTicksMax}. */
  readonly droppedTicks: number
  readonly next: Position
}

/** If a schedule's `sinceMs` lies more than this far in the future, the clock that set it must have been wrong. */
const aheadMsMax = 3 * 3_600_000
/** Setting the clock back by more than this causes a warning, because schedules pause until the clock catches up. */
export const skewMsMax = 5000
export const countedTicksMax = 1000
/** The due time of a schedule that never runs again: the end of the year 9999. */
const neverMs = Date.UTC(9999, 11, 31)

/** Whether the clock was hours too fast when the next run was computed, so that the run would come far too late. */
export const isAhead = ({ sinceMs }: Pick<Position, 'sinceMs'>, nowMs: number): boolean => sinceMs > nowMs + aheadMsMax

/** Whether a schedule needs handling: it is due, or its due time was computed while the clock was far ahead. */
export const isDue = (position: Position, nowMs: number): boolean => position.dueMs <= nowMs || isAhead(position, nowMs)

export class Timetable {
  readonly timing: Timing
  /** Undefined if this process does not know the time zone. The schedule's stored UTC offset is then used. */
  readonly #zone: Zone | undefined

  /** @param timing  a timing that `timingProblem` has accepted, possibly in another process */
  constructor (timing: Timing, zones: ZoneTable = systemZones) {
    this.timing = timing
    this.#zone = timing.cron === '' ? utc : zones(timing.timeZone)
  }

  get lacksZone (): boolean {
    return this.#zone === undefined
  }

  /**
   * Returns the first due time of a schedule that is created or replaced now. If the timing is unchanged, the stored
   * due time is kept, or a deployment just after a due time would drop or repeat that run.
   * @param previous  the schedule that is replaced
   */
  start (nowMs: number, previous?: { readonly timing: Timing, readonly position: Position }): Position {
    if (previous !== undefined && hasSameTicks(previous.timing, this.timing)) return previous.position
    return this.after(Math.max(nowMs, previous?.position.sinceMs ?? 0), 0)
  }

  /**
   * Up to 0.7.0, a day field with a step of one made a schedule daily, so its stored due time may be on a wrong day.
   * Returns the right position, which is the given object if that is right.
   */
  corrected (position: Position): Position {
    if (!hasDayStepOfOne(this.timing.cron) || position.dueMs <= position.sinceMs) return position
    const next = this.after(position.sinceMs, position.utcOffsetMs)
    return next.dueMs > position.dueMs ? next : position
  }

  /** Decides which run of a due schedule starts now, and computes the next due time, which may have passed too. */
  step (position: Position, nowMs: number): Step {
    if (isAhead(position, nowMs)) {
      return { tickMs: undefined, droppedTicks: 0, next: this.after(nowMs, position.utcOffsetMs) }
    }
    const missedUntilMs = nowMs - this.timing.windowMs
    if (position.dueMs > missedUntilMs) return { tickMs: position.dueMs, droppedTicks: 0, next: this.next(position) }
    const { last, count } = this.lastUntil(position, missedUntilMs)
    const runs = this.timing.missed === 'once'
    return { tickMs: runs ? last.dueMs : undefined, droppedTicks: runs ? count - 1 : count, next: this.next(last) }
  }

  /** Returns the schedule's next due time after the given one. */
  next (position: Position): Position {
    return this.after(Math.max(position.dueMs + this.zoneLagMs(position), position.sinceMs), position.utcOffsetMs)
  }

  /**
   * Corrects for processes that have different time zone data. If another process stored 09:00 as 16:00Z and this one
   * has it at 17:00Z, the search for the next run must start an hour later, or 09:00 would run twice. Returns that
   * difference, or 0. The method is public only so that the simulator can disable it.
   */
  zoneLagMs ({ dueMs, utcOffsetMs }: Position): number {
    const { cron } = this.timing
    if (this.#zone === undefined || cron === '' || isHourly(cron)) return 0
    return Math.max(0, utcOffsetMs - this.#zone(dueMs))
  }

  /** Returns the UTC offset at `atMs`, or the one stored in `position` if this process does not know the zone. */
  utcOffsetAt (atMs: number, position: Position): number {
    return this.#zone?.(atMs) ?? position.utcOffsetMs
  }

  /** Returns the first due time after `sinceMs`. `storedOffsetMs` is the UTC offset to use if the zone is unknown. */
  after (sinceMs: number, storedOffsetMs: number): Position {
    const { cron, everyMs, offsetMs } = this.timing
    const zone = this.#zone ?? (() => storedOffsetMs)
    const dueMs = cron === ''
      ? (Math.floor((sinceMs - offsetMs) / everyMs) + 1) * everyMs + offsetMs
      : Math.min(nextCronTick(cron, zone, sinceMs), neverMs)
    return { dueMs, utcOffsetMs: zone(dueMs), sinceMs }
  }

  /** Finds the last due time from `first` up to `untilMs` (inclusive), and counts the due times in that range. */
  lastUntil (first: Position, untilMs: number): { last: Position, count: number } {
    const { cron, everyMs } = this.timing
    const zone = this.#zone ?? (() => first.utcOffsetMs)
    let [last, count] = [first, 1]
    while (count < countedTicksMax) {
      const next = this.next(last)
      if (next.dueMs > untilMs) return { last, count }
      if (cron === '') {
        last = this.after(untilMs - everyMs, 0)
        return { last, count: (last.dueMs - next.dueMs) / everyMs + 2 }
      }
      const [dueMs, further] = lastTickOfDay(cron, zone, next.dueMs, untilMs)
      last = { ...next, dueMs }
      count += 1 + further
    }
    // There are too many due times to count, so find the last one by binary search between `last` and `endMs`.
    for (let endMs = untilMs; this.next(last).dueMs <= endMs;) {
      const middleMs = Math.floor((last.dueMs + endMs) / 2)
      const next = this.after(middleMs, last.utcOffsetMs)
      if (next.dueMs <= endMs) last = { ...next, dueMs: lastTickOfDay(cron, zone, next.dueMs, endMs)[0] }
      else endMs = middleMs
    }
    return { last, count: countedTicksMax }
  }
}
