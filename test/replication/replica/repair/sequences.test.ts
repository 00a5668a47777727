/** The sequences of events that could break the repair of a segment that was never compacted. */
import t, { type Test } from 'tap'
import type { Offset } from '../../../../src/base/ids.ts'
import type { BatchesRead } from '../../../../src/replication/replica/repair/messages.ts'
import type { LeaderElected } from '../../../../src/replication/replica/placement-messages.ts'
import { segmentPath } from '../../../../src/storage/log/segments/segment.ts'
import {
  PartitionCluster,
  type PartitionClusterOptions,
  type Replying
} from '../../../actors/partition/replicated-kit.ts'
import { directory } from '../kit.ts'
import { erase, fields, filesOf, flip, outcomesOf, placeOf, reported, suspect } from './kit.ts'

/** Returns a group with 30 batches, about eight to a segment, that are no longer in memory. */
async function filled (t: Test, options: PartitionClusterOptions = {}): Promise<PartitionCluster> {
  const config = { segmentBytesMax: 1400, indexIntervalBytes: 300, retentionMs: -1, ...options.config }
  const cluster = new PartitionCluster({ ...options, config })
  await cluster.fill(30, 1, 100)
  for (const node of cluster.live) await node.stop()
  for (const node of cluster.nodes.values()) node.start()
  await cluster.elected()
  await cluster.even()
  await cluster.run(1000)
  t.teardown(async () => {
    await cluster.close()
    if (cluster.crashes.length > 0) throw new Error(cluster.crashes.join('\n'))
  })
  return cluster
}

async function repaired (t: Test, cluster: PartitionCluster, ...nodes: Replying[]): Promise<void> {
  for (const node of nodes) await reported(cluster, node, 'repaired')
  await cluster.elected()
  await cluster.even()
  t.equal(cluster.difference(), undefined)
  t.same(cluster.live.map(({ log, replica }) => [log.damage.count, replica.hasLogLoss]).flat().filter(Boolean), [])
}

const namesOf = ({ disk }: Replying): string[] => [...disk.sizes.keys()].map(path => path.split('/').at(-1)!)

const reportedInSync = ({ told }: Replying): number[] =>
  (told.findLast(({ kind }) => kind === 'leader-elected') as LeaderElected).inSync!.toSorted()

t.test('one bit changes, in each field of a batch in turn', async t => {
  const cluster = await filled(t)
  const follower = cluster.followers[0]!
  const { term } = follower.replica
  for (const field of Object.values(fields)) {
    follower.repairs.length = 0
    flip(follower, 10, field)
    suspect(follower, 10)
    await repaired(t, cluster, follower)
  }
  t.same([follower.replica.term, follower.starts], [term, 2], 'there was no election and no restart')
  t.equal(cluster.links.sent.get('read-batches'), 8 * 3, 'each repair asks both for the batch, and one for the rest')
})

t.test('a leader hands over to a replica that has the batch, and then repairs itself', async t => {
  const cluster = await filled(t)
  const leader = cluster.leader!
  const [damaged, intact] = cluster.followers as [Replying, Replying]
  for (const node of [leader, damaged]) flip(node, 10)
  suspect(leader, 10)
  await repaired(t, cluster, leader, damaged)
  t.equal(cluster.leader, intact)
})

t.test('all replicas are damaged in different places of one segment, and repair themselves at once', async t => {
  for (const initial of [[1, 2], [1, 2, 3]]) {
    const cluster = await filled(t, { initial })
    cluster.live.forEach((node, index) => erase(node, 9 + index))
    cluster.live.forEach((node, index) => suspect(node, 9 + index))
    await repaired(t, cluster, ...cluster.live)
  }
})

t.test('all copies have the same damage, so nothing changes until one of them can be read', async t => {
  const cluster = await filled(t)
  const { leader, leader: { replica: { term } } } = cluster as { leader: Replying }
  const [undo] = cluster.live.map(node => flip(node, 10))
  const before = cluster.live.map(filesOf)
  suspect(leader, 10)
  await cluster.run(120_000)
  t.same(cluster.live.map(outcomesOf), [['no-copy'], ['no-copy'], ['no-copy']])
  t.same(cluster.live.map(filesOf), before)
  t.same(cluster.live.map(({ log }) => log.damage.count), [1, 1, 1])
  t.equal(cluster.leader!.replica.term, term, 'the lead does not go round')
  t.ok(cluster.links.sent.get('read-batches')! < 200)
  t.same(reportedInSync(leader), [1, 2, 3], 'no follower is worse than the leader')
  undo!()
  await reported(cluster, cluster.at(1), 'readable')
  await repaired(t, cluster, cluster.at(2), cluster.at(3))
})

