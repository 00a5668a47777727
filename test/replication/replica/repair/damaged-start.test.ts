/** A replica is killed, and its start finds damage in the newest segment. */
import t, { type Test } from 'tap'
import { PartitionCluster, type PartitionClusterOptions } from '../../../actors/partition/replicated-kit.ts'
import { erase, fields, filesOf, flip, outcomesOf, placeOf } from './kit.ts'

/** Returns a group with 20 batches in one segment. */
async function filled (t: Test, options: PartitionClusterOptions = {}): Promise<PartitionCluster> {
  const cluster = new PartitionCluster({ ...options, config: { retentionMs: -1 } })
  t.teardown(async () => await cluster.close())
  await cluster.fill(20, 1, 100)
  await cluster.run(3000)
  return cluster
}

/** Kills all replicas after a write that no checkpoint knows, so that their start must scan the segment. */
async function killAll (cluster: PartitionCluster): Promise<void> {
  await cluster.fill(1)
  for (const node of cluster.live) node.crash(false)
}

// A start takes the terms from the batches, so it finds no damage in that field.
const { term: _, ...checked } = fields
for (const [name, field] of Object.entries({ ...checked, whole: undefined })) {
  t.test(`all replicas start with damage in the ${name} of different batches, and keep their votes`, async t => {
    const cluster = await filled(t)
    const nodes = cluster.live
    const whole = filesOf(cluster.leader!)
    nodes.forEach((node, index) => {
      for (const offset of [19 - index, 3 + index]) {
        if (field === undefined) erase(node, offset)
        else flip(node, offset, field)
      }
    })
    await killAll(cluster)
    for (const node of nodes) node.start()
    await cluster.until(() => nodes.every(node => node.isUp), 'the start')
    t.same(nodes.map(({ replica }) => replica.hasLogLoss), [false, false, false])
    await cluster.until(() => nodes.every(node => outcomesOf(node).includes('repaired')), 'the repairs', 90_000)
    await cluster.run(5000)
    await cluster.fill(3)
    await cluster.even()
    t.ok(filesOf(cluster.leader!).subarray(0, whole.length).equals(whole))
    t.same([cluster.difference(), cluster.crashes], [undefined, []])
  })
}

t.test('the replay begins at an erased batch, and still finds the producers after it', async t => {
  const cluster = await filled(t)
  const [leader, node] = [cluster.leader!, cluster.followers[0]!]
  await node.stop()
  node.start()
  await cluster.fill(3)
  cluster.produce(leader, ['value'], { producerId: 5, producerEpoch: 0, baseSequence: 0 })
  await cluster.run(3000)
  erase(node, node.log.snapshotOffset)
  await killAll(cluster)
  node.start()
  await cluster.until(() => node.isUp, 'the start')
  t.match(node.state.describeProducers(), [{ producerId: 5 }])
})

t.test('the damaged batch is not known to be committed, so the log does not open', async t => {
  const cluster = await filled(t)
  const leader = cluster.leader!
  for (const node of cluster.followers) await node.stop()
  for (const value of ['first', 'second']) cluster.produce(leader, [value])
  await cluster.run(3000)
  flip(leader, leader.log.logEndOffset - 2)
  const { path } = placeOf(leader, 0)
  leader.crash(false)
  // The zeros of a torn write make the start scan the segment.
  leader.disk.poke(path, Buffer.concat([leader.disk.peek(path), new Uint8Array(100)]))
  leader.start()
  await cluster.until(() => leader.crashes.length > 0, 'the refusal')
  t.match(leader.crashes[0], { message: /no valid batch at offset/ })
})
