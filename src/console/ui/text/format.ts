/** Numbers, sizes, durations and times as the console shows them. A value that is not known is a dash. */
import type { MessageCount } from '../../api/schemas/common.ts'

export type Known = number | null | undefined

export const unknown = '–'

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })
const rounded = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 })
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 })

function orDash (format: (value: number) => string): (value: Known) => string {
  return value => value === null || value === undefined || Number.isNaN(value) ? unknown : format(value)
}

export const count = orDash(value => whole.format(value))
/** Formats a count that may lack a part. */
export const atLeast = orDash(value => value === 0 ? unknown : `≥ ${count(value)}`)
/** Formats a count of messages, with a sign if it is not exact. */
export const messages = (counted: MessageCount | null | undefined): string =>
  counted == null ? unknown : { exact: '', estimate: '≈ ', 'at-most': '≤ ' }[counted.accuracy] + count(counted.count)
export const compact = orDash(value => short.format(Math.abs(value) < 1 ? Number(value.toFixed(2)) : value))
export const rate = orDash(value => `${compact(value)}/s`)
export const percent = orDash(share => `${whole.format(share * 100)} %`)

export const bytes = orDash(value => {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']
  let index = 0
  for (; value >= 1000 && index < units.length - 1; index++) value /= 1024
  return `${(index === 0 ? whole : rounded).format(value)} ${units[index]}`
})
export const byteRate = orDash(value => `${bytes(value)}/s`)
/** Formats a limit in the unit in which a user has probably typed it, without rounding. */
export const byteRateLimit = orDash(value => {
  const units = Object.entries({ GiB: 2 ** 30, GB: 1e9, MiB: 2 ** 20, MB: 1e6, KiB: 1024, KB: 1000 })
  const [unit, size] = units.find(([, size]) => value >= size && value % size === 0) ?? ['B', 1]
  return `${count(value / size)} ${unit}/s`
})

/** Formats milliseconds with at most two units. */
export const duration = orDash(ms => {
  if (ms === 0) return '0 s'
  if (ms < 999.5) return `${rounded.format(ms)} ms`
  if (ms < 10_000) return `${Number((ms / 1000).toFixed(1))} s`
  const seconds = Math.round(ms / 1000)
  const parts = [
    [Math.floor(seconds / 86_400), 'd'],
    [Math.floor(seconds / 3600) % 24, 'h'],
    [Math.floor(seconds / 60) % 60, 'min'],
    [seconds % 60, 's']
  ] as const
  const first = parts.findIndex(([amount]) => amount > 0)
  return parts.slice(first, first + 2).filter(([amount]) => amount > 0).map(part => part.join(' ')).join(' ')
})
export const seconds = orDash(value => duration(value * 1000))

/** Formats milliseconds the way a user would type them in a form (`90s`), without rounding. Returns undefined for 0. */
export function typedDuration (ms: Known): string | undefined {
  if (!ms) return undefined
  const units = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000 })
  const [unit, size] = units.find(([, size]) => ms % size === 0) ?? ['ms', 1]
  return `${ms / size}${unit}`
}

export function relative (timeMs: number, nowMs: number): string {
  const distanceMs = Math.round(Math.abs(timeMs - nowMs) / 1000) * 1000
  if (distanceMs === 0) return 'now'
  return timeMs < nowMs ? `${duration(distanceMs)} ago` : `in ${duration(distanceMs)}`
}

/** Formats a time in the browser's time zone. Producers can set out-of-range timestamps, which are shown as numbers. */
export const dateTime = orDash(timeMs => {
  const local = new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000)
  return Number.isNaN(local.getTime()) ? String(timeMs) : local.toISOString().slice(0, -5).replace('T', ' ')
})

const namesMax = 10

export const listed = (names: readonly string[]): string =>
  names.slice(0, namesMax).join(', ') + (names.length > namesMax ? ` and ${count(names.length - namesMax)} more` : '')

export function plural (amount: number, noun: string, nouns = `${noun}s`): string {
  return `${count(amount)} ${amount === 1 ? noun : nouns}`
}

/** Makes a sentence of a message that may lack its capital letter or its full stop. */
export function sentence (text: string): string {
  return text.replace(/^[a-z]+ /, word => word[0]!.toUpperCase() + word.slice(1)).replace(/[^.!?]$/, '$&.')
}

/** Adds up the items' values, skipping unknown ones. Returns null if there are items but no value is known. */
export function sum<Item> (items: readonly Item[], valueOf: (item: Item) => Known): Known {
  const values = items.map(valueOf).filter(value => typeof value === 'number')
  return values.length === 0 && items.length > 0 ? null : values.reduce((total, value) => total + value, 0)
}
