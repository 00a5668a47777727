/** Converts between ISO 8601 and ticks since 1970. A tick is 10 ^ -`digits` seconds, which may be finer than a Date. */
import { parseIsoMoment } from '../../base/text/moment.ts'
import { rescaled } from './scalars.ts'

/** The years 1 to 9999. */
const [secondsMin, secondsMax] = [-62_135_596_800n, 253_402_300_799n]

/** Returns whole seconds, and the ticks that follow them, which are never negative. */
export function splitTicks (ticks: bigint, digits: number): [seconds: bigint, fraction: bigint] {
  const perSecond = 10n ** BigInt(digits)
  const fraction = (ticks % perSecond + perSecond) % perSecond
  return [(ticks - fraction) / perSecond, fraction]
}

/** Returns the date and time in UTC without a zone, or undefined if the year does not have four digits. */
export function momentText (ticks: bigint, digits: number): string | undefined {
  const [seconds, fraction] = splitTicks(ticks, digits)
  if (seconds < secondsMin || seconds > secondsMax) return undefined
  return new Date(Number(seconds) * 1000).toISOString().slice(0, 20) + String(fraction).padStart(digits, '0')
}

/** Returns undefined if the text is not a time, or is more precise than a tick. A time without a zone is UTC. */
export function parseTicks (text: string, digits: number): bigint | undefined {
  const ms = text.length > 64 ? undefined : parseIsoMoment(text)
  if (ms === undefined) return undefined
  const nanos = BigInt((/\.(\d+)/.exec(text)?.[1] ?? '').padEnd(9, '0'))
  return rescaled({ unscaled: BigInt(Math.floor(ms / 1000)) * 1_000_000_000n + nanos, scale: 9 }, digits)
}