t.test('the only copy is damaged, and is still known to be after a restart', async t => {
  for (const offset of [10, 29]) {
    const cluster = await filled(t, { initial: [1] })
    const node = cluster.at(1)
    flip(node, offset)
    const before = [filesOf(node), node.log.segmentCount]
    suspect(node, offset)
    await reported(cluster, node, 'no-copy')
    await node.stop()
    node.start()
    await cluster.elected()
    t.equal(node.log.damage.count, 1)
    await cluster.run(30_000)
    t.same([filesOf(node), node.log.segmentCount], before)
    t.match(node.repairs, [{ outcome: 'no-copy', offset }, { outcome: 'no-copy', offset }])
    t.notOk(namesOf(node).some(name => name.endsWith('.new')))
  }
})

t.test('the only intact copy is away, and returns', async t => {
  const cluster = await filled(t)
  const [away, damaged] = cluster.followers as [Replying, Replying]
  const leader = cluster.leader!
  await away.stop()
  for (const node of [leader, damaged]) flip(node, 10)
  suspect(damaged, 10)
  await reported(cluster, damaged, 'no-copy')
  await cluster.fill(1).catch(() => {})
  t.equal(damaged.log.logEndOffset, leader.log.logEndOffset, 'writes go on')
  away.start()
  // A wait for the absent replica is no work, so it does not lengthen the pause before the next attempt.
  await cluster.until(() => damaged.log.damage.count === 0, 'the repair', 25_000)
  await repaired(t, cluster, leader, damaged)
  t.notOk(namesOf(damaged).includes('damage'))
})

t.test('a segment has a second hole, which no replica can fill', async t => {
  const cluster = await filled(t)
  const leader = cluster.leader!
  for (const node of cluster.live) flip(node, 12)
  flip(leader, 10)
  const before = filesOf(leader)
  suspect(leader, 10)
  await reported(cluster, leader, 'no-copy')
  t.match(leader.repairs, [{ offset: 12 }])
  const writes = leader.disk.counts.get('write')
  await cluster.run(60_000)
  t.same(filesOf(leader), before)
  t.not(cluster.leader, leader, 'consumers get past the first hole')
  t.ok(leader.disk.counts.get('write')! - writes! < 10, 'the segment is not copied again and again')
})

const losses: Record<string, (node: Replying, path: string, position: number) => void> = {
  'is cut short': ({ disk }, path, position) => disk.poke(path, disk.peek(path).subarray(0, position + 30)),
  'ends after a whole batch': ({ disk }, path, position) => disk.poke(path, disk.peek(path).subarray(0, position)),
  'is removed': ({ disk }, path) => {
    disk.remove(path)
  },
  'cannot be opened': ({ disk }, path) => {
    disk.fault = (operation, other) => {
      if (operation === 'rename' && other === path) disk.fault = undefined
      return operation === 'open' && other === path ? 'EIO' : undefined
    }
  },
  'cannot be read': ({ disk }, path) => {
    disk.fault = (operation, other) => {
      if (operation === 'rename' && other === path) disk.fault = undefined
      return operation === 'read' && other === path ? 'EIO' : undefined
    }
  }
}
for (const [name, lose] of Object.entries(losses)) {
  t.test(`a file ${name}`, async t => {
    const cluster = await filled(t)
    const node = cluster.followers[0]!
    const { path, position } = placeOf(node, 10)
    lose(node, path, position)
    await cluster.run(1)
    suspect(node, 10)
    await repaired(t, cluster, node)
  })
}

t.test('only the index is damaged, which needs no other replica', async t => {
  const cluster = await filled(t, { initial: [1] })
  const node = cluster.at(1)
  const path = segmentPath(directory, 0 as Offset, 'index')
  const before = [filesOf(node), node.disk.peek(path)]
  node.disk.flip(path, 7)
  suspect(node, 2)
  await reported(cluster, node, 'repaired')
  t.same([filesOf(node), node.disk.peek(path)], before)
})

