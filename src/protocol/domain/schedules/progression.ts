/**
 * The rules by which a schedule advances, for brokers and the job library's storages. A *tick* is a time at which it is
 * due. Each function returns the new state, which the caller stores atomically with the job or message (the run).
 *
 * With `overlap: 'skip'`, the ticks that are overdue when an outage ends are a *backlog*. They run one after the other.
 * If a run from before the outage is still unfinished, they wait for it:
 *
 * ```
 *                        backlogMs                       freshMs
 *  ticks  ---x-----x-----x---|-x-----x-----x-----x---------x----->
 *            `-- run in turn   `-- fell due during those runs, and are dropped with the last one
 * ```
 *
 * With `overlap: 'wait'`, every tick counts as the end of an outage. It joins the backlog instead of being dropped,
 * and the ticks that have left the window by then are missed, even if the unfinished run never ends.
 */
import { countedTicksMax, isAhead, isDue, type Position, skewMsMax, type Timetable } from './timetable.ts'
import { catchesUpAfterPause, defaultWindowMs, hasSameTicks, type Timing } from './timing.ts'

/** The state of a schedule that changes as it runs. In the numeric fields, 0 means none. */
export interface Progression {
  readonly position: Position
  /** The id of the job, or the offset of the message, that the schedule has stored last. */
  readonly lastRun: number
  readonly lastTickMs: number
  readonly droppedTicks: number
  readonly isPaused: boolean
  /**
   * When the last outage ended. The lateness of missed runs is measured at this time, so that they do not become too
   * late while they are made up one after another.
   */
  readonly backlogMs: number
  /** Runs that fall due while the schedule catches up after an outage are dropped. It resumes at this due time. */
  readonly freshMs: number
}

/** What a schedule does next: its new state, and the run to start, if any. */
export interface Plan {
  /** The scheduled time of the run to start, or undefined if this change starts none. */
  readonly tickMs: number | undefined
  /** The number of scheduled runs that are skipped because they are too late. */
  readonly missedTicks: number
  /** The schedule's new state, except for the id and time of the started run, which {@link afterRun} adds. */
  readonly next: Progression
}

const noBacklog = { backlogMs: 0, freshMs: 0 } as const
/** A scheduled run must be this late to indicate an outage, rather than just slow polling or a slow commit. */
export const outageMsMin = 3000

/** The facts, other than a schedule's own state, that decide whether it runs. */
export interface Situation {
  readonly nowMs: number
  /** Whether any job of the previous run can still run. A buried job cannot, and nor can those that wait for it. */
  readonly isRunning: boolean
  /** When the last outage ended. An outage is a restart, failure or full storage that kept schedules from running. */
  readonly ableFromMs: number
}

/** Plans a schedule's next change. Returns undefined if no run is due, or if it must wait for the previous run. */
export function planStep (table: Timetable, before: Progression, situation: Situation): Plan | undefined {
  const [{ position, freshMs }, { nowMs, isRunning }] = [before, situation]
  if (before.isPaused || !isDue(position, nowMs)) return undefined
  const corrected = table.corrected(position)
  if (corrected !== position) return { tickMs: undefined, missedTicks: 0, next: { ...before, position: corrected } }
  if (hasClockReturned(table, before, nowMs)) {
    const next = { ...before, position: table.after(before.lastTickMs, position.utcOffsetMs), ...noBacklog }
    return { tickMs: undefined, missedTicks: 0, next }
  }
  const takesTurns = table.timing.overlap !== 'allow' && !isAhead(position, nowMs)
  const overlaps = takesTurns && isRunning
  const tickAfterNow = (): number => table.after(nowMs, position.utcOffsetMs).dueMs
  const hasBacklog = takesTurns && position.dueMs <= before.backlogMs
  const endsOutage = (overlaps || hasBacklog) &&
    fellInOutage(table, hasBacklog ? { ...position, dueMs: freshMs } : position, situation)
  if (overlaps && endsOutage) {
    // After an outage, the missed runs must wait for a run that is still in progress. Drop those that are already too
    // late now, so that they are reported as missed even if that run never ends.
    const { tickMs, next, droppedTicks } = table.step(position, nowMs)
    const rest = dropUntil(table, before, (tickMs ?? next.dueMs) - 1)
    return {
      tickMs: undefined,
      missedTicks: droppedTicks,
      next: { ...rest, backlogMs: nowMs, freshMs: tickAfterNow() }
    }
  }
  if (overlaps && hasBacklog) {
    if (nowMs < freshMs) return undefined
    return { tickMs: undefined, missedTicks: 0, next: { ...before, freshMs: tickAfterNow() } }
  }
  const backlogMs = hasBacklog && !endsOutage ? before.backlogMs : 0
  const step = table.step(position, Math.min(backlogMs || nowMs, nowMs))
  const droppedTicks = before.droppedTicks + step.droppedTicks + Number(overlaps && step.tickMs !== undefined)
  let next = { ...before, position: step.next, droppedTicks }
  if (step.next.dueMs > backlogMs) {
    const skipsFresh = backlogMs !== 0 && table.timing.overlap === 'skip'
    next = dropUntil(table, next, skipsFresh ? Math.min(freshMs - 1, nowMs) : 0)
    const isBehind = takesTurns && !isRunning && next.position.dueMs <= nowMs
    if (isBehind) next = { ...next, backlogMs: nowMs, freshMs: tickAfterNow() }
  }
  return { tickMs: overlaps ? undefined : step.tickMs, missedTicks: step.droppedTicks, next }
}

