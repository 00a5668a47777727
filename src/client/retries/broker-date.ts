/**
 * Compares this process's clock with the brokers' before a failed message is stored. With a worker's wrong date as its
 * timestamp, a retry or dead letter would be refused, or deleted early.
 */
import { systemClock } from '../../base/clock.ts'
import { hasFakeDate } from '../../base/host/program-time.ts'
import { clockToleranceMs } from '../../base/timing/dates.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { lookUp } from '../deadlines.ts'

export interface BrokerDate {
  /** How far the brokers' date is ahead. It is 0 if the clocks agree, or if that date is unknown or a test's. */
  readonly aheadMs: number
  readonly hasTestClock: boolean
}

const known = new WeakMap<Cluster, BrokerDate & { readonly atMs: number }>()

/** Asks again once the own date has moved by a minute, which includes any jump that matters. */
export async function brokerDateOf (cluster: Cluster): Promise<BrokerDate> {
  const last = hasFakeDate() ? undefined : known.get(cluster)
  if (last !== undefined && Math.abs(systemClock.wallMs() - last.atMs) < clockToleranceMs) return last
  const ask = async () => await (await cluster.any()).request(apiVersions, 3, ownSoftware)
  const { dateMs, hasTestClock } = await lookUp(cluster, ask)
  const atMs = systemClock.wallMs()
  const differs = dateMs > 0 && !hasTestClock && Math.abs(dateMs - atMs) > clockToleranceMs
  const date = { aheadMs: differs ? dateMs - atMs : 0, hasTestClock, atMs }
  known.set(cluster, date)
  return date
}
