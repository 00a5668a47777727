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