/** Whether the schedule has started again by a clock that was set back, and the date has now passed its last tick. */
const hasClockReturned = (table: Timetable, { position, lastTickMs }: Progression, nowMs: number): boolean =>
  position.dueMs <= lastTickMs && lastTickMs <= nowMs && position.sinceMs < lastTickMs &&
  // A manual run may be later than a tick that is still to run, but it never has the time of a tick.
  table.after(lastTickMs - 1, position.utcOffsetMs).dueMs === lastTickMs

/**
 * Whether a run fell due during an outage. A frozen process is an outage too, but is assumed only if two consecutive
 * runs are overdue. One late run proves nothing, because a test may have moved the clock forward to trigger it.
 */
const fellInOutage = (table: Timetable, tick: Position, { nowMs, ableFromMs }: Situation): boolean =>
  tick.dueMs <= (table.timing.overlap === 'wait' ? nowMs : ableFromMs) ||
  (tick.dueMs + outageMsMin <= nowMs && table.next(tick).dueMs <= nowMs)

/**
 * Plans a manually triggered run. A run's idempotency key is derived from its time, so this run gets a time that
 * differs from those of all scheduled and earlier runs.
 * @param notBeforeMs the earliest time to use. If the key is taken anyway, the caller retries with a later time.
 */
export function planTrigger (
  table: Timetable,
  before: Progression,
  { nowMs, isRunning, notBeforeMs = 0 }: { nowMs: number, isRunning: boolean, notBeforeMs?: number }
): Plan & { readonly tickMs: number } {
  const { dueMs, utcOffsetMs } = before.position
  let tickMs = Math.max(nowMs, notBeforeMs, before.lastTickMs > nowMs + skewMsMax ? 0 : before.lastTickMs + 1)
  while (tickMs === dueMs || table.after(tickMs - 1, utcOffsetMs).dueMs === tickMs) tickMs++
  // If a scheduled run is already overdue, make it wait for this manual run instead of being skipped as an overlap.
  const isBehind = !isRunning && !before.isPaused && before.backlogMs < dueMs && dueMs <= nowMs
  const backlog = isBehind && { backlogMs: nowMs, freshMs: table.after(nowMs, utcOffsetMs).dueMs }
  return { tickMs, missedTicks: 0, next: { ...before, ...backlog } }
}

/** @param run the id of the job or offset of the message just created; undefined if none was, as for a duplicate */
export function afterRun ({ tickMs, next }: Plan, run: number | undefined): Progression {
  if (tickMs === undefined) return next
  if (run === undefined) return { ...next, droppedTicks: next.droppedTicks + 1 }
  return { ...next, lastRun: run, lastTickMs: tickMs }
}

