/** Looks up a benchmarked broker's thread count and flush mode, without which the results mean little. */
import type { HostPort } from '../../base/address.ts'
import type { Cluster } from '../../client/cluster/cluster.ts'
import type { Credentials } from '../profiles/profile.ts'
import { metricsPage } from './broker-cpu.ts'
import type { Load } from './load.ts'

/** The settings that are printed with a benchmark's result. A value is null if the broker does not reveal it. */
export interface BrokerFacts {
  /** The total number of request-serving (reactor) threads on all brokers of the cluster. */
  readonly brokerThreads: number | null
  /** When the benchmark's topic is synced to disk. It has the same values as the `log.flush` setting. */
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
  // The thread count comes from RingMQ's metrics page. Other brokers would log that HTTP request as an error.
  if (!settings.has('ringmq.flush')) return { brokerThreads: null, flush }
  const threads = await Promise.all(brokers.map(async address => await busyShares(address, load.credentials)))
  return { brokerThreads: threads.some(shares => shares.length === 0) ? null : threads.flat().length, flush }
}

/** Returns how busy each thread of a RingMQ broker was in the last second (0 to 1), or [] after a failure. */
export async function busyShares (address: HostPort, credentials: Credentials): Promise<number[]> {
  const page = await metricsPage(address, credentials).catch(() => '')
  return Array.from(
    page.matchAll(/^ringmq_thread_event_loop_utilization_ratio\{thread="\d+"\} (\S+)$/gm),
    ([, share]) => Number(share)
  )
}
