/**
 * Decides which ticks of a schedule run. It has no state and no clock: the caller stores a {@link Position} atomically
 * with each run, so that a tick runs once whichever process takes the next step.
 *
 * ```
 *            due                     now - window            now
 *  ticks  ----x-----x-----x-----x---------|---x-----x---------|---x---->
 *             `-- missed: the last --'        each runs,          the next
 *                 one runs, or none           one per step        position
 * ```
 */
import { isHourly, lastTickOfDay, nextCronTick } from './cron.ts'
import { hasSameTicks, type Timing } from './timing.ts'
import { systemZones, utc, type Zone, type ZoneTable } from './zones.ts'

/** A schedule's next tick, and how it was computed. Times are in milliseconds since 1970. */
export interface Position {
  /** The next tick. */
  readonly dueMs: number
  /** The zone's UTC offset at that tick, according to the process that computed it. */
  readonly utcOffsetMs: number
  /** The moment after which that tick was searched. For a tick of a former timing, it is the moment of the change. */
  readonly sinceMs: number
}

/** The next change of a schedule that is due. */
export interface Step {
  /** The tick that runs, unless the overlap policy drops it; undefined if none runs. */
  readonly tickMs: number | undefined
  /** The missed ticks that do not run. For a cron expression, one step counts at most {@link countedTicksMax}. */
  readonly droppedTicks: number
  readonly next: Position
}

/** A position that is further ahead of the clock than this was computed by a wrong clock. */
export const aheadMsMax = 3 * 3_600_000
/** A position that is further ahead than this causes a warning, because its schedule is silent meanwhile. */
export const skewMsMax = 5000
export const countedTicksMax = 1000
/** The due time of a schedule without a next tick: the end of the year 9999. */
const neverMs = Date.UTC(9999, 11, 31)

/** Whether the position would silence its schedule until the clock has caught up with an earlier jump. */
export const isAhead = ({ sinceMs }: Pick<Position, 'sinceMs'>, nowMs: number): boolean => sinceMs > nowMs + aheadMsMax

/** Whether {@link Timetable.step} has something to do. */
export const isDue = (position: Position, nowMs: number): boolean => position.dueMs <= nowMs || isAhead(position, nowMs)

export class Timetable {
  readonly timing: Timing
  /** Undefined if the zone table lacks the zone. The stored offset is then used. */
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
   * Returns the position of a schedule that is set now. An unchanged timing keeps its position, or a deployment just
   * after a tick would drop or double that run.
   * @param previous  the schedule that is replaced
   */
  start (nowMs: number, previous?: { readonly timing: Timing, readonly position: Position }): Position {
    if (previous !== undefined && hasSameTicks(previous.timing, this.timing)) return previous.position
    return this.after(Math.max(nowMs, previous?.position.sinceMs ?? 0), 0)
  }

  /** Takes one step from a position that {@link isDue}. The next position may be due as well. */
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

  /** Returns the position that follows this one. */
  next (position: Position): Position {
    return this.after(Math.max(position.dueMs + this.zoneLagMs(position), position.sinceMs), position.utcOffsetMs)
  }

  /**
   * Returns how much later this process would have placed the stored tick. If another zone table has stored 09:00 as
   * 16:00Z and this one has it at 17:00Z, the search must start after 17:00Z, or the tick would run twice.
   * The method is public only so that the simulator can disable it.
   */
  zoneLagMs ({ dueMs, utcOffsetMs }: Position): number {
    const { cron } = this.timing
    if (this.#zone === undefined || cron === '' || isHourly(cron)) return 0
    return Math.max(0, utcOffsetMs - this.#zone(dueMs))
  }

  /** Returns the zone's UTC offset at a moment, or the position's if the zone table lacks the zone. */
  utcOffsetAt (atMs: number, position: Position): number {
    return this.#zone?.(atMs) ?? position.utcOffsetMs
  }

  /** Returns the first tick after a moment. @param storedOffsetMs  stands in for a zone that the table lacks */
  after (sinceMs: number, storedOffsetMs: number): Position {
    const { cron, everyMs, offsetMs } = this.timing
    const zone = this.#zone ?? (() => storedOffsetMs)
    const dueMs = cron === ''
      ? (Math.floor((sinceMs - offsetMs) / everyMs) + 1) * everyMs + offsetMs
      : Math.min(nextCronTick(cron, zone, sinceMs), neverMs)
    return { dueMs, utcOffsetMs: zone(dueMs), sinceMs }
  }

  /** Finds the last tick from `first` up to `untilMs` (inclusive), and counts the ticks. */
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
    // Bisect the rest. There is no tick after `endMs`, up to `untilMs`.
    for (let endMs = untilMs; this.next(last).dueMs <= endMs;) {
      const middleMs = Math.floor((last.dueMs + endMs) / 2)
      const next = this.after(middleMs, last.utcOffsetMs)
      if (next.dueMs <= endMs) last = { ...next, dueMs: lastTickOfDay(cron, zone, next.dueMs, endMs)[0] }
      else endMs = middleMs
    }
    return { last, count: countedTicksMax }
  }
}
