/** The page's only source of the current time. It follows the broker's clock, which the shown times come from. */

/** The header has whole seconds, and the response takes time to arrive. */
const toleranceMs = 3000
let offsetMs = 0

export function nowMs (): number {
  return Date.now() + offsetMs
}

/** @param date  the header `Date` of a response that has just arrived */
export function followClock (date: string | null): void {
  const errorMs = Date.parse(date ?? '') - nowMs()
  if (Math.abs(errorMs) > toleranceMs) offsetMs += errorMs
}
