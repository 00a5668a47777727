import t from 'tap'
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import { directory } from '../../../replication/replica/kit.ts'
import type { PartitionCluster, Replying } from '../replicated-kit.ts'
import { ask, done, later, put, setUp } from './kit.ts'

function damage ({ disk }: Pick<Replying, 'disk'>, text: string): void {
  const path = `${directory}/00000000000000000000.log`
  disk.flip(path, Buffer.from(disk.peek(path)).indexOf(text))
}

const statusOf = async (cluster: PartitionCluster, id: number): Promise<number> =>
  (await cluster.call(await cluster.elected(), ask('query', id))).messages[0].state

async function keepsLeader (cluster: PartitionCluster): Promise<boolean> {
  await cluster.run(30_000)
  const { term } = (await cluster.elected()).replica
  await cluster.run(140_000)
  return cluster.leader?.replica.term === term
}

t.test('a message that is damaged everywhere stops changing the leader, and hides no later damage', async t => {
  const { cluster, leader } = await setUp()
  const [, id] = await put(cluster, leader, later('hopeless', 2000), later('curable', 175_000))
  await cluster.even()
  for (const node of cluster.live) damage(node, 'hopeless')
  damage(leader, 'curable')
  t.ok(await keepsLeader(cluster))
  t.equal(cluster.leader, leader)
  await cluster.run(20_000)
  t.equal(await statusOf(cluster, id!), PendingStatus.delivered)
  await done(cluster)
})

t.test('the only intact copy is found, whichever replica has it', async t => {
  for (const index of [0, 1]) {
    const { cluster, leader } = await setUp()
    const [id] = await put(cluster, leader, later('precious', 2000))
    await cluster.even()
    for (const node of [leader, cluster.followers[index]!]) damage(node, 'precious')
    await cluster.run(20_000)
    t.equal(await statusOf(cluster, id!), PendingStatus.delivered)
    await done(cluster)
  }
})

t.test('an entry that no replica can replay stops changing the leader', async t => {
  const { cluster, leader } = await setUp()
  await put(cluster, leader, later('hopeless', 9000))
  await cluster.even()
  for (const node of cluster.live) await node.stop()
  for (const node of cluster.nodes.values()) {
    damage(node, 'hopeless')
    node.start()
  }
  t.ok(await keepsLeader(cluster))
  await done(cluster)
})
