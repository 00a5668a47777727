/** Decides between waiting and giving up after a failed attempt, for tasks, retrying consumers and share consumers. */
import { type BackOff, backOffMs, jitterFraction } from '../../base/back-off.ts'
import type { RandomSource } from '../../base/prng.ts'
import { type Duration, durationMs } from '../arguments.ts'
import { checkedDuration, dayMs } from '../durations.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { PermanentError } from '../errors/permanent-error.ts'

/** A program's `backOff` function. `Subject` is the job or message that has failed. */
export type WaitChooser<Subject> = (
  failures: number,
  error: unknown,
  subject: Subject
) => Duration | Date | PromiseLike<Duration | Date>

/**
 * Is called with the last error when a message has become a dead letter, or a job is buried. A message is not
 * deserialized. The call follows the storing, so a crash can lose it. If it throws, `onError` gets `LISTENER_FAILED`.
 */
export type GiveUpListener<Subject> = (error: unknown, subject: Subject) => unknown

export interface Waits<Subject> extends BackOff {
  readonly hasJitter: boolean
  /** The longest wait that this kind of worker can store. */
  readonly daysMax: number
  /** If it is set, the other fields apply only when it fails. */
  readonly choose?: WaitChooser<Subject> | undefined
}

export interface RetryRules<Subject> {
  readonly retries: number
  readonly waits: Waits<Subject>
}

export const hourMs = 3_600_000
const retriesMax = 1000

/**
 * Returns how long to wait for the next attempt, or undefined to give up.
 * @param failures  the failed attempts so far, including this one
 */
export function waitMsAfter (
  { retries, waits }: RetryRules<never>,
  failures: number,
  error: unknown,
  random: RandomSource
): number | undefined {
  if (failures > retries || isPermanent(error)) return undefined
  return Math.min(Math.round(backOffMs(waits, failures, waits.hasJitter ? random : undefined)), waits.daysMax * dayMs)
}

/** Consumers wrap the errors of deserializers, which are the first to see bad data. */
export const isPermanent = (error: unknown): boolean =>
  error instanceof PermanentError ||
  (error instanceof RingMQError && error.code === 'DESERIALIZER_FAILED' && error.cause instanceof PermanentError)

/** @throws RingMQError  INVALID_ARGUMENT */
export function checkedRetries (name: string, count: unknown): number {
  if (Number.isInteger(count) && (count as number) >= 0 && (count as number) <= retriesMax) return count as number
  const hint = count === Infinity
    ? '; only a share consumer takes Infinity, but any handler can call postpone to outlast an outage'
    : ''
  throw invalidArgument(
    name,
    count,
    `a whole number from 0 to ${retriesMax}${typeof count === 'string' ? ', not text' : hint}`
  )
}

/** @throws RingMQError  INVALID_ARGUMENT */
export function checkedBackOff<Subject> (
  backOff: Duration | WaitChooser<Subject> | undefined,
  daysMax: number
): Waits<Subject> {
  if (typeof backOff === 'object') {
    throw invalidArgument('backOff', backOff, "a first delay that doubles, such as '1s', or a function: () => '1s'")
  }
  const [choose, first] = typeof backOff === 'function' ? [backOff] : [undefined, backOff]
  // No wait may be shorter than the chosen one, which may be a rate limit. Jitter shortens, so this makes up for it.
  const firstMs = (checkedDuration('backOff', first, 0, daysMax) ?? 1000) / (1 - jitterFraction)
  return { firstMs, msMax: Math.max(hourMs, firstMs), hasJitter: true, daysMax, choose }
}

/** @throws RingMQError  INVALID_ARGUMENT */
export function checkedTimeoutMs (timeout: Duration | undefined): number | undefined {
  const ms = timeout === undefined ? undefined : durationMs(timeout) ?? 0
  if (ms === undefined || ms >= 1) return ms
  throw invalidArgument('timeout', timeout, "milliseconds, or a text such as '30s'; at least 1ms")
}

/** @throws RingMQError  INVALID_ARGUMENT */
export function checkedOnGiveUp<Listener> (listener: Listener): Listener {
  if (listener === undefined || typeof listener === 'function') return listener
  throw invalidArgument('onGiveUp', listener, 'a function')
}

/** Returns the error for an option that is given beside another name for the same thing. */
export const twoNames = (name: string, other: string): RingMQError =>
  new RingMQError('INVALID_ARGUMENT', `${name} replaces ${other}: give only one of them`)
