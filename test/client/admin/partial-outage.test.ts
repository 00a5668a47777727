/** What an operator does while a partition has no leader, or a move is half done. */
import t from 'tap'
import { ClusterAdmin, type ClusterStatus } from '../../../src/client/admin/cluster-admin.ts'
import { Rebalancer } from '../../../src/client/admin/rebalancer.ts'
import { deleteBelow } from '../../../src/client/admin/topic-admin.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'

t.test('a deletion needs no leader for the other partitions', async t => {
  const partitions = [-1, 1].map((leader, index) => ({ index, leader }))
  const cluster = {
    timeoutMs: 1000,
    topic: Cluster.prototype.topic,
    topics: async () => [{ name: 'orders', partitions }],
    requestSlow: async () => ({ topics: [{ partitions: [{ index: 1, errorCode: 0, lowWatermark: 5 }] }] })
  } as unknown as Cluster
  t.same([...await deleteBelow(cluster, 'orders', new Map([[1, 5]]))], [[1, 5]])
})

t.test("a drain's plan counts what a running move has yet to copy", async t => {
  const move = { topic: 'orders', partition: 0, replicas: [2, 1], target: [2], adding: [2], removing: [1] }
  t.capture(ClusterAdmin.prototype, 'moving', async () => [move])
  t.capture(ClusterAdmin.prototype, 'placed', async () => [])
  const sizes: Record<number, number> = { 1: 1000, 2: 300 }
  const to = async (id: number) => ({
    request: async () => ({
      results: [{ topics: [{ name: 'orders', partitions: [{ index: 0, partitionSize: sizes[id] }] }] }]
    })
  })
  const status = { brokers: [1, 2].map(nodeId => ({ nodeId, rack: null, unfit: null })) } as unknown as ClusterStatus
  t.match(await new Rebalancer({ to } as unknown as Cluster, status).planDrain(1), [{ bytes: sizes[1]! - sizes[2]! }])
})
