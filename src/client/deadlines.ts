/**
 * The SDK's one policy for deadlines and outages.
 *
 * - A call is retried with exponential back-off and jitter until the `timeoutMs` that its caller gave has passed.
 * - The first attempt always runs to its end, which the deadlines of its requests bound (connection.ts). A retry is
 *   abandoned at the deadline of the call, which then fails with the cause of the retry.
 * - A deadline that passes while the event loop is blocked first lets the process read its sockets.
 */
import { type BackOff, backOffMs } from '../base/back-off.ts'
import { systemClock } from '../base/clock.ts'
import { cryptoRandom } from '../base/prng.ts'
import { ClosedError } from './errors/connection-error.ts'
import { publishRetry } from './tracing/diagnostics.ts'
import { RingMQError } from './errors/error.ts'
import { sleep, startTimer } from './timers.ts'

/** An election takes a fraction of a second, so the first retries come early. The limit is that of Kafka's clients. */
const retryBackOff: BackOff = { firstMs: 50, msMax: 1000 }
/** A timer that is later than this shows that the event loop was blocked. */
const lateMsMin = 100
/** Enough to finish a request that the blocked process could not write or read. */
const graceMsMax = 1000
/** A broker gets this share of the client's wait, so that its refusal arrives before the client gives up on it. */
const brokerShare = 0.8

/** Whether the same request may succeed later. */
export const isRetriable = (error: unknown): boolean => error instanceof RingMQError && error.canRetry

/** The `timeoutMs` for a request whose response the client waits `waitMs` for. */
export const brokerTimeoutMs = (waitMs: number): number => Math.ceil(waitMs * brokerShare)

/**
 * Returns the delay before a retry. It ends early enough for a last attempt before the deadline.
 * @param failures  consecutive failures so far, from 1
 */
export function retryDelayMs (failures: number, deadlineMs = Infinity): number {
  const leftMs = deadlineMs - systemClock.monotonicMs()
  return Math.min(backOffMs(retryBackOff, failures, cryptoRandom), Math.max(leftMs / 2, retryBackOff.firstMs))
}

/** Whether a retry can still start before the deadline, a time of the monotonic clock. */
export const hasTimeToRetry = (deadlineMs: number): boolean =>
  systemClock.monotonicMs() + retryBackOff.firstMs < deadlineMs

/**
 * Calls `expire` at a time of the monotonic clock, but not before the process has read what is in its sockets.
 * @returns a function that cancels it
 */
export function startDeadline (atMs: number, expire: () => void): () => void {
  const afterReading = (): void => {
    const immediate = setImmediate(expire)
    cancel = () => clearImmediate(immediate)
  }
  let cancel = startTimer(Math.max(0, Math.ceil(atMs - systemClock.monotonicMs())), () => {
    const lateMs = systemClock.monotonicMs() - atMs
    if (lateMs < lateMsMin) afterReading()
    else cancel = startTimer(Math.min(lateMs, graceMsMax), afterReading)
  })
  return () => cancel()
}

/** Settles as `step` does, or rejects with `failure` at the deadline. The step itself goes on. */
export async function beforeDeadline<T> (step: Promise<T>, atMs: number, failure: unknown): Promise<T> {
  const { promise: expired, reject } = Promise.withResolvers<never>()
  const cancel = startDeadline(atMs, () => reject(failure))
  try {
    return await Promise.race([step, expired])
  } finally {
    cancel()
  }
}

/**
 * Marks a step of an attempt that may be abandoned at the deadline: a lookup, or a request that is already sent and
 * whose outcome the caller treats as unknown after a retriable error.
 */
export type InTime = <T>(step: Promise<T>) => Promise<T>

/** An outage that a call has met before its first attempt, while it waited behind other calls. */
export interface Outage {
  readonly failure: unknown
  /** Of the call, on the monotonic clock. */
  readonly deadlineMs: number
}

/** Messages share the deadline of their batch. In an outage a batch takes new ones for this share of the timeout. */
export const fillingShare = 0.1

const toItsEnd: InTime = step => step

/** In an outage the first attempt is a retry as well. */
export function inTimeFor (outage: Outage | undefined): InTime {
  return outage === undefined ? toItsEnd : async step => await beforeDeadline(step, outage.deadlineMs, outage.failure)
}

/** Repeats `attempt` until it succeeds, fails for good, or `timeoutMs` have passed; then its last error is thrown. */
export async function retrying<T> (
  timeoutMs: number,
  attempt: (inTime: InTime) => Promise<T>,
  canRetry: (error: unknown) => boolean = isRetriable,
  outage?: Outage
): Promise<T> {
  const deadlineMs = outage?.deadlineMs ?? systemClock.monotonicMs() + timeoutMs
  let inTime = inTimeFor(outage)
  for (let failures = 1;; failures++) {
    try {
      return await attempt(inTime)
    } catch (error) {
      if (!hasTimeToRetry(deadlineMs) || error instanceof ClosedError || !canRetry(error)) throw error
      publishRetry(error)
      inTime = inTimeFor({ failure: error, deadlineMs })
    }
    await sleep(retryDelayMs(failures, deadlineMs))
  }
}
