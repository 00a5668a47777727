/**
 * The rules by which a schedule changes, for brokers and for the job library's storages. Each function returns the new
 * state, which the caller stores atomically with the run.
 *
 * With `overlap: 'skip'`, the ticks that are due when an outage ends are a *backlog*. They run one after the other,
 * and after the last run if that has outlasted the outage:
 *
 * ```
 *                        backlogMs                       freshMs
 *  ticks  ---x-----x-----x---|-x-----x-----x-----x---------x----->
 *            `-- run in turn   `-- fell due during those runs, and are dropped with the last one
 * ```
 */
import { countedTicksMax, isAhead, isDue, type Position, skewMsMax, type Timetable } from './timetable.ts'
import { hasSameTicks } from './timing.ts'

/** The part of a schedule that changes by itself. In its numbers, 0 means none. */
export interface Progression {
  readonly position: Position
  /** The id of the job, or the offset of the message, that the schedule has stored last. */
  readonly lastRun: number
  readonly lastTickMs: number
  readonly droppedTicks: number
  readonly isPaused: boolean
  /** The end of the outage. The window counts from here, so a tick does not become missed while it waits its turn. */
  readonly backlogMs: number
  /** The first tick after the backlog that is not known to have fallen due during a run. */
  readonly freshMs: number
}

/** One change of a schedule, which may include a run. */
export interface Plan {
  /** The tick that runs; undefined if none does. */
  readonly tickMs: number | undefined
  /** The ticks that are dropped because they are too late. */
  readonly missedTicks: number
  /** The state afterwards, apart from the run, which {@link afterRun} adds. */
  readonly next: Progression
}

export const noBacklog = { backlogMs: 0, freshMs: 0 } as const
/** A tick that is less late than this has only met a slow sweep or commit. */
export const outageMsMin = 3000

/** What the caller knows beside the schedule's state. */
export interface Situation {
  readonly nowMs: number
  /** Whether the last run is pending. A buried or failed one is not, or it would stop the schedule. */
  readonly isRunning: boolean
  /** Since when the caller has been able to tick, without a restart, a failure or a full storage. */
  readonly ableFromMs: number
}

/** Plans the next step. Returns undefined if nothing is due, or if the next tick waits its turn. */
export function planStep (table: Timetable, before: Progression, situation: Situation): Plan | undefined {
  const [{ position, freshMs }, { nowMs, isRunning }] = [before, situation]
  if (before.isPaused || !isDue(position, nowMs)) return undefined
  const takesTurns = table.timing.overlap === 'skip' && !isAhead(position, nowMs)
  const overlaps = takesTurns && isRunning
  const tickAfterNow = (): number => table.after(nowMs, position.utcOffsetMs).dueMs
  const hasBacklog = takesTurns && position.dueMs <= before.backlogMs
  const endsOutage = (overlaps || hasBacklog) &&
    fellInOutage(table, hasBacklog ? { ...position, dueMs: freshMs } : position, situation)
  if (overlaps && endsOutage) {
    // The late ticks are dropped now, so that they are reported even if the run never ends.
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
    next = dropUntil(table, next, backlogMs === 0 ? 0 : Math.min(freshMs - 1, nowMs))
    const isBehind = takesTurns && !isRunning && next.position.dueMs <= nowMs
    if (isBehind) next = { ...next, backlogMs: nowMs, freshMs: tickAfterNow() }
  }
  return { tickMs: overlaps ? undefined : step.tickMs, missedTicks: step.droppedTicks, next }
}

/**
 * A frozen process cannot tell its outage from a jump of the clock, such as a test makes to reach the next tick. Either
 * counts as an outage only if it has passed several ticks.
 */
const fellInOutage = (table: Timetable, tick: Position, { nowMs, ableFromMs }: Situation): boolean =>
  tick.dueMs <= ableFromMs || (tick.dueMs + outageMsMin <= nowMs && table.next(tick).dueMs <= nowMs)

