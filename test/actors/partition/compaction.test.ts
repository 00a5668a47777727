/** When and how far the replicas of a partition compact, and what survives it. */
import t from 'tap'
import { retentionTiming } from '../../../src/actors/partition/maintenance.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { hiddenTypeOf } from '../../../src/protocol/record/hidden-batch.ts'
import { isTransactional, stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { compacted, CompactedCluster, gapsOf, markersOf, recordOf, recordsOf } from './compaction-kit.ts'
import type { Replying } from './replicated-kit.ts'

const dayMs = 24 * 3600 * 1000

t.test('every replica keeps the newest record of each key, and an idle partition then stops writing', async t => {
  const cluster = new CompactedCluster()
  await cluster.put('a=1', 'b=1', 'a=2', 'c=1', 'b=', 'a=3')
  await cluster.hold(['c=1', 'b=', 'a=3'])
  await cluster.hold(['c=1', 'a=3'])
  await cluster.run(15_000)
  const activity = (): unknown => [cluster.rounds.length, cluster.live.map(({ log }) => log.logEndOffset)]
  const before = activity()
  await cluster.run(30_000)
  t.same(activity(), before)
  t.ok(cluster.live.every(({ replica }) => replica.quiescent))
  t.same(cluster.partitions.values().map(({ measures: { compactionStatus } }) => compactionStatus).toArray()[0], {
    dirtyShare: 0,
    tombstones: 0,
    awaitsMember: false
  })
  await cluster.end()
})

t.test('compaction entries do not accumulate in a topic that has nothing to purge', async t => {
  const cluster = new CompactedCluster()
  for (let value = 1; value <= 6; value++) {
    await cluster.put(`a=${value}`)
    await cluster.run(4000)
  }
  await cluster.hold(['a=6'])
  const entriesOf = (node: Replying): number =>
    node.batches().filter(({ bytes }) => hiddenTypeOf(bytes, 0) === ControlType.compaction).length
  t.same(cluster.live.map(entriesOf), [1, 1, 1])
  const added = cluster.grow(4, 1)
  await cluster.lead(added)
  t.same(added.state.compactions.last, cluster.at(1).state.compactions.last, 'the newest entry is enough for a copy')
  await cluster.end()
})

t.test('the leader waits for the dirty ratio, and for no longer than the maximum lag', async t => {
  const settings = { ...compacted, 'min.cleanable.dirty.ratio': '0.9', 'max.compaction.lag.ms': '20000' }
  const cluster = new CompactedCluster({ initial: [1], settings })
  await cluster.put('a=1', 'a=2', 'b=1', 'c=1')
  await cluster.hold(['a=2', 'b=1', 'c=1'])
  await cluster.put('a=3')
  await cluster.run(10_000)
  t.same(recordsOf(cluster.at(1)), ['a=2', 'b=1', 'c=1', 'a=3'])
  t.ok(cluster.partitions.get(cluster.at(1).member)!.measures.compactionStatus!.dirtyShare > 0.2)
  await cluster.hold(['b=1', 'c=1', 'a=3'])
  await cluster.end()
})

t.test('records younger than the minimum lag stay, also after a restart', async t => {
  const cluster = new CompactedCluster({ initial: [1], settings: { ...compacted, 'min.compaction.lag.ms': '20000' } })
  const node = cluster.at(1)
  await cluster.put('a=1', 'a=2')
  await cluster.run(8000)
  await node.stop()
  node.start()
  await cluster.run(8000)
  t.same(recordsOf(node), ['a=1', 'a=2'])
  await cluster.hold(['a=2'])
  await cluster.end()
})

t.test('a follower whose active segment contains the end of a round closes it', async t => {
  const cluster = new CompactedCluster({ config: { segmentMs: dayMs } })
  await cluster.put('a=1', 'a=2')
  const leader = cluster.leader!
  leader.log.configure({ ...leader.log.config, segmentBytesMax: 1 })
  await cluster.put('b=1')
  await cluster.hold(['a=2', 'b=1'])
  const [follower] = cluster.followers
  t.ok(
    cluster.partitions.get(follower!.member)!.measures.compactionStatus!.dirtyShare <= 0.5,
    'only its tail counts as dirty'
  )
  await cluster.end()
})

t.test('a record that is not committed supersedes nothing', async t => {
  const cluster = new CompactedCluster({ timing: { checkQuorum: false } })
  await cluster.put('a=1')
  const leader = cluster.leader!
  cluster.links.apart.add(leader.member)
  cluster.ask(leader, { kind: 'append', acks: 1, records: buildBatch({ records: [recordOf('a=lost')] }) })
  await cluster.run(8000)
  t.same(recordsOf(leader), ['a=1', 'a=lost'])
  cluster.tellPeers(leader.member, false)
  await cluster.until(() => cluster.leader !== leader, 'another leader')
  cluster.links.apart.clear()
  cluster.tellPeers(leader.member, true)
  await cluster.put('b=1')
  await cluster.hold(['a=1', 'b=1'])
  await cluster.end()
})

t.test('an open transaction stops compaction; its records go if it aborts, and count if it commits', async t => {
  const cluster = new CompactedCluster()
  await cluster.put('a=1', 'b=1')
  const leader = cluster.leader!
  await cluster.begin(leader, 1, { producerId: 7, records: [recordOf('a=aborted')] })
  await cluster.begin(leader, 1, { producerId: 8, id: 'other', records: [recordOf('b=2')] })
  await cluster.run(6000)
  t.same(recordsOf(leader), ['a=1', 'b=1', 'a=aborted', 'b=2'])
  await cluster.errorOf(leader, cluster.mark(leader, 1, { producerId: 7, isCommit: false }))
  await cluster.errorOf(leader, cluster.mark(leader, 1, { producerId: 8 }))
  await cluster.hold(['a=1', 'b=2'])
  const transactional = leader.batches().filter(({ bytes }) => isTransactional(bytes, 0))
  t.equal(transactional.length, markersOf(leader), 'the committed batch no longer needs its marker')
  await cluster.end()
})

t.test('markers are purged except the last of each producer, and a restart finds no open transaction', async t => {
  const cluster = new CompactedCluster({ initial: [1] })
  const node = await cluster.elected()
  for (let number = 1; number <= 8; number++) {
    await cluster.begin(node, number, { sequence: number - 1, records: [recordOf(`a=${number}`)] })
    // The snapshot of a clean stop has the open transaction.
    if (number === 4) {
      await node.stop()
      node.start()
      await cluster.elected()
    }
    await cluster.errorOf(node, cluster.mark(node, number, { isCommit: number % 2 === 1 }))
  }
  await cluster.put('b=1')
  await cluster.hold(['a=7', 'b=1'])
  await cluster.until(() => !node.log.isWorking && markersOf(node) === 1, 'markers are purged')
  await cluster.run(10_000)
  const rounds = cluster.rounds.length
  await cluster.run(10_000)
  t.equal(cluster.rounds.length, rounds, 'the kept marker causes no further rounds')
  node.crash(true)
  node.start()
  await cluster.elected()
  t.equal(node.state.transactions!.openCount, 0)
  t.equal(node.state.producers.endedOf(7)?.number, 8)
  await cluster.end()
})

t.test('a follower that ends inside a gap gets the rest of it', async t => {
  const cluster = new CompactedCluster()
  await cluster.put('a=1', 'a=2')
  await cluster.even()
  const away = cluster.followers[0]!
  const end = away.log.logEndOffset
  await away.stop()
  await cluster.put('a=3', 'a=4', 'a=5')
  await cluster.hold(['a=5'])
  t.ok(gapsOf(cluster.leader!).some(([offset, gapEnd]) => offset < end && end < gapEnd))
  cluster.delayCleaning(away)
  away.start()
  await cluster.hold(['a=1', 'a=2', 'a=5'], [away])
  t.equal(gapsOf(away)[0]![0], end)
  t.same(cluster.live.flatMap(({ damages }) => damages), [])
  await cluster.end()
})

t.test('a follower trims a gap that a late message brings', async t => {
  const cluster = new CompactedCluster()
  await cluster.put('a=1', 'a=2', 'a=3', 'a=4')
  await cluster.hold(['a=4'])
  const leader = cluster.leader!
  const [gap] = leader.batches()
  const late = cluster.add(4)
  late.start()
  await cluster.until(() => late.isUp, 'the start')
  await cluster.run(10)
  const entryTerm = leader.log.termAt(0 as Offset)!
  const send = (batch: Uint8Array, endOffset: number): void => {
    const between = { kind: 'append-entries', from: leader.member, to: late.member, term: leader.replica.term }
    const range = { offset: 0, endOffset, previousTerm: 0, entryTerm, highWatermark: 0 }
    late.tell({ kind: 'raft-in', message: { ...between, ...range, batches: [batch] } })
  }
  const original = buildBatch({ records: [recordOf('a=1')] })
  stamp(original, 0, 0, entryTerm)
  send(original, 1)
  send(gap!.bytes, gap!.next)
  await cluster.hold(['a=1'], [late])
  t.same(gapsOf(late), [[1, 3]])
  await cluster.end()
})

t.test('a replica that copied the compacted log recognises retries and continues sequences', async t => {
  const cluster = new CompactedCluster({ initial: [1] })
  const offsets: number[] = []
  for (let baseSequence = 0; baseSequence < 10; baseSequence++) {
    offsets.push((await cluster.append([`a=${baseSequence}`], { producerId: 7, baseSequence })).baseOffset)
  }
  await cluster.put('a=other')
  await cluster.hold(['a=other'])
  const added = cluster.grow(2, 1)
  await cluster.lead(added)
  t.match(await cluster.append(['a=5'], { producerId: 7, baseSequence: 5 }), { errorCode: 0, baseOffset: offsets[5] })
  t.match(await cluster.append(['a=11'], { producerId: 7, baseSequence: 11 }), {
    errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
  })
  t.match(await cluster.append(['a=10'], { producerId: 7, baseSequence: 10 }), { errorCode: 0 })
  await cluster.hold(['a=10'])
  await cluster.end()
})

t.test('a forgotten producer continues on a new replica, whether or not an early batch of it survives', async t => {
  const cluster = new CompactedCluster({ initial: [1] })
  const first = await cluster.elected()
  cluster.delayCleaning(first)
  await cluster.append(['kept=1'], { producerId: 7, baseSequence: 0 })
  await cluster.append(['a=1'], { producerId: 7, baseSequence: 1 })
  await cluster.append(['a=2'], { producerId: 8, baseSequence: 0 })
  await cluster.put('a=3')
  first.state.producers.expire(Infinity)
  cluster.delayCleaning(first, false)
  await cluster.hold(['kept=1', 'a=3'])
  const added = cluster.grow(2, 1)
  await cluster.hold(['kept=1', 'a=3'], [added])
  await added.stop()
  added.start()
  await cluster.lead(added)
  t.match(await cluster.append(['b=1'], { producerId: 7, baseSequence: 2 }), { errorCode: 0 })
  t.match(await cluster.append(['c=1'], { producerId: 8, baseSequence: 1 }), { errorCode: 0 })
  t.match(await cluster.append(['b=2'], { producerId: 7, baseSequence: 4 }), {
    errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
  })
  await cluster.end()
})

t.test('a replica compacts as the log says, even if its settings are stale', async t => {
  const cluster = new CompactedCluster({ settings: { 'cleanup.policy': '' } })
  await cluster.put('a=1', 'a=2')
  cluster.leader!.tell({ kind: 'partition-configured', config: compacted })
  await cluster.hold(['a=2'])
  cluster.leader!.tell({ kind: 'partition-configured', config: { 'cleanup.policy': '' } })
  await cluster.put('a=3')
  await cluster.run(40_000)
  t.same(cluster.live.map(recordsOf), Array(3).fill(['a=2', 'a=3']), 'nothing more is compacted once the policy is off')
  await cluster.end()
})

t.test('after a start, retention and new entries wait for current settings', async t => {
  for (const [options, left] of [[{ settings: {}, config: { retentionMs: 1000 } }, []], [{}, ['a=2']]] as const) {
    const cluster = new CompactedCluster({ initial: [1], awaitsSettings: true, ...options })
    const node = cluster.at(1)
    await cluster.put('a=1', 'a=2')
    node.tell({ kind: 'partition-assigned', voters: [1], generation: 0, settled: true, certain: false })
    node.reachesController = false
    await cluster.run(100_000)
    node.reachesController = true
    t.same(recordsOf(node), ['a=1', 'a=2'])
    cluster.assign([1], 0, true)
    await cluster.hold(left)
    await cluster.end()
  }
})

t.test('a replica shows that its retention is paused for as long as no controller confirms a deletion', async t => {
  const options = { initial: [1], awaitsSettings: true, settings: {}, config: { retentionMs: 1000 } }
  const cluster = new CompactedCluster(options)
  const node = cluster.at(1)
  const isPaused = (): boolean => cluster.partitions.get(node.member)!.measures.isRetentionPaused
  node.reachesController = false
  await cluster.put('a=1', 'a=2')
  t.notOk(isPaused(), 'nothing is due yet')
  await cluster.run(4 * retentionTiming.checkMs)
  t.ok(isPaused(), 'a deletion waits')
  node.reachesController = true
  await cluster.hold([])
  t.notOk(isPaused(), 'the controller is back')
  await cluster.end()
})

t.test('delayed messages from before a policy change hold compaction, and are delivered once', async t => {
  const cluster = new CompactedCluster({ initial: [1], settings: { 'cleanup.policy': '' } })
  const first = await cluster.elected()
  const delayed = { key: 'a', value: 'late', headers: [{ key: 'ringmq-delay-ms', value: '40000' }] }
  const records = buildBatch({ records: [recordOf('a=1'), delayed], timestamp: 1_700_000_000_000 })
  t.equal(await cluster.errorOf(first, cluster.ask(first, { kind: 'append', acks: -1, records, delays: true })), 0)
  first.tell({ kind: 'partition-configured', config: compacted })
  await cluster.put('a=2')
  await cluster.run(35_000)
  t.same(recordsOf(first), ['a=1', 'a=2'])
  await cluster.hold(['a=late'])
  await cluster.put('a=3')
  await cluster.hold(['a=3'])
  const added = cluster.grow(2, 1)
  await cluster.lead(added)
  await cluster.run(5000)
  t.same(recordsOf(added), ['a=3'])
  t.equal(cluster.partitions.get(added.member)!.measures.pendingSize.messages, 0)
  await cluster.end()
})

/** Each batch gets its own segment, and retention is checked only every 30 s. */
const rarelyChecked = { initial: [1], config: { segmentMs: dayMs, segmentBytesMax: 1 } }

/** Lets time pass in small steps, because the promises of a round settle only between two of them. */
async function pass (cluster: CompactedCluster, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 50) await cluster.run(50)
}