/** Returns the state of a created or updated schedule. If its timing changes, only the newest overdue run is kept. */
export function afterSet (
  table: Timetable,
  nowMs: number,
  previous: { readonly table: Timetable, readonly before: Progression } | undefined
): Progression {
  const position = table.start(nowMs, previous && { timing: previous.table.timing, position: previous.before.position })
  if (previous === undefined) {
    return { position, lastRun: 0, lastTickMs: 0, droppedTicks: 0, isPaused: false, ...noBacklog }
  }
  const { before } = previous
  if (hasSameTicks(previous.table.timing, table.timing)) return { ...before, position }
  if (skipsRuns(previous.table, before.isPaused) || before.position.dueMs > nowMs) {
    return { ...before, position, ...noBacklog }
  }
  const { last: { dueMs }, count } = previous.table.lastUntil(before.position, nowMs)
  return {
    ...before,
    position: { dueMs, utcOffsetMs: table.utcOffsetAt(dueMs, position), sinceMs: position.sinceMs },
    droppedTicks: before.droppedTicks + count - 1,
    backlogMs: nowMs,
    freshMs: position.dueMs
  }
}

const skipsRuns = ({ timing }: Timetable, isPaused: boolean): boolean => isPaused && !catchesUpAfterPause(timing)

/** Pauses or resumes a schedule. If the pause skips runs, those that are overdue when it begins count as dropped. */
export function afterPause (table: Timetable, before: Progression, nowMs: number, isPaused: boolean): Progression {
  if (isPaused === before.isPaused) return before
  if (skipsRuns(table, isPaused)) return { ...dropUntil(table, before, nowMs), isPaused }
  return { ...before, position: upcoming(table, before, nowMs), isPaused }
}

/** Returns the time of the next run. A paused schedule is treated as if it were resumed now. */
export const upcoming = (table: Timetable, { position, isPaused }: Progression, nowMs: number): Position =>
  skipsRuns(table, isPaused) && isDue(position, nowMs)
    ? table.after(nowMs, position.utcOffsetMs)
    : table.corrected(position)

/** Skips the runs due up to `untilMs` (inclusive), counts them as dropped, and ends any catch-up after an outage. */
function dropUntil (table: Timetable, before: Progression, untilMs: number): Progression {
  if (before.position.dueMs > untilMs) return { ...before, ...noBacklog }
  const { last, count } = table.lastUntil(before.position, untilMs)
  return { ...before, position: table.next(last), droppedTicks: before.droppedTicks + count, ...noBacklog }
}

/** Returns a warning if the clock was set back since the schedule last advanced, or undefined otherwise. */
export function clockProblem (position: Position, nowMs: number): string | undefined {
  if (position.sinceMs <= nowMs + skewMsMax) return undefined
  const effect = isAhead(position, nowMs)
    ? 'starts again from now, and ticks may repeat'
    : `waits until ${new Date(position.dueMs).toISOString()} in order to repeat no tick`
  return `the clock was set back from ${new Date(position.sinceMs).toISOString()}, so the schedule ${effect}`
}

/** Dropped runs that the user must hear of, through an alert or a warning. */
export interface Loss {
  readonly ticks: number
  readonly problem: string
}

/** Returns the runs that a step loses. Overlapping runs are no loss, unless the schedule asks to keep late runs. */
export function lossOfStep (timing: Timing, before: Progression, { missedTicks, next }: Plan): Loss | undefined {
  const ticks = keepsLateRuns(timing) ? next.droppedTicks - before.droppedTicks : missedTicks
  const reasons = [
    ...missedTicks > 0 ? ['they were later than its window'] : [],
    ...ticks > missedTicks ? ["an earlier run was unfinished; the overlap policy 'wait' keeps such runs"] : []
  ]
  return lossOf(ticks, reasons.join(', or '))
}

/** Returns the overdue runs that a pause or a new timing loses. */
export const lossOfChange = (timing: Timing, droppedTicks: number): Loss | undefined =>
  lossOf(keepsLateRuns(timing) ? droppedTicks : 0, 'they were overdue when it was paused or its timing was changed')

/** Clients fill in the default window before a schedule is stored, so only another length shows a user's choice. */
const keepsLateRuns = (timing: Timing): boolean => timing.windowMs !== defaultWindowMs || catchesUpAfterPause(timing)

function lossOf (ticks: number, reason: string): Loss | undefined {
  const count = ticks < countedTicksMax - 1 ? ticks : `at least ${ticks}`
  return ticks === 0 ? undefined : { ticks, problem: `${count} of its ticks did not run, because ${reason}` }
}
