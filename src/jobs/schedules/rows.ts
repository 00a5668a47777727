/**
 * The form in which SQLite, MySQL and Redis store a schedule. Its columns and keys provide for one schedule of each
 * name, and for neither flows nor pauses, so these are encoded in them. Below, a "tick" is a run of a schedule.
 *
 * | what | how it is stored |
 * |---|---|
 * | a second topic's schedule with the same name | under an *alias*, because the name is the key |
 * | a schedule with an alias or with packed jobs | with its times shifted by `hidingOffsetMs` |
 * | a pause | as a second shift |
 * | the last tick | in a further field of the rule, with the id of the run that it belongs to |
 * | an overdue tick of a former timing | in a further field of the rule, beside a due time of the new timing |
 */
import { createHash } from 'node:crypto'
import { type Position, skewMsMax, Timetable } from '../../protocol/domain/schedules/timetable.ts'
import { ruleOf, timingOfRule } from '../../protocol/domain/schedules/timing.ts'
import type { Schedule } from './schedule.ts'

export interface ScheduleRow extends Position {
  readonly id: string
  readonly topic: string
  readonly rule: string
  readonly lastRun: number
  readonly droppedTicks: number
}

/**
 * The unit by which a stored schedule's times are shifted as a mark. It is added to the stored `dueMs` and subtracted
 * from `sinceMs`. It is more than twice the latest possible run time, so shifted times never look like real ones.
 */
export const hidingOffsetMs = 1e15
const timingFields = 7

/**
 * Returns the time ranges to query for schedules that are due, or that need a new run time because the clock was set
 * back. The bounds are inclusive, and are expressions that work in both SQL and Lua.
 */
export const dueRanges = (now: string): Array<readonly [time: 'due' | 'since', from: string, to: string]> =>
  [hidingOffsetMs, 0].flatMap(shift => [
    ['due', `${shift}`, `${now} + ${shift}`] as const,
    ['since', `${now} + ${skewMsMax + 1} - ${shift}`, `${hidingOffsetMs / 2 - shift}`] as const
  ])

const digest = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 24)

export const aliasOf = (name: string, topic: string): string => `~${digest(name)}${digest(topic)}`

/** Returns the inclusive range of hashed ids that schedules with this name can have, in one topic or in all. */
export const hashedIdRange = (name: string, topic: string | undefined): [string, string] =>
  topic === undefined ? [`~${digest(name)}`, `~${digest(name)}g`] : [aliasOf(name, topic), aliasOf(name, topic)]

/** Returns a new schedule's id. That is its name or, if another topic has taken that, a hash of name and topic. */
export const freeId = (name: string, topic: string, namesakes: readonly Schedule[]): string =>
  namesakes.some(({ id }) => id === name) ? aliasOf(name, topic) : name

export function rowOf (schedule: Schedule): ScheduleRow {
  const { id, name, topic, table, isPacked, isPaused, lastRun, lastTickMs, droppedTicks, backlogMs, freshMs } = schedule
  const { dueMs, utcOffsetMs, sinceMs } = schedule.position
  const { cron, everyMs } = table.timing
  const formerMs = dueMs <= sinceMs ? dueMs : 0
  const shownMs = formerMs === 0 ? dueMs : cron === '' ? table.after(sinceMs - everyMs, 0).dueMs : sinceMs
  const shift = hidingOffsetMs * (isPaused ? 2 : Number(isPacked || id !== name))
  const more = [Number(isPacked), lastRun, lastTickMs, backlogMs, freshMs, formerMs, id === name ? '' : name]
  const rule = [ruleOf(table.timing), ...more].join('|')
  return { id, topic, rule, dueMs: shownMs + shift, utcOffsetMs, sinceMs: sinceMs - shift, lastRun, droppedTicks }
}

export function scheduleOf (row: ScheduleRow): Schedule {
  const { id, topic, rule, utcOffsetMs, lastRun, droppedTicks } = row
  const more = rule.split('|').slice(timingFields)
  const [packed, run, tickMs = 0, backlogMs = 0, freshMs = 0, formerMs = 0] = more.splice(0, 6).map(Number)
  const shifts = Math.floor(row.dueMs / hidingOffsetMs)
  const [dueMs, sinceMs] = [row.dueMs - shifts * hidingOffsetMs, row.sinceMs + shifts * hidingOffsetMs]
  return {
    id,
    name: more.join('|') || id,
    topic,
    table: new Timetable(timingOfRule(rule)),
    isPacked: packed === 1,
    isPaused: shifts === 2,
    position: { dueMs: dueMs <= sinceMs && formerMs !== 0 ? formerMs : dueMs, utcOffsetMs, sinceMs },
    lastRun,
    lastTickMs: run === lastRun ? tickMs : 0,
    droppedTicks,
    backlogMs,
    freshMs
  }
}
