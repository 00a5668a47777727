/**
 * How the topics for the failed messages of a group are called: `orders.billing.retry` and `orders.billing.dlq`.
 *
 * The name of a group may have any character, that of a topic few. So each byte of the group's name becomes `_xx`, but letters, digits and `-`.
 * As the group's part has no dot, no two groups get the same topic. Names that would be too long end in a hash before the suffix: only
 * these could meet, and the setting `ringmq.retry.of` of the topic tells them apart.
 */
import { crc32c } from '../../base/encoding/crc32c.ts'
import { retrySuffix, defaultDeadSuffix } from './retry-policy.ts'

export interface RetryNames {
  /** Where the messages come from. */
  readonly topic: string
  readonly group: string
  /** The topic in which failed messages wait until they are tried again. */
  readonly retries: string
  /** The topic of those that are not tried again. */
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

/** The value of `ringmq.retry.of`. */
export const retryOf = ({ topic, group }: Pick<RetryNames, 'topic' | 'group'>): string => `${topic}/${group}`.trim()

/** Topic and group from the value of `ringmq.retry.of`; undefined if it is something else. */
export function parseRetryOf (value: string): { topic: string, group: string } | undefined {
  const at = value.indexOf('/')
  return at < 1 || at === value.length - 1 ? undefined : { topic: value.slice(0, at), group: value.slice(at + 1) }
}
