/** Tombstones and markers are purged only where no replica and no consumer can still need them. */
import t from 'tap'
import { offsetName } from '../../../src/storage/log/segments/segment.ts'
import { isGap } from '../../../src/protocol/record/gap-batch.ts'
import { directory } from '../../replication/replica/kit.ts'
import { CompactedCluster, deleteRetentionMs, markersOf, recordOf, recordsOf } from './compaction-kit.ts'
import type { Replying } from './replicated-kit.ts'

const history = ['k=v', 'a=1', 'k=', 'b=1']
const table = ['a=1', 'b=1']
const purgeTo = (node: Replying): number => node.state.compactions.last.purgeTo
const generationOf = (node: Replying): number | undefined => node.log.compaction.cleaned.edition

/** Returns a group whose leader has purged the tombstone, while `behind` holds the whole history. */
async function purged (): Promise<{ cluster: CompactedCluster, clean: Replying, other: Replying, behind: Replying }> {
  const cluster = new CompactedCluster()
  const clean = await cluster.elected()
  const [other, behind] = cluster.followers as [Replying, Replying]
  cluster.delayCleaning(behind)
  await cluster.put(...history)
  await cluster.hold(table, [clean, other])
  return { cluster, clean, other, behind }
}

/** Adds a replica, whose copy stalls after the first batch. */
async function beginCopy (cluster: CompactedCluster): Promise<Replying> {
  cluster.stall(4, 1)
  const copy = cluster.grow(4, 1)
  await cluster.until(() => copy.isUp && copy.log.durableEndOffset === 1, 'the first batch')
  return copy
}

t.test('a tombstone outlives the values that it deleted by the retention time, even across restarts', async t => {
  const cluster = new CompactedCluster({ initial: [1] })
  const node = cluster.at(1)
  await cluster.put(...history)
  await cluster.hold(['a=1', 'k=', 'b=1'])
  const since = cluster.scheduler.clock.wallMs()
  for (let restarts = 0; restarts < 10 && recordsOf(node).includes('k='); restarts++) {
    await cluster.run(deleteRetentionMs - 1000)
    await node.stop()
    node.start()
    await cluster.elected()
  }
  t.same(recordsOf(node), table)
  t.ok(cluster.scheduler.clock.wallMs() - since >= deleteRetentionMs)
  await cluster.end()
})

t.test('a clock that was far ahead does not hold tombstones until that date', async () => {
  const cluster = new CompactedCluster({ initial: [1] })
  await cluster.put(...history)
  cluster.aheadMs = 365 * 24 * 3600 * 1000
  await cluster.until(() => cluster.at(1).log.compaction.cleaned.agingEnd > 0, 'ageing')
  cluster.aheadMs = 0
  await cluster.hold(table)
  await cluster.end()
})

t.test('the last batch that clients can see is never purged', async t => {
  const cluster = new CompactedCluster({ initial: [1] })
  await cluster.put('a=1', 'b=1', 'a=', 'b=')
  await cluster.hold(['b='])
  await cluster.run(4 * deleteRetentionMs)
  const before = [cluster.rounds.length, cluster.at(1).log.logEndOffset]
  await cluster.run(4 * deleteRetentionMs)
  t.same([cluster.rounds.length, cluster.at(1).log.logEndOffset], before)
  t.same(recordsOf(cluster.at(1)), ['b='])
  await cluster.put('c=1')
  await cluster.hold(['c=1'])
  await cluster.end()
})

