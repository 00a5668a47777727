/** Models a time zone as a function from a time to its UTC offset. Brokers may have different time zone databases. */
import { suggestion } from '../text/nearest.ts'

/** Returns how many milliseconds the zone's clocks are ahead of UTC at a moment. */
export type Zone = (atMs: number) => number

/** Returns the zone with this name, or undefined if the table lacks it. */
export type ZoneTable = (name: string) => Zone | undefined

export const utc: Zone = () => 0

/** Bounds the cache of time zones. There are only about 600 names, but offsets such as `+05:30` are zones too. */
const cachedMax = 1000
const cached = new Map<string, Zone | undefined>()

/** Looks up a time zone in Node's own database. UTC bypasses `Intl`, whose data takes several MB once loaded. */
export const systemZones: ZoneTable = name => {
  if (name === 'UTC') return utc
  if (!cached.has(name)) {
    if (cached.size === cachedMax) cached.clear()
    cached.set(name, loadZone(name))
  }
  return cached.get(name)
}

function loadZone (timeZone: string): Zone | undefined {
  let format: Intl.DateTimeFormat
  try {
    format = new Intl.DateTimeFormat('en-US', { timeZone, year: 'numeric', timeZoneName: 'longOffset' })
  } catch {
    return undefined
  }
  return atMs => {
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d\d):(\d\d)/.exec(format.format(atMs)) ?? []
    const offsetMs = (Number(hours) * 60 + Number(minutes)) * 60_000
    return sign === '-' ? -offsetMs : offsetMs
  }
}

/** Returns why a schedule cannot use this zone, or undefined if it can. */
export function zoneProblem (name: string, zones: ZoneTable): string | undefined {
  const remedy = 'use a name such as Europe/Berlin, or UTC'
  // Reject three-letter abbreviations. `Intl` accepts some, but reads BST as Bangladesh, not British Summer Time.
  if (/^(?!UTC|GMT)[a-z]{3}$/i.test(name)) return `the time zone ${name} is ambiguous: ${remedy}`
  if (zones(name) !== undefined) return undefined
  const hint = suggestion(name, Intl.supportedValuesOf('timeZone'))
  return `the time zone ${JSON.stringify(name)} is unknown${hint === '' ? `: ${remedy}` : hint}`
}

/** Formats a moment as the clocks with this offset show it: `2027-03-28 03:00:00+02:00`. */
export function localTime (atMs: number, utcOffsetMs: number): string {
  const shown = (ms: number): string => new Date(ms).toISOString()
  const offset = utcOffsetMs === 0 ? 'Z' : `${utcOffsetMs < 0 ? '-' : '+'}${shown(Math.abs(utcOffsetMs)).slice(11, 16)}`
  return `${shown(atMs + utcOffsetMs).slice(0, 19).replace('T', ' ')}${offset}`
}
