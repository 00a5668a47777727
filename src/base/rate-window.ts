/**
 * A sliding window that admits at most `rate` starts in any period. A token bucket cannot promise that: it admits its
 * burst in addition to its rate.
 *
 * Starts that are close together share an entry, which counts from the last of them. The window therefore has a fixed
 * size, and may hold a start back for a hundredth of the period.
 */

/** The time and the number of recent starts, oldest first. It is plain data, so that it can be stored. */
export type RecentStarts = Array<[atMs: number, count: number]>

export interface Rate {
  readonly rate: number
  readonly perMs: number
}

const slices = 100

/**
 * Returns the window for a rate of jobs. It is a little longer than the period, because it counts reservations, and
 * some of them take longer than others to reach their handlers.
 */
export const windowOf = ({ rate, perMs }: Rate): Rate => ({ rate, perMs: perMs + Math.min(perMs / 40, 100) })

/** Returns how many starts the window admits now. */
export function admittedStarts (starts: RecentStarts, { rate, perMs }: Rate, nowMs: number): number {
  let left = rate
  for (const [atMs, count] of starts) if (atMs + perMs > nowMs) left -= count
  return Math.max(0, left)
}

/** Returns the time until the window admits a start, or 0 if it does now. */
export function nextStartMs (starts: RecentStarts, { rate, perMs }: Rate, nowMs: number): number {
  let left = rate
  const blocking = starts.findLast(([, count]) => (left -= count) <= 0)
  return blocking === undefined ? 0 : Math.max(0, Math.ceil(blocking[0] + perMs - nowMs))
}

/** Adds starts, and drops those that have left the window. `nowMs` must not be before the last start. */
export function recordStarts (starts: RecentStarts, { perMs }: Rate, nowMs: number, count: number): void {
  while (starts.length > 0 && starts[0]![0] + perMs <= nowMs) starts.shift()
  const last = starts.at(-1)
  if (last !== undefined && Math.floor(last[0] * slices / perMs) === Math.floor(nowMs * slices / perMs)) {
    last[0] = nowMs
    last[1] += count
  } else {
    starts.push([nowMs, count])
  }
}
