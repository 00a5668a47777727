/** Takes cuts of real brokers, and lets a test act between the steps. */
import type { Test } from 'tap'
import { clusterWaits } from '../../src/backup/cluster/brokers.ts'
import { clusterIo } from '../../src/backup/cluster/cluster-io.ts'
import { RunningCluster } from '../../src/backup/cluster/running-cluster.ts'
import { batchesOf } from '../../src/storage/objects/batches.ts'
import type { ClusterIo, LogSource } from '../../src/backup/source.ts'
import type { Offset } from '../../src/base/ids.ts'
import { Cluster } from '../../src/client/cluster/cluster.ts'
import { isControl, nextOffsetOf } from '../../src/protocol/record/record-batch.ts'
import { recordsIn } from '../broker/requests.ts'

export interface Cutter {
  readonly source: RunningCluster
  readonly io: ClusterIo
  readonly cluster: Cluster
  /** The reason for each repeated cut. */
  readonly repeats: string[]
  /** Runs before each BackupStep request is sent. */
  before(step: string): unknown
}

export function cutterOf (t: Test, ...brokers: ReadonlyArray<{ readonly address: string }>): Cutter {
  const addresses = brokers.map(({ address }) => ({ host: '127.0.0.1', port: Number(address.split(':').at(-1)) }))
  const cluster = new Cluster({ brokers: addresses, timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  t.intercept(clusterWaits, 'repeat', { value: { firstMs: 20, msMax: 1000 } })
  const real = clusterIo(cluster)
  const io: ClusterIo = {
    ...real,
    request: async (broker, api, request) => {
      const { step } = request as { step?: string }
      if (step !== undefined) await cutter.before(step)
      return await real.request(broker, api, request)
    }
  }
  const repeats: string[] = []
  const source = new RunningCluster(io, { onRepeat: reason => repeats.push(reason) })
  const cutter: Cutter = { source, io, cluster, repeats, before: () => {} }
  return cutter
}

/** Returns the values of all stored messages. */
export async function valuesOf (log: LogSource): Promise<string[]> {
  const values: string[] = []
  const { firstOffset, end } = await log.status()
  for (let offset = firstOffset; offset < end;) {
    const { batches } = await log.read(offset, end, 256 << 10)
    if (batches.length === 0) throw new Error(`offset ${offset} is gone`)
    for (const batch of batchesOf(batches)) {
      if (!isControl(batch, 0)) values.push(...recordsIn(batch).map(({ value }) => value))
      offset = nextOffsetOf(batch, 0) as Offset
    }
  }
  return values
}
