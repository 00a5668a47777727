/**
 * The SDK's single policy for deadlines and outages.
 *
 * - A call is retried with exponential back-off and jitter until its `timeoutMs` has passed.
 * - A dead connection may use only a share of that time, so that the call can still succeed on another. One that is
 *   only slow may use all of it; see cluster/suspicion.ts.
 * - The first attempt always runs to completion, bounded only by its request timeouts (connection.ts). A retry is
 *   abandoned at the call's deadline, and the call then fails with the error that caused the retry.
 * - If a deadline passes while the event loop is blocked, the process first reads its sockets, because the response may
 *   already have arrived.
 */
import { type BackOff, backOffMs } from '../base/back-off.ts'
import { systemClock } from '../base/clock.ts'
import { cryptoRandom } from '../base/prng.ts'
import { realTimers } from '../base/host/real-timers.ts'
import { ClosedError } from './errors/connection-error.ts'
import { publishRetry } from './tracing/diagnostics.ts'
import { RingMQError } from './errors/error.ts'
import { sleep, startTimer } from './timers.ts'

/** Retries start quickly, because a leader election takes under a second. The maximum matches Kafka's clients. */
const retryBackOff: BackOff = { firstMs: 50, msMax: 1000 }
/** A timer that fires at least this late shows that the event loop was blocked. */
const lateMsMin = 100
/**
 * If a deadline passes while the event loop is blocked, it is extended by at most this time. That is enough to send a
 * request or read a response that the blocked loop has delayed.
 */
const graceMsMax = 1000
/** A request's `timeoutMs` field is this fraction of the client's own wait, so that the broker times out first. */
const brokerShare = 0.8
/** Two silent connections fit into a call, because its retry may have to ask for the leader on a second dead one. */
const silenceShare = 0.4
/** A server that is silent for longer may be frozen, and others may have taken over its work. */
export const silenceMsMax = 10_000

/** Returns how long a call with this timeout waits on a silent connection before it tries another. */
export const silenceMsOf = (timeoutMs: number): number => Math.min(Math.ceil(timeoutMs * silenceShare), silenceMsMax)

/** Whether the same request may succeed later. */
export const isRetriable = (error: unknown): boolean => error instanceof RingMQError && error.canRetry

/** Returns the `timeoutMs` to put in a request, given that the client waits `waitMs` for the response. */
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
 * Calls `expire` at a time on the monotonic clock, but only after the process has read the data waiting in its sockets.
 * @returns a function that cancels the deadline
 */
export function startDeadline (atMs: number, expire: () => void): () => void {
  const afterReading = (): void => {
    const immediate = realTimers.setImmediate(expire)
    cancel = () => realTimers.clearImmediate(immediate)
  }
  let cancel = startTimer(Math.max(0, Math.ceil(atMs - systemClock.monotonicMs())), () => {
    const lateMs = systemClock.monotonicMs() - atMs
    if (lateMs < lateMsMin) afterReading()
    else cancel = startTimer(Math.min(lateMs, graceMsMax), afterReading)
  })
  return () => cancel()
}

/** Settles as `step` does, or rejects with `failure` at the deadline. The step itself keeps running. */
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
 * Wraps an asynchronous step so that, during a retry, the caller stops waiting for it at the call's deadline. The step
 * is not cancelled and may still take effect. So wrap only a lookup, or a request that is already sent and whose
 * outcome the caller treats as unknown after a retriable error.
 */
export type InTime = <T>(step: Promise<T>) => Promise<T>

/** An outage that began before a call's first attempt, while the call was queued behind others. */
export interface Outage {
  readonly failure: unknown
  /** The call's deadline on the monotonic clock. */
  readonly deadlineMs: number
}

/**
 * The fraction of the timeout for which a batch accepts new messages during an outage. Messages share the deadline of
 * their batch, so a message that was added later would time out too early.
 */
export const fillingShare = 0.1

const toItsEnd: InTime = step => step

/**
 * Returns the {@link InTime} wrapper for the steps of an attempt. Without an outage, it waits for each step to
 * complete. During an outage, it stops waiting at the deadline and rejects with the outage's error.
 */
export function inTimeFor (outage: Outage | undefined): InTime {
  return outage === undefined ? toItsEnd : async step => await beforeDeadline(step, outage.deadlineMs, outage.failure)
}

/** Repeats `attempt` until it succeeds. It throws the last error if that is not retriable or `timeoutMs` has passed. */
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

/** Like {@link retrying} with the client's timeout, for a single step that changes nothing. */
export async function lookUp<T> (
  client: { readonly timeoutMs: number },
  step: () => Promise<T>,
  canRetry?: (error: unknown) => boolean
): Promise<T> {
  return await retrying(client.timeoutMs, async inTime => await inTime(step()), canRetry)
}
