/** A planned change of leader, as an operator makes it. */
import { apis } from '../../../../src/protocol/apis.ts'
import { isAccepted } from '../../../compat/kit/offsets.ts'
import type { Cluster } from '../../../support/cluster.ts'
import type { ClusterClient } from '../../../support/cluster-client.ts'

/** Makes the broker with this index the leader of a partition, and gives the partition a replica on every broker. */
export async function handOver (cluster: Cluster, raw: ClusterClient, broker: number, name: string, index = 0) {
  const { brokers } = await cluster.check([])
  const leader = brokers.find(({ host, port }) => `${host}:${port}` === cluster.addresses[broker])!
  const replicas = [...new Set([leader, ...brokers])].map(({ nodeId }) => nodeId)
  await cluster.eventually(`broker ${broker + 1} leads ${name}`, 120_000, async () => {
    await raw.ask(
      apis.alterPartitionReassignments,
      1,
      { topics: [{ name, partitions: [{ index, replicas }] }] },
      isAccepted
    )
    await raw.ask(apis.electLeaders, 2, { topics: [{ name, partitions: [index] }], timeoutMs: 5000 }, isAccepted)
    return await cluster.leaderOf(name, index) === broker
  })
}