t.test('the damage is in the newest segment, while producers go on', async t => {
  const cluster = await filled(t, { config: { segmentBytesMax: 1 << 20 } })
  const node = cluster.followers[0]!
  flip(node, 10)
  suspect(node, 10)
  await cluster.fill(20)
  await repaired(t, cluster, node)
})

t.test('the repaired segment keeps its age, and the positions of its batches', async t => {
  const cluster = await filled(t)
  const node = cluster.followers[0]!
  const { path } = placeOf(node, 10)
  const look = async () => [node.disk.peek(path), (await cluster.within(node.disk.stat(path)))!.modifiedMs]
  const before = await look()
  erase(node, 10)
  suspect(node, 10)
  await repaired(t, cluster, node)
  t.same(await look(), before)
})

t.test('the replies are damaged on their way, or are for another offset', async t => {
  const cluster = await filled(t)
  const node = cluster.followers[0]!
  flip(node, 10)
  const before = filesOf(node)
  for (const field of [fields.offset, fields.term, fields.records]) {
    cluster.links.changeReply = reply => {
      const { batches } = reply as BatchesRead
      batches[field]! ^= 1
      return reply
    }
    suspect(node, 10)
    await cluster.run(15_000)
    t.same([outcomesOf(node), filesOf(node)], [['no-copy'], before])
  }
  cluster.links.changeReply = reply => reply
  await repaired(t, cluster, node)
})

t.test('the disk has no room for the copy, so the leader only hands over until it has', async t => {
  const cluster = await filled(t)
  const node = cluster.leader!
  node.disk.capacity = 32 << 20
  flip(node, 10)
  suspect(node, 10)
  await reported(cluster, node, 'full')
  const successor = await cluster.elected()
  t.not(successor, node)
  await cluster.run(30_000)
  successor.tell({ kind: 'transfer-leader', to: node.member })
  await cluster.run(500)
  t.equal(cluster.leader, successor, 'the leadership does not return meanwhile')
  t.same(reportedInSync(successor), [1, 2, 3].filter(member => member !== node.member))
  node.disk.capacity = Infinity
  await repaired(t, cluster, node)
  await cluster.until(() => reportedInSync(successor).length === 3, 'it is in sync again')
})

t.test('the segment is deleted during its repair', async t => {
  const cluster = await filled(t)
  const node = cluster.followers[0]!
  node.disk.delayMs = (operation, path) => operation === 'sync' && path.endsWith('.log.new') ? 10_000 : 0.1
  flip(node, 2)
  suspect(node, 2)
  await cluster.until(() => namesOf(node).some(name => name.endsWith('.log.new')), 'a copy')
  await cluster.call(cluster.leader!, { kind: 'delete-records', offset: 20 })
  await cluster.until(() => !node.replica.repair.isWorking, 'the end of the attempt')
  t.ok(node.log.firstOffset > 2)
  t.same([node.log.damage.count, namesOf(node).filter(name => /^0{20}\.(log|index)|^damage/.test(name))], [0, []])
})

t.test('a stop, a kill or a power loss at any step of a repair costs neither the log nor the vote', async t => {
  const cluster = await filled(t)
  let ends = 0
  for (let steps = 1, isDone = false; !isDone; steps++) {
    const node = cluster.followers[0]!
    const { disk } = node
    let left = steps
    node.repairs.length = 0
    flip(node, 10)
    disk.delayMs = () => --left > 0 ? 0.01 : 50
    suspect(node, 10)
    await cluster.until(() => left <= 0 || node.repairs.length > 0, 'the step')
    isDone = node.repairs.length > 0
    disk.delayMs = () => 0.05
    if (steps % 3 === 0) await node.stop()
    else node.crash(steps % 3 === 1)
    node.start()
    await cluster.until(() => node.isUp && node.replica.established, 'the start')
    t.notOk(node.replica.hasLogLoss)
    suspect(node, 10)
    await cluster.until(() => cluster.difference() === undefined && !node.replica.repair.isWorking, 'the repair')
    ends++
  }
  t.ok(ends > 20, `${ends} steps`)
})

