/**
 * A sliding-window rate limiter that lets at most `rate` jobs start in any period. A token bucket cannot promise that:
 * it admits its burst in addition to its rate.
 *
 * Jobs that start close together are all recorded at the time of the last one. This bounds the memory, but may delay a
 * later job by up to a hundredth of the period.
 */

/** When jobs have recently started, and how many, oldest first. It is plain data, so that it can be stored. */
export type RecentStarts = Array<[atMs: number, count: number]>

export interface Rate {
  readonly rate: number
  readonly perMs: number
}

const slices = 100

/**
 * Lengthens the period of a rate limit slightly. Jobs are counted when they are reserved, and some take longer than
 * others to reach their handlers, which could otherwise see more jobs in one period than the limit allows.
 */
export const windowOf = ({ rate, perMs }: Rate): Rate => ({ rate, perMs: perMs + Math.min(perMs / 40, 100) })

/** Returns how many more jobs may start now without exceeding the rate limit. */
export function admittedStarts (starts: RecentStarts, { rate, perMs }: Rate, nowMs: number): number {
  let left = rate
  for (const [atMs, count] of starts) if (atMs + perMs > nowMs) left -= count
  return Math.max(0, left)
}

/** Returns the time until the rate limit lets another job start, or 0 if one may start now. */
export function nextStartMs (starts: RecentStarts, { rate, perMs }: Rate, nowMs: number): number {
  let left = rate
  const blocking = starts.findLast(([, count]) => (left -= count) <= 0)
  return blocking === undefined ? 0 : Math.max(0, Math.ceil(blocking[0] + perMs - nowMs))
}

/** Records that `count` jobs started, and forgets starts older than the window. `nowMs` must never go backwards. */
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

/** Removes one start that was recorded at `atMs`, unless it has left the window and no longer counts anyway. */
export function forgetStart (starts: RecentStarts, { perMs }: Rate, atMs: number): void {
  const index = starts.findIndex(([lastMs, count]) => lastMs >= atMs && lastMs - atMs <= perMs / slices && count > 0)
  if (index !== -1 && --starts[index]![1] === 0) starts.splice(index, 1)
}
