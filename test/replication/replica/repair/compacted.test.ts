/** The sequences in which a repair could mix two versions of a compacted log. */
import t from 'tap'
import { baseOffsetOf } from '../../../../src/protocol/record/record-batch.ts'
import { CompactedCluster, markersOf, recordOf, recordsOf } from '../../../actors/partition/compaction-kit.ts'
import type { Replying } from '../../../actors/partition/replicated-kit.ts'
import { erase, filesOf, flip, outcomesOf, reported, suspect } from './kit.ts'

const offsetOf = (node: Replying, text: string): number =>
  baseOffsetOf(node.batches().findLast(({ bytes }) => Buffer.from(bytes).includes(text))!.bytes, 0)

/** Returns a group in which one follower cannot compact yet. Each batch has its own segment. */
async function withLateFollower (initial = [1, 2, 3]): Promise<[CompactedCluster, Replying]> {
  const cluster = new CompactedCluster({ initial, config: { segmentBytesMax: 1 } })
  await cluster.elected()
  const late = cluster.followers[0]!
  cluster.delayCleaning(late)
  return [cluster, late]
}

t.test('compaction finds the damage in a batch that the others have removed, and goes on after the repair', async t => {
  const [cluster, late] = await withLateFollower()
  await cluster.put('a=first', 'b=1', 'a=2')
  await cluster.hold(['b=1', 'a=2'], cluster.live.filter(node => node !== late))
  flip(late, offsetOf(late, 'first'))
  cluster.delayCleaning(late, false)
  await cluster.put('c=1')
  await reported(cluster, late, 'repaired')
  await cluster.hold(['b=1', 'a=2', 'c=1'])
  t.ok(cluster.rounds.some(({ outcome }) => outcome.state === 'damaged'))
  await cluster.end()
})

t.test('the others have purged the damaged tombstone, and its key stays deleted', async t => {
  const [cluster, late] = await withLateFollower()
  await cluster.put('gone=1', 'b=1', 'gone=', 'c=1')
  await cluster.hold(['b=1', 'c=1'], cluster.live.filter(node => node !== late))
  t.same(recordsOf(late), ['gone=1', 'b=1', 'gone=', 'c=1'])
  flip(late, offsetOf(late, 'gone'))
  cluster.delayCleaning(late, false)
  suspect(late, offsetOf(late, 'gone'))
  await reported(cluster, late, 'repaired')
  await cluster.hold(['b=1', 'c=1'])
  await cluster.end()
})

t.test('the only other replica still has a value whose tombstone this one has purged', async t => {
  const [cluster, late] = await withLateFollower([1, 2])
  const leader = cluster.leader!
  await cluster.append(['gone=1', 'kept=1'])
  await cluster.put('gone=', 'c=1')
  await cluster.hold(['kept=1', 'c=1'], [leader])
  const offset = offsetOf(leader, 'kept')
  flip(leader, offset)
  const before = filesOf(leader)
  suspect(leader, offset)
  await reported(cluster, leader, 'other-version')
  await cluster.run(30_000)
  t.same(filesOf(leader), before)
  cluster.delayCleaning(late, false)
  await reported(cluster, leader, 'repaired')
  await cluster.hold(['kept=1', 'c=1'])
  await cluster.end()
})

t.test('the only other replica still has an aborted batch where this one has a gap', async t => {
  const [cluster, late] = await withLateFollower([1, 2])
  const leader = cluster.leader!
  await cluster.begin(leader, 1, { records: [recordOf('a=aborted')] })
  await cluster.errorOf(leader, cluster.mark(leader, 1, { isCommit: false }))
  await cluster.even()
  const offset = offsetOf(late, 'aborted')
  await cluster.put('b=1')
  await cluster.hold(['b=1'], [leader])
  erase(leader, offset)
  suspect(leader, offset)
  await reported(cluster, leader, 'other-version')
  cluster.delayCleaning(late, false)
  await reported(cluster, leader, 'repaired')
  t.same([recordsOf(leader), markersOf(leader)], [['b=1'], 1])
  await cluster.end()
})

t.test('both replicas are damaged in different places, so that neither can compact', async t => {
  const cluster = new CompactedCluster({ initial: [1, 2] })
  await cluster.put('a=1', 'b=first', 'a=2', 'c=second', 'd=1')
  await cluster.hold(['b=first', 'a=2', 'c=second', 'd=1'])
  const [one, other] = cluster.live as [Replying, Replying]
  flip(one, offsetOf(one, 'first'))
  flip(other, offsetOf(other, 'second'))
  await cluster.put('a=3', 'd=2')
  for (const node of cluster.live) await reported(cluster, node, 'repaired')
  await cluster.hold(['b=first', 'c=second', 'a=3', 'd=2'])
  t.same(cluster.live.map(outcomesOf), [['repaired'], ['repaired']])
  await cluster.end()
})

t.test("a gap of the other replica reaches beyond both ends of this one's segment", async t => {
  const cluster = new CompactedCluster({ initial: [1, 2], config: { segmentMs: 60_000 } })
  const leader = await cluster.elected()
  const late = cluster.followers[0]!
  cluster.delayCleaning(late)
  late.log.configure({ ...late.log.config, segmentBytesMax: 1 })
  await cluster.put('a=1', 'a=middle', 'a=3', 'a=4')
  leader.log.configure({ ...leader.log.config, segmentBytesMax: 1 })
  await cluster.put('b=1')
  await cluster.hold(['a=4', 'b=1'], [leader])
  const offset = offsetOf(late, 'middle')
  erase(late, offset)
  cluster.delayCleaning(late, false)
  suspect(late, offset)
  await reported(cluster, late, 'repaired')
  const batches = late.batches()
  t.ok(batches.every(({ base }, index) => base === (batches[index - 1]?.next ?? 0)), 'the offsets are contiguous')
  await cluster.hold(['a=4', 'b=1'])
  await cluster.end()
})
