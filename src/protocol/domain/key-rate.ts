/**
 * The arithmetic of a rate for each fairness key (the generic cell rate algorithm). A key's only state is `wholeAt`,
 * the time at which its allowance is whole again. Each start moves that time by one interval.
 */

/** The limits of a tube that concern the rate of its keys. 0 equals undefined. */
export interface KeyRateLimits {
  readonly keyRate?: number | undefined
  readonly keyPerMs?: number | undefined
  readonly keyBurst?: number | undefined
}

export interface KeyRate {
  readonly intervalMs: number
  readonly burst: number
}

/** Up to this interval, brokers store no usage of keys, so after an election every key waits for one interval. */
const fastIntervalMsMax = 60_000
/** Intervals are multiples of this, so that adding them to a date is exact. */
const grainMs = 2 ** -10

export function keyRateOf ({ keyRate = 0, keyPerMs = 0, keyBurst = 0 }: KeyRateLimits = {}): KeyRate | undefined {
  if (keyRate === 0) return undefined
  return { intervalMs: Math.max(1, Math.floor(keyPerMs / keyRate / grainMs)) * grainMs, burst: keyBurst || 1 }
}

export function keyRateProblem ({ keyRate = 0, keyPerMs = 0, keyBurst = 0 }: KeyRateLimits): string | undefined {
  if (keyRate === 0) return keyPerMs + keyBurst === 0 ? undefined : 'keyPer and keyBurst need a keyRate'
  return keyPerMs === 0 ? 'keyRate needs a period' : undefined
}

/** Whether a rate allows less than one job a minute. Only brokers offer such rates, and store each key's usage. */
export const isSlowKeyRate = (rate: KeyRate | undefined): boolean =>
  rate !== undefined && rate.intervalMs > fastIntervalMsMax

export const isSameRate = (a: KeyRate | undefined, b: KeyRate | undefined): boolean =>
  a?.intervalMs === b?.intervalMs && a?.burst === b?.burst

/** Returns the time from which the key may start another job. */
export const opensAt = (wholeAt: number, { intervalMs, burst }: KeyRate): number => wholeAt - (burst - 1) * intervalMs

export const charged = (wholeAt: number, { intervalMs }: KeyRate, atMs: number): number =>
  Math.max(wholeAt, atMs) + intervalMs

/** Gives back only what time cannot have refilled since the charge, because the rest may be another job's charge. */
export const refunded = (wholeAt: number, { intervalMs }: KeyRate, elapsedMs: number): number =>
  wholeAt - Math.max(0, intervalMs - Math.max(0, elapsedMs))

/** Under a new rate, a key has used as many starts as before, but at most the new burst. */
export function converted (wholeAt: number, from: KeyRate | undefined, to: KeyRate | undefined, nowMs: number): number {
  if (from === undefined || to === undefined || wholeAt <= nowMs) return -Infinity
  return nowMs + Math.min(to.burst, (wholeAt - nowMs) / from.intervalMs) * to.intervalMs
}
