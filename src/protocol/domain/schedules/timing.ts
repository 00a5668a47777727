/** When a schedule runs, in the form that brokers and the job library's storages check and store. */
import { cronProblem, nextCronTick } from '../../../base/timing/cron.ts'
import { systemZones, utc, zoneProblem, type ZoneTable } from '../../../base/timing/zones.ts'

export const missedPolicies = ['once', 'skip'] as const
export const overlapPolicies = ['allow', 'skip', 'wait'] as const

/** Either `cron` and `timeZone` are set, or `everyMs` and `offsetMs`. The other two are empty or 0. */
export interface Timing {
  /** The cron expression, in upper case and with single spaces. A nickname such as `@daily` is expanded. */
  readonly cron: string
  readonly timeZone: string
  /** The schedule runs at the multiples of this interval since 1970, plus `offsetMs`. */
  readonly everyMs: number
  readonly offsetMs: number
  /** A missed run (for example, during an outage) is still started if it is late by less than this. */
  readonly windowMs: number
  /** What happens to runs that are too late for `windowMs`: `once` merges them into one, and `skip` drops them. */
  readonly missed: typeof missedPolicies[number]
  /** While the previous run is unfinished, `skip` drops a run, `wait` holds it back, and `allow` starts it. */
  readonly overlap: typeof overlapPolicies[number]
  /** True if `overlap` is `wait` only by default. A pause then drops runs, as it does with `skip` and `allow`. */
  readonly isDefaultOverlap?: boolean | undefined
}

/** Whether a pause only holds runs back, as an outage does. Otherwise it drops them. */
export const catchesUpAfterPause = ({ overlap, isDefaultOverlap }: Timing): boolean =>
  overlap === 'wait' && isDefaultOverlap !== true

export const defaultOverlap = { overlap: 'wait', isDefaultOverlap: true } as const
export const defaultWindowMs = 60_000
const scheduleNameBytesMax = 200
/** The maximum number of schedules in one partition, or in one job queue. */
export const schedulesMax = 10_000
const intervalMsMin = 1000
const intervalMsMax = 3650 * 86_400_000
const cronLengthMax = 500
const zoneLengthMax = 100
/** The most runs that may fit into a schedule's `windowMs`, because they would all start at once after an outage. */
const windowTicksMax = 1000
/** Validation counts a schedule's runs from this fixed date, so that its result does not depend on today's date. */
const countFromMs = Date.UTC(2024, 0, 1) - 1

/** Serializes a timing for storage. The text is ASCII if the timing is valid, and under 800 bytes. */
export function ruleOf (timing: Timing): string {
  const { cron, timeZone, everyMs, offsetMs, windowMs, missed, overlap } = timing
  // A worker of 0.7.0 that shares the database keeps the word `default`, and then drops runs as with its own default.
  const policy = overlap === 'wait' && !catchesUpAfterPause(timing) ? 'default' : overlap
  return [cron, timeZone, everyMs, offsetMs, windowMs, missed, policy].join('|')
}

/** Parses a timing that {@link ruleOf} has serialized. */
export function timingOfRule (rule: string): Timing {
  const [cron = '', timeZone = '', everyMs, offsetMs, windowMs, missed, overlap] = rule.split('|')
  const numbers = { everyMs: Number(everyMs), offsetMs: Number(offsetMs), windowMs: Number(windowMs) }
  return { cron, timeZone, ...numbers, missed, ...overlap === 'default' ? defaultOverlap : { overlap } } as Timing
}

/** Whether two timings are due at the same times. Their policies for late and overlapping runs may differ. */
export const hasSameTicks = (a: Timing, b: Timing): boolean =>
  a.cron === b.cron && a.timeZone === b.timeZone && a.everyMs === b.everyMs && a.offsetMs === b.offsetMs

/** Returns the idempotency key of the job that the named schedule creates for its run at `tickMs`. */
export const runKey = (name: string, tickMs: number): string => `${name}@${tickMs}`

/** The run of a schedule that has put a job. */
export interface JobTick {
  /** The name of the schedule. */
  readonly name: string
  /** The time for which the run was planned, in milliseconds since 1970. After an outage it is long past. */
  readonly tickMs: number
}