t.test('an absent member holds tombstones and markers, but not compaction', async t => {
  const cluster = new CompactedCluster()
  await cluster.put('k=v')
  const leader = cluster.leader!
  await cluster.begin(leader, 1, { records: [recordOf('x=aborted')] })
  await cluster.even()
  const away = cluster.followers[0]!
  away.crash(false)
  await cluster.errorOf(leader, cluster.mark(leader, 1, { isCommit: false }))
  await cluster.begin(leader, 2, { sequence: 1, records: [recordOf('a=1')] })
  await cluster.errorOf(leader, cluster.mark(leader, 2))
  await cluster.put('k=', 'b=1')
  await cluster.hold(['a=1', 'k=', 'b=1'])
  await cluster.run(4 * deleteRetentionMs)
  t.same([recordsOf(leader), markersOf(leader)], [['a=1', 'k=', 'b=1'], 2])
  t.match(cluster.partitions.get(leader.member)!.measures.compactionStatus, { tombstones: 1, awaitsMember: true })
  away.start()
  await cluster.hold(table, [...cluster.nodes.values()])
  await cluster.end()
})

t.test('a marker stays while the older snapshot has its transaction open', async t => {
  const cluster = new CompactedCluster()
  const leader = await cluster.elected()
  await cluster.begin(leader, 1, { records: [recordOf('k=v')] })
  await cluster.even()
  const away = cluster.followers[0]!
  await away.stop()
  await cluster.errorOf(leader, cluster.mark(leader, 1))
  await cluster.begin(leader, 2, { sequence: 1, records: [recordOf('a=1')] })
  await cluster.errorOf(leader, cluster.mark(leader, 2))
  await cluster.put('k=', 'b=1')
  await cluster.run(4 * deleteRetentionMs)
  // The replica acknowledges the first entry, but takes its next snapshot only after the second.
  away.start()
  await cluster.until(() => away.isUp && cluster.isEven, 'the first entry')
  away.crash(false)
  await cluster.hold(table)
  away.start()
  await cluster.hold(table, [away])
  t.same([markersOf(leader), markersOf(away)], [1, 2])
  const newest = `${directory}/${offsetName(away.log.snapshotOffset)}.snapshot`
  away.crash(false)
  await cluster.within(away.disk.remove(newest))
  away.start()
  await cluster.until(() => away.isUp, 'the start')
  t.equal(away.state.transactions!.openCount, 0)
  await cluster.end()
})

t.test('a dead member holds tombstones only until it is removed', async () => {
  const cluster = new CompactedCluster()
  await cluster.elected()
  cluster.followers[0]!.crash(false)
  await cluster.put(...history)
  await cluster.hold(['a=1', 'k=', 'b=1'])
  cluster.assign(cluster.live.map(({ member }) => member), 1)
  await cluster.hold(table)
  await cluster.end()
})

t.test('a power loss takes no compaction entry back, whatever the flush mode', async t => {
  const cluster = new CompactedCluster({ config: { flush: 'os', segmentMs: 3_600_000 } })
  const leader = await cluster.elected()
  const follower = cluster.followers[0]!
  await cluster.put('a=1', 'a=2')
  leader.log.configure({ ...leader.log.config, segmentBytesMax: 1 })
  await cluster.put('b=1')
  await cluster.until(() => leader.state.compactions.last.offset >= 0 && cluster.isEven, 'an entry')
  const { offset } = leader.state.compactions.last
  t.ok(leader.log.syncedEndOffset > offset && follower.log.syncedEndOffset > offset)
  await cluster.end()
})

t.test('a copy that began at a leader that is behind starts over at one that has purged', async t => {
  const { cluster, clean, behind } = await purged()
  await cluster.lead(behind)
  const copy = await beginCopy(cluster)
  t.same([recordsOf(copy), generationOf(copy)], [['k=v'], -behind.replica.term])
  await cluster.lead(clean)
  cluster.stall(4, Infinity)
  await cluster.hold(table, [copy])
  t.equal(generationOf(copy), purgeTo(clean))
  await cluster.end(1)
})

t.test('a copy starts over when its leader catches up', async () => {
  const { cluster, behind } = await purged()
  await cluster.lead(behind)
  const copy = await beginCopy(cluster)
  cluster.delayCleaning(behind, false)
  await cluster.hold(table, [behind])
  cluster.stall(4, Infinity)
  await cluster.hold(table, [copy])
  await cluster.end(1)
})

