/**
 * The settings of the group and transaction coordinators. Their keys resemble Kafka's, because the error messages
 * of Kafka clients tell the user to change these settings by their Kafka names.
 */
import { duration, orEmpty, orUnlimited, setting, type Values } from './setting.ts'

export const coordinatorSettings = {
  // Kafka's default is 15 minutes, but Flink's exactly-once sink asks for an hour unless it is told otherwise.
  transactionTimeoutMsMax: setting(
    'transaction.max_timeout_ms',
    '1h',
    duration(1),
    "Longest transaction timeout that a producer may ask for. Files may also use Kafka's `transaction.max.timeout.ms`",
    { alias: 'transaction.max.timeout.ms' }
  ),
  groupSessionMsMin: setting(
    'group.min_session_timeout_ms',
    '6s',
    duration(1),
    "Shortest session timeout that a consumer may ask for. Files may also use Kafka's `group.min.session.timeout.ms`",
    { alias: 'group.min.session.timeout.ms' }
  ),
  groupSessionMsMax: setting(
    'group.max_session_timeout_ms',
    '30m',
    duration(1),
    "Longest session timeout that a consumer may ask for. Files may also use Kafka's `group.max.session.timeout.ms`",
    { alias: 'group.max.session.timeout.ms' }
  ),
  offsetsRetentionMs: setting(
    'offsets.retention_minutes',
    '',
    orEmpty(orUnlimited(duration(60_000, 'm'))),
    'Time for which a consumer group without members keeps its offsets, once every broker has been given one. The ' +
      "longest applies, and stays if the setting is left out later. Files may also use Kafka's " +
      '`offsets.retention.minutes`',
    { alias: 'offsets.retention.minutes' }
  )
} as const

export function coordinatorProblems (
  { groupSessionMsMin: min, groupSessionMsMax: max }: Values<typeof coordinatorSettings>
): string[] {
  if (min <= max) return []
  return [
    `group.max_session_timeout_ms: ${max} is not allowed; ` +
    `allowed: at least group.min_session_timeout_ms, which is ${min}`
  ]
}