/** Extracts the schedule's name and the run's time from an idempotency key that {@link runKey} has made. */
export function tickOfRunKey (key: string): JobTick {
  const at = key.lastIndexOf('@')
  return { name: key.slice(0, at), tickMs: Number(key.slice(at + 1)) }
}

/** Returns the error message for a schedule name that exists in several tubes, when the caller has named none. */
export const ambiguityText = (name: string, [first, second]: readonly string[]): string =>
  `both ${JSON.stringify(first)} and ${JSON.stringify(second)} have a schedule ${JSON.stringify(name)}: ` +
  'choose one with the option topic, or with --tube on the command line'

/** Returns the warning for a new schedule whose name exists in another topic, in case the user meant to move it. */
export const namesakeText = (name: string, topic: string, other: string): string =>
  `the schedule ${JSON.stringify(name)} of ${JSON.stringify(topic)} is new, and the one of ${JSON.stringify(other)} ` +
  'keeps running: delete that one if you meant to move it'

/** Returns why a schedule cannot have this name, or undefined if it can. */
export function scheduleNameProblem (name: string): string | undefined {
  const isValid = name !== '' && name.isWellFormed() && Buffer.byteLength(name) <= scheduleNameBytesMax
  return isValid ? undefined : `the name of a schedule needs 1 to ${scheduleNameBytesMax} bytes of text`
}

/** Returns why the timing is invalid, or undefined if it is valid. The cron library is loaded only if needed. */
export function timingProblem (timing: Timing, zones: ZoneTable = systemZones): string | undefined {
  const { cron, everyMs, windowMs, missed, overlap } = timing
  if (!missedPolicies.includes(missed)) return 'missed must be once or skip'
  if (!overlapPolicies.includes(overlap)) return 'overlap must be allow, skip or wait'
  if (!isInterval(windowMs)) return `the window must be from 1s to 3650d, not ${windowMs} ms`
  if (cron !== '' && everyMs !== 0) return 'a schedule has either cron or every, not both'
  const problem = cron === '' ? intervalProblem(timing) : calendarProblem(timing, zones)
  if (problem !== undefined || !isWindowTooLong(timing)) return problem
  return `the window holds more than ${windowTicksMax} ticks, which would all run after an outage: shorten it`
}

const isInterval = (ms: number): boolean => Number.isInteger(ms) && ms >= intervalMsMin && ms <= intervalMsMax

function intervalProblem ({ timeZone, everyMs, offsetMs }: Timing): string | undefined {
  if (everyMs === 0) return 'a schedule needs a cron expression, or an interval from 1s to 3650d'
  if (!isInterval(everyMs)) return `a schedule needs an interval from 1s to 3650d, not ${everyMs} ms`
  if (timeZone !== '') return 'an interval has no time zone: use cron for a local time of day'
  const isOffset = Number.isInteger(offsetMs) && offsetMs >= 0 && offsetMs < everyMs
  return isOffset ? undefined : 'the offset must be shorter than the interval'
}

function calendarProblem ({ cron, timeZone, offsetMs }: Timing, zones: ZoneTable): string | undefined {
  if (offsetMs !== 0) return 'only an interval has an offset'
  if (cron.length > cronLengthMax) return `a cron expression has at most ${cronLengthMax} characters`
  if (timeZone.length > zoneLengthMax) return `a time zone has at most ${zoneLengthMax} characters`
  const problem = cronProblem(cron)
  if (problem !== undefined) return `the cron expression ${JSON.stringify(cron)} is invalid: ${problem}`
  const zone = zones(timeZone)
  if (zone !== undefined && nextCronTick(cron, zone, countFromMs) === Infinity) {
    return `the cron expression ${JSON.stringify(cron)} has no next tick: no such day or time exists`
  }
  return zoneProblem(timeZone, zones)
}

function isWindowTooLong ({ cron, everyMs, windowMs }: Timing): boolean {
  if (windowMs <= windowTicksMax * Math.max(everyMs, intervalMsMin)) return false
  if (cron === '') return true
  let tickMs = nextCronTick(cron, utc, countFromMs)
  const endMs = tickMs + windowMs
  for (let count = 0; count < windowTicksMax && tickMs < endMs; count++) tickMs = nextCronTick(cron, utc, tickMs)
  return tickMs < endMs
}
