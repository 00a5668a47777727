/** Exponential back-off, with or without jitter. */
import type { RandomSource } from './prng.ts'

export interface BackOff {
  /** The delay after the first failure. */
  readonly firstMs: number
  /** The upper bound of the delay. */
  readonly msMax: number
  /** Each failure multiplies the delay by this; 2 by default. */
  readonly factor?: number
}

/** Like Kafka's clients, jitter cuts up to this fraction off a delay. It never adds time, so `msMax` still holds. */
export const jitterFraction = 0.2

/**
 * Returns the delay before the next attempt, which grows with each failure.
 *
 * @param failures  consecutive failures so far, from 1
 * @param random    adds jitter, so that clients that failed together do not retry together
 */
export function backOffMs ({ firstMs, msMax, factor = 2 }: BackOff, failures: number, random?: RandomSource): number {
  // The inner `min` keeps the power finite, because a `firstMs` of 0 times Infinity would be NaN.
  const ms = Math.min(firstMs * Math.min(factor ** (failures - 1), Number.MAX_VALUE), msMax)
  return random === undefined ? ms : Math.round(ms * (1 - jitterFraction * random.next()))
}
