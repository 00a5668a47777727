/**
 * Finds the times (ticks) at which a cron expression fires in a time zone. Only this module uses the croner package,
 * and only for the calendar: the time zone is applied here, so that a caller can supply its own zone rules.
 *
 * ```
 *                   clocks go forward, 02:00 -> 03:00     clocks go back, 03:00 -> 02:00
 *  30 2 * * *       runs at 03:00                         runs at the first 02:30           a fixed time
 *  30 * * * *       01:30, 03:30                          runs at both                      has `*` or `/` in its time
 * ```
 *
 * The package `cron-parser` repeated a time in autumn, and croner's own time zones lost 23:30 in Nuuk.
 */
import type * as Croner from 'croner'
import { partitionPoint } from '../collections/partition-point.ts'
import { loadPackage } from '../load-package.ts'
import type { Zone } from './zones.ts'

let croner: typeof Croner | undefined
/** A broker loads the package only for its first cron expression. */
const loadCroner = (): typeof Croner => (croner ??= loadPackage<typeof Croner>('croner'))

export function provideCroner (imported: typeof Croner): void {
  croner = imported
}

const dayMs = 86_400_000
/** Bounds the search for the next run, which takes a few steps unless daylight saving time skips every match. */
const stepsMax = 100
/** The size of the cache of parsed cron expressions. It is small, because each one takes 55 KB. */
const parsedMax = 32
const parsed = new Map<string, Croner.Cron>()
/** The hours, minutes and seconds that each parsed expression matches. */
const timeFields = new WeakMap<Croner.Cron, TimeFields>()

type TimeFields = readonly [hours: number[], minutes: number[], seconds: number[]]

