/** The retry policy for failed messages, and its validation. */
import { backOffMs } from '../../base/back-off.ts'
import { retrySuffix } from '../../domain/dead-letters.ts'
import { allowedDuration, type Duration, durationMs, optionsProblem } from '../arguments.ts'
import { invalidArgument } from '../errors/error.ts'

/** How often and when a failed message is retried. */
export interface RetryPolicy {
  /**
   * With `later`, the default, other messages overtake a message that waits for its retry. With `wait` the order is
   * kept: the message is retried in place, and the rest of its partition waits. In that mode a restart of the consumer
   * resets the attempt count.
   */
  readonly mode?: RetryMode | undefined
  /** The same count, and the only way to give it to `client.deadLetters()`. @prefer RetryingConsumerOptions.retries */
  readonly maxRetries?: number | undefined
  /** The delay before the first retry; `'2s'` by default. */
  readonly initialDelay?: Duration | undefined
  /** The factor by which the delay grows after each further failure; 2 by default. */
  readonly backoffFactor?: number | undefined
  /** The longest delay between attempts; `'30s'` by default. */
  readonly maxDelay?: Duration | undefined
  /** The suffix of the dead-letter topic's name; `'.dlq'` by default. */
  readonly topicSuffix?: string | undefined
}

/** Whether other messages overtake a message that waits for its retry (`later`), or wait for it (`wait`). */
export type RetryMode = typeof modes[number]

export interface CheckedPolicy {
  readonly mode: RetryMode
  readonly maxRetries: number
  readonly initialDelayMs: number
  readonly backoffFactor: number
  readonly maxDelayMs: number
  readonly topicSuffix: string
}

const modes = ['later', 'wait'] as const
const optionNames = [
  'mode',
  'maxRetries',
  'initialDelay',
  'backoffFactor',
  'maxDelay',
  'topicSuffix'
] as const satisfies ReadonlyArray<keyof RetryPolicy>
export const defaultDeadSuffix = '.dlq'
const retriesMax = 1000
/** The longest retry delay. It is below a topic's default limit (`ringmq.delay.max`), to allow for clock skew. */
const delayMsMax = 30 * 86_400_000

/** Validates a retry policy and fills in the defaults. It throws INVALID_ARGUMENT for a bad option. */
export function checkedPolicy (policy: RetryPolicy = {}, retries = 3): CheckedPolicy {
  if (typeof policy !== 'object' || policy === null) {
    throw invalidArgument('retry', policy, "an object such as { initialDelay: '5s' }")
  }
  const problem = optionsProblem(policy, optionNames)
  if (problem !== undefined) throw problem
  const {
    mode = 'later',
    maxRetries = retries,
    initialDelay = '2s',
    backoffFactor = 2,
    maxDelay = '30s',
    topicSuffix = defaultDeadSuffix
  } = policy
  if (!modes.includes(mode)) throw invalidArgument('mode', mode, modes.join(' or '))
  if (!Number.isInteger(maxRetries) || maxRetries < 0 || maxRetries > retriesMax) {
    throw invalidArgument(
      'maxRetries' in policy ? 'maxRetries' : 'retries',
      maxRetries,
      `a whole number from 0 to ${retriesMax}`
    )
  }
  if (typeof backoffFactor !== 'number' || !(backoffFactor >= 1 && backoffFactor < Infinity)) {
    throw invalidArgument('backoffFactor', backoffFactor, 'a number from 1 on')
  }
  if (typeof topicSuffix !== 'string' || !/^\.[\w-]{1,50}$/.test(topicSuffix) || topicSuffix === retrySuffix) {
    throw invalidArgument(
      'topicSuffix',
      topicSuffix,
      `a dot and up to 50 letters, digits, "_" or "-", but not ${retrySuffix}, the suffix of retry topics`
    )
  }
  return {
    mode,
    maxRetries,
    initialDelayMs: delayOf('initialDelay', initialDelay),
    backoffFactor,
    maxDelayMs: delayOf('maxDelay', maxDelay),
    topicSuffix
  }
}

function delayOf (name: string, delay: Duration): number {
  const ms = durationMs(delay)
  if (ms === undefined || ms > delayMsMax) throw invalidArgument(name, delay, `${allowedDuration}, at most 30d`)
  return ms
}

/** Returns the delay before the next attempt after this many failures. */
export function retryDelayMs ({ initialDelayMs, backoffFactor, maxDelayMs }: CheckedPolicy, failures: number): number {
  return Math.round(backOffMs({ firstMs: initialDelayMs, msMax: maxDelayMs, factor: backoffFactor }, failures))
}
