/**
 * Creates the tokens by which the job queue's leader recognizes a retried call and applies it only once. All clients of
 * a thread share one sequence counter, which also tells the leader the order of their debounced puts.
 */
import { systemClock } from '../../base/clock.ts'
import { cryptoRandom, uint53 } from '../../base/prng.ts'

const timeoutMsMax = 24 * 3_600_000
const sender = uint53(cryptoRandom).toString(36) + uint53(cryptoRandom).toString(36)
let lastSequence = 0

/** Returns the token to send with each attempt of a call, by which the leader recognizes its retries. */
export type RetryTokens = (isRetry: boolean) => { sender: string, sequence: number, ageMs: number, timeoutMs: number }

/** Creates the retry tokens for one operation. Call it when the operation begins, because `ageMs` counts from now. */
export function retryTokens (timeoutMs: number): RetryTokens {
  const sequence = ++lastSequence
  const startMs = systemClock.monotonicMs()
  return isRetry => ({
    sender,
    sequence,
    ageMs: isRetry ? Math.max(1, Math.floor(systemClock.monotonicMs() - startMs)) : 0,
    timeoutMs: Math.ceil(Math.min(timeoutMs, timeoutMsMax))
  })
}
