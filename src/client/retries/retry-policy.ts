/** How often a message that failed is tried again, and when. */
import { backOffMs } from '../../base/back-off.ts'
import { allowedDuration, type Duration, durationMs, optionsProblem } from '../arguments.ts'
import { invalidArgument } from '../errors/error.ts'

/** How often a message that failed is tried again, and when. */
export interface RetryPolicy {
  /**
   * `later`, the default: other messages overtake one that waits. `wait` keeps the order: a message is tried again in its place, and the rest of its
   * partition waits for it. Then a restart of the consumer begins with the first attempt again.
   */
  readonly mode?: RetryMode | undefined
  /** How often a message is tried again after its first failure; 3 by default. After that, or at once with 0, it is a dead letter. */
  readonly maxRetries?: number | undefined
  /** How long it waits after its first failure; `'2s'` by default. */
  readonly initialDelay?: Duration | undefined
  /** How many times longer it waits after each further failure; 2 by default. */
  readonly backoffFactor?: number | undefined
  /** Longest wait; `'30s'` by default. */
  readonly maxDelay?: Duration | undefined
  /** End of the name of the topic with the dead letters; `'.dlq'` by default. */
  readonly topicSuffix?: string | undefined
}

/** What happens to the other messages while one waits for its next attempt. */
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
export const retrySuffix = '.retry'
export const defaultDeadSuffix = '.dlq'
const retriesMax = 1000
/** Below what a topic allows by default (`ringmq.delay.max`), so that clocks may differ. */
const delayMsMax = 30 * 86_400_000

/** @throws RingMQError  INVALID_ARGUMENT */
export function checkedPolicy (policy: RetryPolicy = {}): CheckedPolicy {
  if (typeof policy !== 'object' || policy === null) {
    throw invalidArgument('retry', policy, 'an object such as { maxRetries: 5 }')
  }
  const problem = optionsProblem(policy, optionNames)
  if (problem !== undefined) throw problem
  const {
    mode = 'later',
    maxRetries = 3,
    initialDelay = '2s',
    backoffFactor = 2,
    maxDelay = '30s',
    topicSuffix = defaultDeadSuffix
  } = policy
  if (!modes.includes(mode)) throw invalidArgument('mode', mode, modes.join(' or '))
  if (!Number.isInteger(maxRetries) || maxRetries < 0 || maxRetries > retriesMax) {
    throw invalidArgument('maxRetries', maxRetries, `a whole number from 0 to ${retriesMax}`)
  }
  if (typeof backoffFactor !== 'number' || !(backoffFactor >= 1 && backoffFactor < Infinity)) {
    throw invalidArgument('backoffFactor', backoffFactor, 'a number from 1 on')
  }
  if (typeof topicSuffix !== 'string' || !/^\.[\w-]{1,50}$/.test(topicSuffix) || topicSuffix === retrySuffix) {
    throw invalidArgument(
      'topicSuffix',
      topicSuffix,
      `a dot and up to 50 letters, digits, "_" or "-", but not ${retrySuffix}, which topics of retries end with`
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

/** How long a message waits after so many failures. */
export function retryDelayMs ({ initialDelayMs, backoffFactor, maxDelayMs }: CheckedPolicy, failures: number): number {
  return Math.round(backOffMs({ firstMs: initialDelayMs, msMax: maxDelayMs, factor: backoffFactor }, failures))
}