t.test('a replica is killed, and meets the damage when it replays its log', async t => {
  const cluster = new PartitionCluster({ config: { segmentBytesMax: 200, retentionMs: -1 } })
  const leader = await cluster.elected()
  for (let producerId = 0; producerId < 10; producerId++) {
    cluster.produce(leader, ['value'], { producerId, producerEpoch: 0, baseSequence: 0 })
    await cluster.run(500)
  }
  const node = cluster.followers[0]!
  const right = leader.state.describeProducers()
  for (const field of [fields.offset, fields.length, fields.magic, fields.producerId]) {
    await cluster.run(2000)
    flip(node, 4, field)
    node.crash(false)
    node.start()
    await cluster.until(() => node.reopenings.length > 0, 'the restart')
    t.same([node.reopenings.splice(0), node.crashes], [['offset 4 was damaged when it last opened'], []])
    await cluster.run(3000)
    t.same([node.state.describeProducers(), cluster.difference(), node.replica.hasLogLoss], [right, undefined, false])
  }
  await cluster.close()
})

t.test('the state from a damaged replay is never saved, although the repair takes long', async t => {
  const cluster = new PartitionCluster({ config: { segmentBytesMax: 200, retentionMs: -1 } })
  const leader = await cluster.elected()
  const produce = async (producerId: number): Promise<void> => {
    cluster.produce(leader, ['value'], { producerId, producerEpoch: 0, baseSequence: 0 })
    await cluster.run(500)
  }
  for (let producerId = 0; producerId < 10; producerId++) await produce(producerId)
  const node = cluster.followers[0]!
  flip(node, 4, fields.magic)
  node.crash(false)
  node.disk.fault = (operation, path) => operation === 'open' && path.endsWith('.log.new') ? 'EIO' : undefined
  node.start()
  await produce(10)
  await cluster.run(700_000)
  t.ok(leader.log.snapshotOffset > 4 && node.log.snapshotOffset <= 4)
  node.disk.fault = undefined
  await cluster.until(() => node.reopenings.length > 0, 'the restart', 90_000)
  await cluster.run(3000)
  t.same(node.state.describeProducers(), leader.state.describeProducers())
  await cluster.close()
})

t.test('a thread without metadata sends no request and writes no file', async t => {
  const cluster = await filled(t, { hasMetadata: false })
  const node = cluster.followers[0]!
  flip(node, 10)
  suspect(node, 10)
  await cluster.until(() => node.log.damage.count > 0, 'the damage is known')
  await cluster.run(10_000)
  t.same(node.repairs, [])
  t.same([cluster.links.sent.get('read-batches'), namesOf(node).includes('damage')], [undefined, false])
})

t.test('a leader finds the damage when it reads for a follower that was away', async t => {
  const cluster = await filled(t)
  const [away, leader] = [cluster.followers[0]!, cluster.leader!]
  await away.stop()
  await away.loseLog()
  flip(leader, 10)
  away.start()
  await repaired(t, cluster, leader)
})

t.test('a consumer falls silent after a fetch with a damaged batch', async t => {
  const cluster = await filled(t)
  const leader = cluster.leader!
  flip(leader, 3)
  t.ok(cluster.fetch(leader, 0).plan)
  await repaired(t, cluster, leader)
})

t.test('a consumer asks for the damaged batch again and again, beside others that read on', async t => {
  const cluster = await filled(t)
  const leader = cluster.leader!
  flip(leader, 3)
  for (let offset = 10; outcomesOf(leader).length === 0 && offset < 30; offset++) {
    for (const position of [3, offset]) cluster.fetch(leader, position, { bytesMax: 1 })
    await cluster.run(200)
  }
  t.same(outcomesOf(leader), ['repaired'])
})

t.test('consumers that are merely slow or stubborn cause a few reads, and nothing else', async t => {
  const cluster = await filled(t)
  const leader = cluster.leader!
  const { term } = leader.replica
  const opened = leader.disk.counts.get('open')!
  for (let count = 0; count < 600; count++) {
    cluster.fetch(leader, count % 20, { bytesMax: 1 })
    await cluster.run(100)
  }
  t.same([outcomesOf(leader), leader.replica.term, cluster.links.sent.get('read-batches')], [[], term, undefined])
  t.ok(leader.disk.counts.get('open')! - opened < 600)
  await cluster.run(2000)
  const idle = leader.disk.counts.get('open')
  await cluster.run(60_000)
  t.equal(leader.disk.counts.get('open'), idle)
})