t.test('rounds follow each other without a retention check, each after its snapshot', async t => {
  const cluster = new CompactedCluster(rarelyChecked)
  const node = cluster.at(1)
  for (const index of [0, 1]) {
    await cluster.put('a=1', 'a=2', 'a=3')
    await pass(cluster, 8000)
    t.same(recordsOf(node), ['a=2', 'a=3'])
    t.same(cluster.rounds.map(({ outcome }) => outcome.state), Array(index + 1).fill('done'))
    t.ok(node.log.snapshotOffset > node.state.compactions.committed.offset)
  }
  t.equal(node.system.stats().timers, 1, 'only the retention check is left')
  await cluster.end()
})

t.test('a failed round needs no maintenance until the next retention check repeats it', async t => {
  const cluster = new CompactedCluster(rarelyChecked)
  const node = cluster.at(1)
  await cluster.put('a=1', 'a=2', 'b=1')
  cluster.delayCleaning(node)
  await pass(cluster, 8000)
  t.same([cluster.rounds.length, node.system.stats().timers], [1, 1])
  cluster.delayCleaning(node, false)
  await cluster.put('c=1')
  await pass(cluster, 15_000)
  t.equal(cluster.rounds.length, 1)
  await pass(cluster, 8000)
  t.equal(cluster.rounds[1]?.outcome.state, 'done')
  await cluster.end()
})

t.test('a compacted segment keeps its file of aborted ranges while it keeps an abort marker', async t => {
  const cluster = new CompactedCluster({ initial: [1] })
  const node = await cluster.elected()
  await cluster.begin(node, 1, { records: [recordOf('a=aborted')] })
  await cluster.errorOf(node, cluster.mark(node, 1, { isCommit: false }))
  await cluster.put('b=1')
  await cluster.hold(['b=1'])
  t.same(node.state.transactions!.filedRanges, [0, 3])
  await cluster.end()
})
