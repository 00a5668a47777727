/** Durations and sizes as people write them: `5s`, `1h 30m`, `30 minutes`, `PT1H`, `64MiB`. */
const durationMs = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const
const sizeBytes = {
  B: 1,
  KB: 1000,
  MB: 1e6,
  GB: 1e9,
  TB: 1e12,
  KiB: 1024,
  MiB: 1024 ** 2,
  GiB: 1024 ** 3,
  TiB: 1024 ** 4
} as const
export type DurationUnit = keyof typeof durationMs
export type SizeUnit = keyof typeof sizeBytes

/**
 * The smallest plausible time in milliseconds since 1970. It is 1973 as milliseconds but the year 5138 as seconds, so a
 * smaller time other than 0 was meant in seconds.
 */
export const timeMsMin = 1e11

/** Months and years are missing because their length varies. */
const durationWords: ReadonlyArray<[spellings: RegExp, ms: number]> = [
  [/^(ms|msecs?|millis|milliseconds?)$/i, durationMs.ms],
  [/^(s|secs?|seconds?)$/i, durationMs.s],
  [/^(m|mins?|minutes?)$/i, durationMs.m],
  [/^(h|hrs?|hours?)$/i, durationMs.h],
  [/^(d|days?)$/i, durationMs.d],
  [/^(w|weeks?)$/i, 7 * durationMs.d]
]
const numberPattern = /^\d+(\.\d+)?$/
const durationPart = /(\d+(?:\.\d+)?)\s*([a-z]+)(?:(?:,?\s+and\s+|,?\s*)(?=\d)|$)/giy
/** An ISO 8601 duration, as Kafka's tools accept it. An M before the T means months, which this does not match. */
const isoDuration = /^P(?=.)(\d+W)?(\d+D)?(?:T(?=.)(\d+H)?(\d+M)?(\d+(?:\.\d+)?S)?)?$/i

/**
 * Returns rounded milliseconds, or undefined if `value` is not a duration. Several parts must go from the largest unit
 * to the smallest. `6M` is refused, because it could be minutes or months.
 *
 * @param bare  the unit of a plain number
 */
export function parseDuration (value: unknown, bare: DurationUnit = 'ms'): number | undefined {
  if (typeof value !== 'string') return scaled(value, durationMs[bare])
  const trimmed = value.trim()
  if (numberPattern.test(trimmed)) return scaled(Number(trimmed), durationMs[bare])
  if (/^[\d.]+\s*M$/.test(trimmed)) return undefined
  const text = isoDuration.exec(trimmed)?.slice(1).join('') ?? trimmed
  let sumMs = 0
  let previousUnitMs = Infinity
  let end = 0
  for (const [part, count, word] of text.matchAll(durationPart)) {
    const unitMs = durationWords.find(([spellings]) => spellings.test(word!))?.[1]
    if (unitMs === undefined || unitMs >= previousUnitMs) return undefined
    sumMs += Number(count) * unitMs
    previousUnitMs = unitMs
    end += part.length
  }
  return end > 0 && end === text.length ? Math.round(sumMs) : undefined
}

/** Like {@link parseDuration}, but a text needs its unit, except for 0. Only a program's number means milliseconds. */
export const parseDurationWithUnit = (value: unknown): number | undefined =>
  typeof value === 'string' && Number(value) > 0 ? undefined : parseDuration(value)

/** Below which value a plain number was probably meant in another unit, that unit, and the one that it would have. */
const doubts = {
  setting: [100, 's', 'ms'],
  wait: [1000, 's', 'ms'],
  keep: [Infinity, 's', 'ms'],
  retention: [durationMs.h, 'd', 'ms'],
  retainedSize: [1000, 'GB', 'B']
} as const
export type Quantity = keyof typeof doubts

/**
 * Returns the reason to refuse a plain number that probably lacks its unit, or undefined. Multiples of 1000 pass, and
 * so does a fraction with more digits than 2.5, which comes from a computation such as jitter.
 */
export function missingUnit (value: unknown, quantity: Quantity): string | undefined {
  const [clearFrom, likely, plain] = doubts[quantity]
  const count = Number(value)
  if (!(count >= 1 && count < clearFrom) || count % 1000 === 0) return undefined
  if (!/^(\d+|\d\.\d)$/.test(String(count))) return undefined
  return `${count} needs a unit; write ${count}${likely}, for example, or ${count}${plain} if that is meant`
}

/**
 * Returns bytes, or undefined if `value` is not a size. `K`, `M`, `G`, `T` and `Ki`, `Mi` … mean KiB, MiB and so on.
 *
 * @param bare  the unit of a plain number
 */
export function parseSize (value: unknown, bare: SizeUnit = 'B'): number | undefined {
  if (typeof value !== 'string') return scaled(value, sizeBytes[bare])
  const [, count, word] = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/i.exec(value.trim()) ?? []
  if (word === undefined) return undefined
  const name = (word === '' ? bare : word).toLowerCase().replace(/^([kmgt])i?$/, '$1ib').replace(/^bytes?$/, 'b')
  const unitBytes = Object.entries(sizeBytes).find(([unit]) => unit.toLowerCase() === name)?.[1]
  return unitBytes === undefined ? undefined : scaled(Number(count), unitBytes)
}

/** Returns bytes per second, from a size that may end with `/s`. */
export const parseByteRate = (value: unknown): number | undefined =>
  parseSize(typeof value === 'string' ? value.replace(/\/s\s*$/, '') : value)

function scaled (value: unknown, scale: number): number | undefined {
  return typeof value === 'number' && Number.isFinite(value) && value >= 0 ? Math.round(value * scale) : undefined
}

/** Formats a duration in the largest unit that divides it, such as `5s` or `90m`, for {@link parseDuration}. */
export const exactDuration = (ms: number): string => inLargestUnit(ms, durationMs)
/** Formats a size in the largest unit that divides it, such as `16MiB` or `100MB`, for {@link parseSize}. */
export const exactSize = (bytes: number): string => inLargestUnit(bytes, sizeBytes)

function inLargestUnit (value: number, scales: Record<string, number>): string {
  const [unit, scale] = Object.entries(scales).filter(([, scale]) => value % scale === 0 && scale <= Math.max(1, value))
    .reduce((best, next) => next[1] > best[1] ? next : best)
  return `${value / scale}${unit}`
}

const binaryUnits = ['TiB', 'GiB', 'MiB', 'KiB'] as const
/** Formats a size for people, with at most one decimal: `1.5 GiB`, `640 KiB`, `12 B`. */
export function formatBytes (bytes: number): string {
  const unit = binaryUnits.find(name => bytes >= sizeBytes[name])
  return unit === undefined ? `${bytes} B` : `${Number((bytes / sizeBytes[unit]).toFixed(1))} ${unit}`
}
