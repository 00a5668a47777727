/** Prints ticks since 1970 in ISO 8601. A tick is 10 ^ -`digits` seconds, which may be finer than a Date. */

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
