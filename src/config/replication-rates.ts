/**
 * The rates of Kafka's replication throttle. Like the defaults of topics, they are stored in the cluster's
 * metadata, so that they can change while the brokers run.
 */
import type { ValueRange } from './setting-value.ts'

/** The end of a replication stream that a throttle applies to. */
export type Side = 'leader' | 'follower'

/** The stored settings by broker id. The key {@link allBrokers} holds the defaults. */
export type BrokerConfigs = Readonly<Record<string, Readonly<Record<string, string>>>>
export const allBrokers = ''

const rateName = (side: Side): string => `${side}.replication.throttled.rate`
/** Returns the name of the topic setting that selects the replicas to which a rate applies. */
export const throttledReplicasName = (side: Side): string => `${side}.replication.throttled.replicas`

export const isThrottledReplicas = (name: string): boolean =>
  name === throttledReplicasName('leader') || name === throttledReplicasName('follower')

export const rateRange: ValueRange = { type: 'long', min: 0 }

export const rateSettings = [
  {
    name: rateName('leader'),
    type: 'long',
    doc: 'The bytes per second that a broker sends from throttled leaders to replicas that are catching up.'
  },
  {
    name: rateName('follower'),
    type: 'long',
    doc: "The bytes per second that a broker's throttled replicas receive while they are catching up."
  },
  // This setting is accepted only because Kafka's reassignment tool may set it, and gives up if that fails.
  {
    name: 'replica.alter.log.dirs.io.max.bytes.per.second',
    type: 'long',
    doc: 'Has no effect, because a broker has one folder and never copies a replica to another.'
  }
] as const

export const isRate = (name: string): boolean => rateSettings.some(setting => setting.name === name)

/** Returns a broker's replication throttle in bytes per second: its own, else the cluster's default, if any. */
export function rateOf (configs: BrokerConfigs, nodeId: number, side: Side): number | undefined {
  const rate = configs[nodeId]?.[rateName(side)] ?? configs[allBrokers]?.[rateName(side)]
  return rate === undefined ? undefined : Number(rate)
}
