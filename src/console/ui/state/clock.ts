/** The page's only source of the current time. */

export function nowMs (): number {
  return Date.now()
}
