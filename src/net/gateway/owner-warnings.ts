/** Lists, for `security status`, the stored work (such as schedules) whose owner is missing or has lost its rights. */
import { retryOwnerWarning } from './retry-owners.ts'
import type { Gateway } from './gateway.ts'

/** The most warnings that a thread lists about schedules, or a broker about retry and dead-letter topics. */
const warningsMax = 200

/** Returns the first warnings, plus a line that counts the rest. `noun` is for that line, such as "claims". */
export function firstWarnings (warnings: Iterable<string>, noun: string): string[] {
  const first: string[] = []
  let count = 0
  for (const warning of warnings) if (count++ < warningsMax) first.push(warning)
  if (count > warningsMax) first.push(`the owners of ${count - warningsMax} more ${noun} are missing or lack rights`)
  return first
}

/**
 * Warns about topics that are set to receive a consumer group's failed messages, if that setting has no valid owner. To
 * avoid duplicates, only the broker that leads a topic's partition 0 reports it.
 */
export function retryOwnerWarnings (gateway: Gateway): string[] {
  const { metadata, rights } = gateway
  if (rights === undefined) return []
  const led = [...metadata.topics()].filter(({ partitions }) => partitions[0]?.leader === metadata.cluster.self)
  return firstWarnings(led.flatMap(topic => retryOwnerWarning(topic, gateway) ?? []), 'claims')
}
