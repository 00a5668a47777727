/** Names retry and dead-letter topics, and parses the setting that ties each to its original topic and group. */
import { crc32c } from '../../base/encoding/crc32c.ts'

export interface RetrySource {
  /** The original topic. */
  readonly topic: string
  readonly group: string
}

export const retrySourceKey = 'ringmq.retry.of'
export const retrySuffix = '.retry'
/** Begins the transactional id with which dead letters are resent or dropped. */
export const settlementPrefix = 'ringmq-dead-letters-'
/** Begins the metadata of a committed offset while a message of the partition waits in its consumer for a retry. */
export const retryingMark = 'retrying'
export const hasRetryingMark = (metadata: string | null): boolean => metadata?.split(' ', 1)[0] === retryingMark
export const nameCharsMax = 249

/** Whether a topic holds dead letters. Retry topics have `ringmq.retry.of` too, but also have delays enabled. */
export const holdsDeadLetters = (config: Readonly<Record<string, string>>): boolean =>
  Boolean(config[retrySourceKey]) && config['ringmq.delay'] !== 'true'

/** Parses the value of `ringmq.retry.of`, or returns undefined if it is malformed. */
export function parseRetrySource (value: string): RetrySource | undefined {
  const at = value.indexOf('/')
  return at < 1 || at === value.length - 1 ? undefined : { topic: value.slice(0, at), group: value.slice(at + 1) }
}

/**
 * Returns the name of a group's retry or dead-letter topic, such as `orders.billing.dlq`.
 *
 * A group name may contain any character, but a topic name may not. So each byte of the group name other than letters,
 * digits and `-` is escaped as `_xx`. The escaped name has no dot, so no two groups get the same topic. A name that
 * would be too long is truncated and gets a hash before its suffix. Only such names can collide, and the topic's
 * setting `ringmq.retry.of` reveals that.
 */
export function derivedName ({ topic, group }: RetrySource, suffix: string): string {
  const part = [...Buffer.from(group)].map(byte =>
    /[A-Za-z0-9-]/.test(String.fromCharCode(byte))
      ? String.fromCharCode(byte)
      : `_${byte.toString(16).padStart(2, '0')}`
  ).join('')
  const stem = `${topic}.${part}`
  if (stem.length + suffix.length <= nameCharsMax) return stem + suffix
  const end = `-${crc32c(Buffer.from(stem)).toString(16).padStart(8, '0')}${suffix}`
  return stem.slice(0, nameCharsMax - end.length) + end
}

/** Whether `name` is the retry or dead-letter topic name for this topic and group, whatever its suffix. */
export const isDerivedName = (name: string, source: RetrySource): boolean =>
  name === derivedName(source, name.slice(name.lastIndexOf('.')))

/**
 * Returns how many members a range assignor skips for each topic that a group reads together with its retry topic.
 * Otherwise the first members would get all small topics. A topic and its retry topic stay with the same members.
 * Only one process computes a whole assignment, so versions may differ in this.
 * @param small  the partition counts of the topics that have more subscribers than partitions
 */
export function rangeShifts (group: string, small: ReadonlyMap<string, number>): Map<string, number> {
  const shifts = new Map<string, number>()
  let shift = 0
  for (const topic of [...small.keys()].sort()) {
    const retries = derivedName({ topic, group }, retrySuffix)
    if (!small.has(retries)) continue
    shifts.set(topic, shift).set(retries, shift)
    shift += small.get(topic)!
  }
  return shifts
}

/** The longest wait of a failed message. It is below a topic's default `ringmq.delay.max`, to allow for clock skew. */
export const consumerWaitDaysMax = 30
/** The longest wait that a share group's own back-off reaches. */
export const shareBackOffMsMax = 30_000
