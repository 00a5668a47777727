/** Finds out how a measured broker is set up, because a result means little without its threads and its durability. */
import type { HostPort } from '../../base/address.ts'
import type { Cluster } from '../../client/cluster/cluster.ts'
import type { Credentials } from '../profiles/profile.ts'
import { metricsPage } from './broker-cpu.ts'
import type { Load } from './load.ts'

/** A value is null if the broker does not tell it to this client. */
export interface BrokerFacts {
  /** The reactor threads of all brokers of the cluster. */
  readonly brokerThreads: number | null
  /** When the topic is synced, as a value of `log.flush`. */
  readonly flush: string | null
}

export const unknownBroker: BrokerFacts = { brokerThreads: null, flush: null }

export async function brokerFacts (cluster: Cluster, load: Load, brokers: readonly HostPort[]): Promise<BrokerFacts> {
  const kafkaNames = ['flush.messages', 'flush.ms']
  const settings = await cluster.effectiveSettings(load.topic, ['ringmq.flush', ...kafkaNames]).catch(() => undefined)
  if (settings?.has('flush.messages') !== true) return unknownBroker
  const hasInterval = kafkaNames.some(name => Number(settings.get(name)) < Number.MAX_SAFE_INTEGER)
  const flush = settings.get('flush.messages') === '1'
    ? 'always'
    : settings.get('ringmq.flush') ?? (hasInterval ? 'interval' : 'os')
  // Other brokers would log an HTTP request as an error.
  if (!settings.has('ringmq.flush')) return { brokerThreads: null, flush }
  const threads = await Promise.all(brokers.map(async address => await busyShares(address, load.credentials)))
  return { brokerThreads: threads.some(shares => shares.length === 0) ? null : threads.flat().length, flush }
}

/** Returns the share of the last second in which each thread of a RingMQ broker was busy, or none after a failure. */
export async function busyShares (address: HostPort, credentials: Credentials): Promise<number[]> {
  const page = await metricsPage(address, credentials).catch(() => '')
  return Array.from(
    page.matchAll(/^ringmq_thread_event_loop_utilization_ratio\{thread="\d+"\} (\S+)$/gm),
    ([, share]) => Number(share)
  )
}
