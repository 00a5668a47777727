/** The names of a group's retry and dead-letter topics: `orders.billing.retry` and `orders.billing.dlq`. */
import { derivedName, retrySuffix } from '../../domain/dead-letters.ts'
import { defaultDeadSuffix } from './retry-policy.ts'

export interface RetryNames {
  /** The original topic. */
  readonly topic: string
  readonly group: string
  /** The topic in which failed messages wait for their next attempt. */
  readonly retries: string
  /** The topic for messages that are no longer retried. */
  readonly deadLetters: string
}

export function retryNames (topic: string, group: string, deadSuffix = defaultDeadSuffix): RetryNames {
  const claim = { topic, group }
  return { ...claim, retries: derivedName(claim, retrySuffix), deadLetters: derivedName(claim, deadSuffix) }
}

/**
 * Returns the transactional id for redriving and dropping dead letters. It must never change: programs of all versions
 * fence each other with it, so that no letter is redriven twice.
 */
export const settlementIdOf = ({ deadLetters }: RetryNames): string => `ringmq-dead-letters-${deadLetters}`

/** Returns the value of `ringmq.retry.of`, which ties a retry or dead-letter topic to its topic and group. */
export const retryOf = ({ topic, group }: Pick<RetryNames, 'topic' | 'group'>): string => `${topic}/${group}`.trim()