t.test('a copy from clean leaders survives leader changes and restarts, and holds further purges', async t => {
  const { cluster, clean, other } = await purged()
  const copy = await beginCopy(cluster)
  const generation = purgeTo(clean)
  await cluster.put('a=', 'c=1')
  await cluster.hold(['b=1', 'a=', 'c=1'], [clean, other])
  await cluster.run(3 * deleteRetentionMs)
  t.equal(purgeTo(clean), generation)
  copy.crash(true)
  copy.start()
  await cluster.lead(other)
  cluster.stall(4, Infinity)
  await cluster.hold(['b=1', 'c=1'], [clean, other, copy])
  t.equal(generationOf(copy), generation)
  await cluster.end()
})

t.test('a leader that is behind purges nothing, so that its generation holds for its term', async t => {
  const cluster = new CompactedCluster()
  const first = await cluster.elected()
  const [other, behind] = cluster.followers as [Replying, Replying]
  // This replica compacts the first tombstone's key and lets it age, but has no space for the next round.
  await cluster.put(...history)
  await cluster.hold(['a=1', 'k=', 'b=1'])
  cluster.delayCleaning(behind)
  await cluster.put('b=', 'c=1')
  await cluster.hold(['a=1', 'c=1'], [first, other])
  await cluster.lead(behind)
  const { compaction } = behind.log
  t.ok(compaction.cleaned.agedEnd > 2 && compaction.cleaned.cleanEnd < purgeTo(behind))
  cluster.delayCleaning(behind, false)
  await cluster.until(() => compaction.cleaned.cleanEnd >= purgeTo(behind), 'the round that catches up')
  t.same(recordsOf(behind), ['a=1', 'k=', 'b=', 'c=1'])
  await cluster.hold(['a=1', 'c=1'])
  await cluster.end()
})

t.test('a read that was planned while the leader was behind is not sent in the shared generation', async t => {
  const { cluster, behind } = await purged()
  await cluster.lead(behind)
  const held: Array<() => void> = []
  behind.delayRead = done => held.push(done)
  // The newest batches are in memory too, where no read is needed.
  await behind.stop()
  behind.start()
  await cluster.lead(behind)
  const copy = cluster.grow(4, 1)
  await cluster.until(() => held.length > 0, 'a read')
  cluster.delayCleaning(behind, false)
  await cluster.hold(table, [behind])
  behind.delayRead = done => done()
  const sent: number[] = []
  cluster.links.lose = message => {
    if (message.kind === 'append-entries' && message.offset === 0 && message.batches.length > 0) {
      sent.push(Number(isGap(message.batches[0]!, 0)))
    }
    return false
  }
  for (const done of held) done()
  await cluster.hold(table, [copy])
  t.ok(sent.length > 0 && !sent.includes(0), 'the old value was never sent')
  await cluster.end()
})

t.test('a folder that is restored from before a purge is discarded, and does not vote meanwhile', async t => {
  const cluster = new CompactedCluster()
  await cluster.put('k=v')
  await cluster.even()
  const restored = cluster.followers[0]!
  await restored.stop()
  const files = (await cluster.within(restored.disk.list(directory))).map(name => `${directory}/${name}`)
  const backup = new Map(files.map(path => [path, restored.disk.peek(path).slice()]))
  restored.start()
  await cluster.put(...history.slice(1))
  await cluster.hold(table, [...cluster.nodes.values()])
  await restored.stop()
  await restored.loseLog()
  await cluster.within((async () => {
    await restored.disk.makeFolder(directory)
    for (const [path, bytes] of backup) {
      const file = await restored.disk.open(path, 'write')
      file.writeNow([bytes], 0)
      await file.close()
    }
  })())
  cluster.stall(restored.member, 2)
  restored.start()
  await cluster.until(() => cluster.discards === 1 && restored.replica.hasLogLoss, 'log loss')
  cluster.stall(restored.member, Infinity)
  await cluster.hold(table, [restored])
  await cluster.until(() => !restored.replica.hasLogLoss, 'the end of log loss')
  t.pass()
  await cluster.end(1)
})