const nicknames: ReadonlyMap<string, string> = new Map([
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
  ['@monthly', '0 0 1 * *'],
  ['@weekly', '0 0 * * 0'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@hourly', '0 * * * *']
])

/** The cron fields from last to first. Weekday and day are undefined here, because only they may contain `?`. */
const definiteFields = [undefined, 'month', undefined, 'hour', 'minute', 'second']

/** Matches full names of weekdays and months, which must be cut to the three letters that cron understands. */
const longNames = new RegExp(
  '\\b(?:(?:MON|TUES|WEDNES|THURS|FRI|SATUR|SUN)DAY|' +
    'JANUARY|FEBRUARY|MARCH|APRIL|JUNE|JULY|AUGUST|SEPTEMBER|OCTOBER|NOVEMBER|DECEMBER)\\b',
  'g'
)

/** Normalizes the spaces, case, day and month names, and nicknames such as `@daily` in a cron expression. */
export function normalCron (text: string): string {
  const cron = text.trim().replace(/\s+/g, ' ')
  return nicknames.get(cron.toLowerCase()) ?? cron.toUpperCase().replace(longNames, name => name.slice(0, 3))
}

/** Returns why a {@link normalCron} expression is invalid, or undefined if it is valid. */
export function cronProblem (cron: string): string | undefined {
  const fields = cron.split(' ')
  if (cron.startsWith('@')) return `the nicknames are ${[...nicknames.keys()].join(', ')}; use every for an interval`
  if (/, | ,/.test(cron)) return 'a space begins the next field, so a list is written without spaces, as in 9,17'
  if (fields.length < 5 || fields.length > 6) {
    return `it needs five fields (minute, hour, day, month, weekday), or six with seconds first, not ${fields.length}`
  }
  // The croner package would read any text with a colon as a date rather than as a cron expression.
  if (cron.includes(':')) return 'hours and minutes are separate fields, so 09:30 is written 30 9 * * *'
  // Some schedulers use `?` and end six fields with the year, whereas ours begin with seconds. Their daily expression
  // would run every hour here, so reject a `?` in a position that reveals that syntax.
  const misplaced = fields.toReversed().map((field, index) => field.includes('?') && definiteFields[index]).find(
    Boolean
  )
  if (misplaced) return `the ${misplaced} cannot be ?; six fields begin with seconds, and have no year`
  try {
    parse(cron)
    return undefined
  } catch (error) {
    return (error as Error).message.replace(/^CronPattern: /, '')
  }
}

/** Whether the expression matches every hour, so that a change of the UTC offset by whole hours moves no run. */
export const isHourly = (cron: string): boolean => cron.split(' ').at(-4) === '*'

/** Matches a day of the month or a weekday that allows every day through a step of one, such as `1/1`. */
const dayStepOfOne = /(?<= )[*?01]\/1(?=(?: \S+ \S+)?$)/g

export const hasDayStepOfOne = (cron: string): boolean => cron.search(dayStepOfOne) >= 0

const isFixedTime = (cron: string): boolean => !/[*/?]/.test(cron.split(' ').slice(0, -3).join(''))

/** Returns the first run time after `afterMs`, or Infinity. It assumes at most one change of the UTC offset a day. */
export function nextCronTick (cron: string, zone: Zone, afterMs: number): number {
  const calendar = parse(cron)
  const isFixed = isFixedTime(cron)
  let fromMs = afterMs
  let offsetMs = zone(fromMs)
  for (let step = 0; step < stepsMax; step++) {
    const localMs = calendar.nextRun(new Date(fromMs + offsetMs))?.getTime()
    if (localMs === undefined) break
    const tickMs = localMs - offsetMs
    const untilMs = Math.min(tickMs, fromMs + dayMs)
    const laterOffsetMs = zone(untilMs)
    if (laterOffsetMs !== offsetMs) {
      const changeMs = changeBetween(zone, fromMs, untilMs)
      if (isFixed && localMs < changeMs + laterOffsetMs) return changeMs
      fromMs = changeMs - 1
      offsetMs = laterOffsetMs
    } else if (untilMs < tickMs) {
      // The next match is over a day away. Skip close to it, because earlier UTC offset changes cannot affect it.
      fromMs = Math.max(untilMs, tickMs - 2 * dayMs)
      offsetMs = zone(fromMs)
    } else if (isFixed && isRepeated(zone, tickMs, offsetMs)) fromMs = tickMs
    else return tickMs
  }
  return Infinity
}

/**
 * Finds the last run on the same local day as the run at `tickMs`. It stops early at `untilMs` or a UTC offset change.
 * @returns the time of that run, and the number of runs after `tickMs` up to and including it
 */
export function lastTickOfDay (cron: string, zone: Zone, tickMs: number, untilMs: number): [ms: number, count: number] {
  const offsetMs = zone(tickMs)
  // If daylight saving time skips a run's time, the run happens at the moment of the clock change. That moment may not
  // match the cron expression, so the counting below cannot start from it.
  if (zone(tickMs - 1) !== offsetMs) return [tickMs, 0]
  const midnightMs = tickMs - (tickMs + offsetMs) % dayMs
  let endMs = Math.min(untilMs, midnightMs + dayMs - 1)
  if (zone(endMs) !== offsetMs) endMs = changeBetween(zone, tickMs, endMs) - 1
  const [hours, minutes, seconds] = timeFieldsOf(cron)
  const perHour = minutes.length * seconds.length
  const tickAt = (index: number): number => {
    const minute = 60 * hours[Math.floor(index / perHour)]! + minutes[Math.floor(index % perHour / seconds.length)]!
    return midnightMs + 1000 * (60 * minute + seconds[index % seconds.length]!)
  }
  const lastIndexUntil = (ms: number): number =>
    Math.max(0, partitionPoint(hours.length * perHour, index => tickAt(index) <= ms) - 1)
  const last = lastIndexUntil(endMs)
  return [tickAt(last), last - lastIndexUntil(tickMs)]
}

function timeFieldsOf (cron: string): TimeFields {
  const calendar = parse(cron)
  if (!timeFields.has(calendar)) {
    const { CronPattern } = loadCroner()
    const { hour, minute, second } = new CronPattern(calendar.getPattern()!, undefined, { sloppyRanges: true })
    const matching = (flags: number[]): number[] => [...flags.keys()].filter(value => flags[value] !== 0)
    timeFields.set(calendar, [matching(hour), matching(minute), matching(second)])
  }
  return timeFields.get(calendar)!
}

/** Finds by binary search the second at which the zone changes to the UTC offset that it has at `untilMs`. */
function changeBetween (zone: Zone, fromMs: number, untilMs: number): number {
  const offsetMs = zone(untilMs)
  let before = Math.floor(fromMs / 1000)
  let after = Math.floor(untilMs / 1000)
  while (after - before > 1) {
    const middle = Math.floor((before + after) / 2)
    if (zone(middle * 1000) === offsetMs) after = middle
    else before = middle
  }
  return after * 1000
}

/** Whether the local time at `atMs` occurs for the second time, because the clocks have been put back. */
function isRepeated (zone: Zone, atMs: number, offsetMs: number): boolean {
  const earlierOffsetMs = zone(atMs - dayMs)
  return earlierOffsetMs > offsetMs && zone(atMs + offsetMs - earlierOffsetMs) === earlierOffsetMs
}

function parse (cron: string): Croner.Cron {
  let calendar = parsed.get(cron)
  if (calendar === undefined) {
    const { Cron } = loadCroner()
    // `sloppyRanges` allows `0/15`, which most other schedulers accept.
    // Unless one of the two day fields is `*`, a day need match only one of them, so that `1/1` would match them all.
    calendar = new Cron(cron.replace(dayStepOfOne, '*'), { utcOffset: 0, sloppyRanges: true })
    if (parsed.size === parsedMax) parsed.clear()
    parsed.set(cron, calendar)
  }
  return calendar
}
