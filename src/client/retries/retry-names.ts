/**
 * Derives the names of a group's retry and dead-letter topics: `orders.billing.retry` and `orders.billing.dlq`.
 *
 * A group name may contain any character, but a topic name may not. So each byte of the group name other than letters,
 * digits and `-` is escaped as `_xx`. The escaped name has no dot, so no two groups get the same topic. A name that
 * would be too long is truncated and gets a hash before its suffix. Only such names can collide, and the topic's
 * setting `ringmq.retry.of` detects that.
 */
import { crc32c } from '../../base/encoding/crc32c.ts'
import { retrySuffix, defaultDeadSuffix } from './retry-policy.ts'

export interface RetryNames {
  /** The original topic. */
  readonly topic: string
  readonly group: string
  /** The topic in which failed messages wait for their next attempt. */
  readonly retries: string
  /** The topic for messages that are no longer retried. */
  readonly deadLetters: string
}

const nameCharsMax = 249

export function retryNames (topic: string, group: string, deadSuffix = defaultDeadSuffix): RetryNames {
  const part = [...Buffer.from(group)].map(byte =>
    /[A-Za-z0-9-]/.test(String.fromCharCode(byte))
      ? String.fromCharCode(byte)
      : `_${byte.toString(16).padStart(2, '0')}`
  ).join('')
  return {
    topic,
    group,
    retries: shortened(`${topic}.${part}`, retrySuffix),
    deadLetters: shortened(`${topic}.${part}`, deadSuffix)
  }
}

function shortened (stem: string, suffix: string): string {
  if (stem.length + suffix.length <= nameCharsMax) return stem + suffix
  const end = `-${crc32c(Buffer.from(stem)).toString(16).padStart(8, '0')}${suffix}`
  return stem.slice(0, nameCharsMax - end.length) + end
}

/**
 * Returns the transactional id for redriving and dropping dead letters. It must never change: programs of all versions
 * fence each other with it, so that no letter is redriven twice.
 */
export const settlementIdOf = ({ deadLetters }: RetryNames): string => `ringmq-dead-letters-${deadLetters}`

/** Returns the value of the setting `ringmq.retry.of`. */
export const retryOf = ({ topic, group }: Pick<RetryNames, 'topic' | 'group'>): string => `${topic}/${group}`.trim()

/** Parses the value of `ringmq.retry.of` into topic and group, or returns undefined if it is malformed. */
export function parseRetryOf (value: string): { topic: string, group: string } | undefined {
  const at = value.indexOf('/')
  return at < 1 || at === value.length - 1 ? undefined : { topic: value.slice(0, at), group: value.slice(at + 1) }
}
