/** Plays the sequences of events of a partition that moves to another thread while its replicas change. */
import t from 'tap'
import type { ThreadIndex } from '../../../src/base/ids.ts'
import { Traffic } from '../../../src/actors/partition/traffic.ts'
import { done } from './pending/kit.ts'
import { PartitionCluster } from './replicated-kit.ts'

t.test('the voters move again and again while a new replica copies the log', async t => {
  for (const [initial, target] of [[[1], [1, 4]], [[1, 2, 3], [1, 2, 4]]] as const) {
    const cluster = new PartitionCluster({ initial, limits: { messageBytesMax: 1000, inflightBytesMax: 1000 } })
    await cluster.fill(40, 1, 900)
    const [leader, voters] = [cluster.leader!, cluster.live]
    const { term } = leader.replica
    cluster.links.delayMs = ({ to }) => to === 4 ? 20 : 0.5
    cluster.add(4).start()
    cluster.assign(target, 1)
    await cluster.run(100)
    let moves = 0
    for (let step = 0; step < 200 && !leader.replica.settled; step++) {
      const node = voters[step % voters.length]!
      if (cluster.partitions.get(node.member)!.canMove && !node.replica.settled) {
        await node.move()
        moves++
      }
      await cluster.run(60)
    }
    t.ok(moves >= 2 * voters.length, `${moves} moves`)
    t.same([leader.replica.configuration.voters, leader.replica.role, leader.replica.term], [target, 'leader', term])
    t.equal(cluster.at(4).log.logEndOffset, leader.log.logEndOffset)
    await done(cluster)
  }
})

t.test("a leader's reads for a new replica count as work", async t => {
  const traffic = new Traffic({ own: 0 as ThreadIndex, threads: 1, now: 0, fresh: true })
  const cluster = new PartitionCluster({ initial: [1], partition: { traffic } })
  await cluster.fill(10, 1, 4096)
  await cluster.at(1).move()
  traffic.takeWork()
  cluster.add(2).start()
  await cluster.until(() => cluster.partitions.size === 2, 'the new replica')
  // Both replicas have the same counter.
  cluster.partitions.get(cluster.at(2).member)!.appended = () => {}
  cluster.assign([1, 2], 1)
  await cluster.until(() => cluster.at(2).log.logEndOffset > 10, 'the copy')
  t.ok(traffic.takeWork() >= 10)
  await done(cluster)
})

t.test('producers and hashes for deduplication count towards the size, because a move copies them', async t => {
  const dedup = { by: 'content', ttlMs: Infinity, messagesMax: 100_000 } as const
  const cluster = new PartitionCluster({ initial: [1], dedup })
  await cluster.fill(1, 998, 4)
  const [leader, partition] = [cluster.leader!, cluster.partitions.get(cluster.leader!.member)!]
  t.equal(partition.size, 1)
  cluster.produce(leader, ['last'], { producerId: 7, producerEpoch: 0, baseSequence: 0 })
  t.same([partition.size, partition.hasBacklog], [2, false])
  await done(cluster)
})

t.test('the state moves in memory, unless the log is being reset and may come to end at the same offset', async t => {
  const cluster = new PartitionCluster({ initial: [1] })
  await cluster.fill(3, 1, 10)
  const node = cluster.leader!
  cluster.produce(node, ['once'], { producerId: 7, producerEpoch: 0, baseSequence: 0 })
  await cluster.run(100)
  const { logEndOffset, snapshotOffset } = node.log
  await node.move()
  cluster.produce(node, ['once'], { producerId: 7, producerEpoch: 0, baseSequence: 0 })
  await cluster.run(100)
  t.same([node.log.logEndOffset, node.log.snapshotOffset], [logEndOffset, snapshotOffset], 'no copy, and no new file')

  const rejection = t.intercept(node.log, 'rejection', { value: 'truncating' })
  t.equal(cluster.partitions.get(node.member)!.exportState().snapshot, undefined)
  rejection.restore()
  await done(cluster)
})
