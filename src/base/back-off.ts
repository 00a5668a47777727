/** Exponential back-off, with or without jitter. */
import type { Chance } from './prng.ts'

export interface BackOff {
  /** The delay after the first failure. */
  readonly firstMs: number
  /** No delay is longer. */
  readonly msMax: number
}

/** Jitter shortens a delay by up to this fraction, as in Kafka's clients. It never lengthens one, so `msMax` holds. */
export const jitterFraction = 0.2

/**
 * Returns the delay before the next attempt, which doubles with each failure.
 *
 * @param failures  consecutive failures so far, from 1
 * @param random    adds jitter, so that clients that failed together do not retry together
 */
export function backOffMs ({ firstMs, msMax }: BackOff, failures: number, random?: Chance): number {
  // A larger exponent would overflow to Infinity, and 0 * Infinity is NaN.
  const ms = Math.min(firstMs * 2 ** Math.min(failures - 1, 64), msMax)
  return random === undefined ? ms : Math.round(ms * (1 - jitterFraction * random.next()))
}
