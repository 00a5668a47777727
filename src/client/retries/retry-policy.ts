/** The retry policy for failed messages, and its validation. */
import { consumerWaitDaysMax, retrySuffix } from '../../protocol/domain/dead-letters.ts'
import { allowedDuration, type Duration, durationMs, requireKnownOptions, requireObject } from '../arguments.ts'
import {
  checkedBackOff,
  checkedRetries,
  hourMs,
  type RetryRules,
  twoNames,
  type Waits
} from '../attempts/retry-rules.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import { dayMs } from '../durations.ts'
import { invalidArgument } from '../errors/error.ts'

/**
 * Returns how long a message waits for its retry, or until when; at most 30 days. `failures` counts from 1, and
 * `message` is not deserialized. If the function throws, returns no valid delay or takes over five seconds, `onError`
 * gets the error `BACK_OFF_FAILED`, and a back-off of `'1s'` applies.
 */
export type MessageBackOff = (
  failures: number,
  error: unknown,
  message: ConsumedMessage
) => Duration | Date | PromiseLike<Duration | Date>

/** Where a failed message waits, and where it ends. */
export interface RetryPolicy {
  /**
   * With `later`, the default, other messages overtake a message that waits for its retry. With `wait` the order is
   * kept: the message is retried in place, and the rest of its partition waits. In that mode a restart of the consumer
   * resets the attempt count.
   */
  readonly mode?: RetryMode | undefined
  /**
   * Whether a throw uses up a retry even while the message's partition is paused; false by default. Set it if the
   * program pauses after every error, because a bad message otherwise never becomes a dead letter.
   */
  readonly countWhilePaused?: boolean | undefined
  /** The same count, and the only way to give it to `client.deadLetters()`. @prefer RetryingConsumerOptions.retries */
  readonly maxRetries?: number | undefined
  /** The delay before the first retry; `'2s'` by default. @prefer RetryingConsumerOptions.backOff */
  readonly initialDelay?: Duration | undefined
  /** The factor by which the delay grows; 2 by default. @prefer RetryingConsumerOptions.backOff */
  readonly backoffFactor?: number | undefined
  /**
   * The longest delay; `'30s'` by default. With a longer `initialDelay`, the default is an hour or that delay.
   * @prefer RetryingConsumerOptions.backOff
   */
  readonly maxDelay?: Duration | undefined
  /** The suffix of the dead-letter topic's name; `'.dlq'` by default. */
  readonly topicSuffix?: string | undefined
}

/** Whether other messages overtake a message that waits for its retry (`later`), or wait for it (`wait`). */
export type RetryMode = typeof modes[number]

export interface CheckedPolicy extends RetryRules<ConsumedMessage> {
  readonly mode: RetryMode
  readonly countWhilePaused: boolean
  readonly topicSuffix: string
}

/** The options beside `retry`. */
interface SharedOptions {
  readonly retries?: number | undefined
  readonly backOff?: Duration | MessageBackOff | undefined
}

const modes = ['later', 'wait'] as const
const waitNames = ['initialDelay', 'backoffFactor', 'maxDelay'] as const
const optionNames = [
  'mode',
  'countWhilePaused',
  'maxRetries',
  ...waitNames,
  'topicSuffix'
] as const satisfies ReadonlyArray<
  keyof RetryPolicy
>
export const defaultDeadSuffix = '.dlq'
const defaultRetryCount = 3
const defaultDelayMsMax = 30_000

/** Validates a retry policy and fills in the defaults. It throws INVALID_ARGUMENT for a bad option. */
export function checkedPolicy (policy: RetryPolicy = {}, { retries, backOff }: SharedOptions = {}): CheckedPolicy {
  requireObject('retry', policy, "{ initialDelay: '5s' }")
  requireKnownOptions(policy, optionNames)
  const { mode = 'later', countWhilePaused = false, maxRetries, topicSuffix = defaultDeadSuffix } = policy
  if (!modes.includes(mode)) throw invalidArgument('mode', mode, modes.join(' or '))
  if (typeof countWhilePaused !== 'boolean') {
    throw invalidArgument('countWhilePaused', countWhilePaused, 'true or false')
  }
  const count = maxRetries === undefined
    ? checkedRetries('retries', retries ?? defaultRetryCount)
    : checkedRetries('maxRetries', maxRetries)
  if (retries !== undefined && retries !== count) throw twoNames('retries', 'retry.maxRetries')
  if (typeof topicSuffix !== 'string' || !/^\.[\w-]{1,50}$/.test(topicSuffix) || topicSuffix === retrySuffix) {
    throw invalidArgument(
      'topicSuffix',
      topicSuffix,
      `a dot and up to 50 letters, digits, "_" or "-", but not ${retrySuffix}, the suffix of retry topics`
    )
  }
  if (backOff === undefined) return { mode, countWhilePaused, retries: count, waits: checkedWaits(policy), topicSuffix }
  const other = waitNames.find(name => policy[name] !== undefined)
  if (other !== undefined) throw twoNames('backOff', `retry.${other}`)
  return { mode, countWhilePaused, retries: count, waits: checkedBackOff(backOff, consumerWaitDaysMax), topicSuffix }
}

function checkedWaits ({ initialDelay, backoffFactor: factor = 2, maxDelay }: RetryPolicy): Waits<ConsumedMessage> {
  if (typeof factor !== 'number' || !(factor >= 1 && factor < Infinity)) {
    throw invalidArgument('backoffFactor', factor, 'a number from 1 on')
  }
  const firstMs = initialDelay === undefined ? 2000 : delayOf('initialDelay', initialDelay)
  const defaultMsMax = firstMs <= defaultDelayMsMax ? defaultDelayMsMax : Math.max(hourMs, firstMs)
  const msMax = maxDelay === undefined ? defaultMsMax : delayOf('maxDelay', maxDelay)
  if (initialDelay !== undefined && firstMs > msMax) {
    throw invalidArgument('initialDelay', initialDelay, `at most the maxDelay of ${maxDelay}`)
  }
  return { firstMs, factor, msMax, hasJitter: false, daysMax: consumerWaitDaysMax }
}

function delayOf (name: string, delay: Duration): number {
  const ms = durationMs(delay)
  if (ms === undefined || ms > consumerWaitDaysMax * dayMs) {
    throw invalidArgument(name, delay, `${allowedDuration}, at most ${consumerWaitDaysMax}d`)
  }
  return ms
}
