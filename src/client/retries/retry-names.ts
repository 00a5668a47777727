/** The names of a group's retry and dead-letter topics: `orders.billing.retry` and `orders.billing.dlq`. */
import { derivedName, retrySuffix, settlementPrefix } from '../../protocol/domain/dead-letters.ts'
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
  const source = { topic, group }
  return { ...source, retries: derivedName(source, retrySuffix), deadLetters: derivedName(source, deadSuffix) }
}

/**
 * Returns the transactional id for resending and dropping dead letters. Only one program can use it at a time, so no
 * letter is resent twice. It must never change, because that has to hold between programs of different versions.
 */
export const settlementIdOf = ({ deadLetters }: RetryNames): string => settlementPrefix + deadLetters

/** Returns the value of `ringmq.retry.of`, which ties a retry or dead-letter topic to its topic and group. */
export const retryOf = ({ topic, group }: Pick<RetryNames, 'topic' | 'group'>): string => `${topic}/${group}`.trim()
