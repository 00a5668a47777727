/** Rounded durations, for people to read. */

const units = [['d', 86_400_000], ['h', 3_600_000], ['m', 60_000], ['s', 1000]] as const

/** Formats a duration, rounded to its two largest units: `40d`, `1h 59m`, `3s`, `250ms`. */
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
