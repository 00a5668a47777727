/** Lists, for `security status`, the stored work that has no owner or whose owner has lost its rights. */
import { claimWarning } from './claims.ts'
import type { Gateway } from './gateway.ts'

/** For the schedules of each thread, and for the claims of each broker. */
const warningsMax = 200

/** @param noun  what the warnings are about, in the plural */
export function firstWarnings (warnings: Iterable<string>, noun: string): string[] {
  const first: string[] = []
  let count = 0
  for (const warning of warnings) if (count++ < warningsMax) first.push(warning)
  if (count > warningsMax) first.push(`the owners of ${count - warningsMax} more ${noun} are missing or lack rights`)
  return first
}

/** All brokers know all claims, so each reports those of the topics whose first partition it leads. */
export function claimWarnings (gateway: Gateway): string[] {
  const { metadata, rights } = gateway
  if (rights === undefined) return []
  const led = [...metadata.topics()].filter(({ partitions }) => partitions[0]?.leader === metadata.cluster.self)
  return firstWarnings(led.flatMap(topic => claimWarning(topic, gateway) ?? []), 'claims')
}
