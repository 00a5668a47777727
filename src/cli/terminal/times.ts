/** Dates and durations, as users type them in flags and as commands print them. */
import { durationWarning, parseDuration } from '../../base/text/units.ts'
import { CliError, exitCode } from '../failure.ts'
import { printNote } from './output.ts'

/** The day, the time and the zone of ISO 8601, also with the spaces that databases and `date` put between them. */
const momentPattern =
  /^(\d{4}-\d\d-\d\d)(?:(?:T|\s+)(\d\d?:\d\d(?::\d\d(?:\.\d{1,9})?)?)\s*(?:Z|UTC|GMT|([+-]\d\d):?(\d\d)?)?)?$/i

/**
 * Milliseconds since 1970. Without a time zone it is UTC, as in Kafka's own tools.
 * @param allowed  what the flag may be, where it can be more than a time
 * @throws CliError
 */
export function parseMoment (flag: string, text: string, allowed = 'a time such as 2026-12-31T18:00:00Z'): number {
  const [, day, time = '00:00', zoneHours = '+00', zoneMinutes = '00'] = momentPattern.exec(text.trim()) ?? []
  const iso = `${day}T${time.replace(/^\d:/, '0$&')}${zoneHours}:${zoneMinutes}`
  const ms = day !== undefined && isDay(day) ? Date.parse(iso) : NaN
  return Number.isNaN(ms) ? reject(flag, text, allowed) : ms
}

/** `Date.parse` takes 30 February for 2 March. */
function isDay (day: string): boolean {
  const ms = Date.parse(day)
  return !Number.isNaN(ms) && new Date(ms).toISOString().startsWith(day)
}

/** Returns the milliseconds of a duration with a unit, such as `1h 30m` or `PT1H`. @throws CliError */
export function parseSpan (flag: string, text: string): number {
  const warning = durationWarning(text)
  if (warning !== undefined) printNote(`ringmq: ${flag}: ${warning}`)
  // A number alone could be meant in any unit, but 0 is the same in all.
  return (/[a-z]\s*$|^0$/i.test(text) ? parseDuration(text) : undefined) ??
    reject(flag, text, 'a duration such as 30m, 1h or PT1H')
}

/** What a flag may be, where it is something else. */
export function reject (flag: string, text: string, allowed: string): never {
  throw new CliError(`${flag}: ${JSON.stringify(text)} is not allowed; allowed: ${allowed}`, exitCode.usage)
}

const units = [['d', 86_400_000], ['h', 3_600_000], ['m', 60_000], ['s', 1000]] as const

/** `40d`, `1h 59m`, `3s`, `250ms`: the two largest units that there are, rounded. */
export function spanAsText (exactMs: number): string {
  const spanMs = exactMs < 1000 ? exactMs : Math.round(exactMs / 1000) * 1000
  const first = units.findIndex(([, unitMs]) => spanMs >= unitMs)
  if (first < 0) return `${Math.round(spanMs)}ms`
  const [name, unitMs] = units[first]!
  const [nextName, nextMs] = units[first + 1] ?? [name, unitMs]
  const rounded = Math.round(spanMs / nextMs) * nextMs
  const rest = rounded % unitMs / nextMs
  return `${Math.floor(rounded / unitMs)}${name}${rest === 0 ? '' : ` ${rest}${nextName}`}`
}