/**
 * Plans a run outside the timing. Its time is that of no tick and no other run, so that it takes no idempotency key
 * from them.
 * @param notBeforeMs  a later time for the next attempt, if the key is taken nevertheless
 */
export function planTrigger (
  table: Timetable,
  before: Progression,
  { nowMs, isRunning, notBeforeMs = 0 }: { nowMs: number, isRunning: boolean, notBeforeMs?: number }
): Plan & { readonly tickMs: number } {
  const { dueMs, utcOffsetMs } = before.position
  let tickMs = Math.max(nowMs, notBeforeMs, before.lastTickMs > nowMs + skewMsMax ? 0 : before.lastTickMs + 1)
  while (tickMs === dueMs || table.after(tickMs - 1, utcOffsetMs).dueMs === tickMs) tickMs++
  // An overdue tick has not fallen due during this run, so it waits for it.
  const isBehind = !isRunning && !before.isPaused && before.backlogMs < dueMs && dueMs <= nowMs
  const backlog = isBehind && { backlogMs: nowMs, freshMs: table.after(nowMs, utcOffsetMs).dueMs }
  return { tickMs, missedTicks: 0, next: { ...before, ...backlog } }
}

/** @param run  the id of the plan's run; undefined if it has none, or if its idempotency key was taken */
export function afterRun ({ tickMs, next }: Plan, run: number | undefined): Progression {
  if (tickMs === undefined) return next
  if (run === undefined) return { ...next, droppedTicks: next.droppedTicks + 1 }
  return { ...next, lastRun: run, lastTickMs: tickMs }
}

/** Sets a schedule. If its timing changes while ticks are overdue, they merge into the newest, which stays due. */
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
  if (before.isPaused || before.position.dueMs > nowMs) return { ...before, position, ...noBacklog }
  const { last: { dueMs }, count } = previous.table.lastUntil(before.position, nowMs)
  return {
    ...before,
    position: { dueMs, utcOffsetMs: table.utcOffsetAt(dueMs, position), sinceMs: position.sinceMs },
    droppedTicks: before.droppedTicks + count - 1,
    backlogMs: nowMs,
    freshMs: position.dueMs
  }
}

/** Pauses or resumes a schedule. The ticks that are overdue when a pause begins count as dropped. */
export function afterPause (table: Timetable, before: Progression, nowMs: number, isPaused: boolean): Progression {
  if (isPaused === before.isPaused) return before
  if (isPaused) return { ...dropUntil(table, before, nowMs), isPaused }
  return { ...before, position: upcoming(table, before, nowMs), isPaused }
}

/** Returns the next tick. For a paused schedule, it is the one that would run if the schedule were resumed now. */
export const upcoming = (table: Timetable, { position, isPaused }: Progression, nowMs: number): Position =>
  isPaused && isDue(position, nowMs) ? table.after(nowMs, position.utcOffsetMs) : position

/** Drops and counts the ticks up to `untilMs` (inclusive), and ends the backlog. */
export function dropUntil (table: Timetable, before: Progression, untilMs: number): Progression {
  if (before.position.dueMs > untilMs) return { ...before, ...noBacklog }
  const { last, count } = table.lastUntil(before.position, untilMs)
  return { ...before, position: table.next(last), droppedTicks: before.droppedTicks + count, ...noBacklog }
}

/** Returns what a clock that was set back does to a schedule, or undefined if the clock is not behind it. */
export function clockProblem (position: Position, nowMs: number): string | undefined {
  if (position.sinceMs <= nowMs + skewMsMax) return undefined
  const effect = isAhead(position, nowMs)
    ? 'starts again from now, and ticks may repeat'
    : `waits until ${new Date(position.dueMs).toISOString()} in order to repeat no tick`
  return `the clock was set back from ${new Date(position.sinceMs).toISOString()}, so the schedule ${effect}`
}

export const missedProblem = (count: number): string =>
  `${count < countedTicksMax - 1 ? '' : 'at least '}${count} of its ticks did not run, ` +
  'because they were later than its window'
