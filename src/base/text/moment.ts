/** Times as people write them: `2026-12-31T18:00:00Z`, `2026-12-31 18:00`, `2026-12-31`. */

/** Matches an ISO 8601 date, time and zone. It also allows the spaces that databases and `date` put between them. */
const momentPattern =
  /^(\d{4}-\d\d-\d\d)(?:(?:T|\s+)(\d\d?:\d\d(?::\d\d(?:\.\d{1,9})?)?)\s*(?:Z|UTC|GMT|([+-]\d\d):?(\d\d)?)?)?$/i

/** Returns milliseconds since 1970, or undefined if the text is not a time. A time without a zone is UTC. */
export function parseIsoMoment (text: string): number | undefined {
  const [, day, time = '00:00', zoneHours = '+00', zoneMinutes = '00'] = momentPattern.exec(text.trim()) ?? []
  const iso = `${day}T${time.replace(/^\d:/, '0$&')}${zoneHours}:${zoneMinutes}`
  const ms = day !== undefined && isDay(day) ? Date.parse(iso) : NaN
  return Number.isNaN(ms) ? undefined : ms
}

/** Whether the date exists. `Date.parse` alone would read 30 February as 2 March. */
function isDay (day: string): boolean {
  const ms = Date.parse(day)
  return !Number.isNaN(ms) && new Date(ms).toISOString().startsWith(day)
}

/** The formats in which `date` prints a time as a bare number, as a script that builds a file name would use them. */
const numberPatterns = [
  // %Y%m%d, and as much of %H%M%S as follows
  /^(?<year>19[7-9]\d|20\d\d)(?<month>\d\d)(?<day>\d\d)(?<time>(?:\d\d){0,3})$/,
  // The other formats have fewer years, so that fewer ordinary numbers pass for them: %y%m%d, %d%m%Y and %m%d%Y, both
  // also with %y, and then %Y%m and %Y.
  /^(?<year>[23]\d)(?<month>\d\d)(?<day>\d\d)(?<time>(?:\d\d){2,3})?$/,
  /^(?<day>\d\d?)(?<month>\d\d)(?<year>(?:20)?[23]\d)$/,
  /^(?<month>\d\d?)(?<day>\d\d)(?<year>(?:20)?[23]\d)$/,
  /^(?<year>20[23]\d)(?<month>\d\d)?$/
]

/** Returns the time that a number may have been meant as, in milliseconds since 1970, or undefined if there is none. */
export function momentInNumber (number: number): number | undefined {
  for (const pattern of numberPatterns) {
    const { year, month = '1', day = '1', time = '' } = pattern.exec(String(number))?.groups ?? {}
    if (year === undefined) continue
    const date = `${year.padStart(4, '20')}-${month.padStart(2, '0')}-${day.padStart(2, '0')}`
    const ms = parseIsoMoment(`${date} ${time.padEnd(6, '0').replace(/(..)(..)/, '$1:$2:')}`)
    if (ms !== undefined) return ms
  }
  // Seconds or milliseconds since 1970, for the years from 2001 to 2096.
  return [number * 1000, number].find(ms => ms >= 1e12 && ms < 4e12)
}

/** Formats a time as briefly as {@link parseIsoMoment} reads it. */
export const momentAsText = (ms: number): string => new Date(ms).toISOString().replace(/T00:00:00\.000Z|\.000/, '')

/** Whether a time that somebody has entered for the future is a mistake. One that is a little behind may mean "now". */
export const isLongPast = (ms: number, nowMs: number): boolean => ms < nowMs - 60_000
