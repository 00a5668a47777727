/** When a partition saves checkpoints and snapshots, and how a test's manual clock drives its retention. */
import t from 'tap'
import { CheckpointThrottle } from '../../../src/actors/partition/checkpoint-throttle.ts'
import { retentionTiming } from '../../../src/actors/partition/maintenance.ts'
import { repeatedBatch } from '../../../src/protocol/record/hidden-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { CompactedCluster, recordsOf } from './compaction-kit.ts'
import type { PartitionClusterOptions } from './replicated-kit.ts'
import { done, setUp } from './transactions-kit.ts'

const [mebibyte, hourMs] = [2 ** 20, 3_600_000]

/** Starts an idle partition at a known time, and notes when its log is maintained and asked for checkpoints. */
async function start (options: PartitionClusterOptions = {}) {
  const { cluster, leader } = await setUp(options)
  await cluster.run(5030 - cluster.scheduler.now)
  const { log } = leader
  const [rounds, checkpoints]: [number[], number[]] = [[], []]
  const [maintain, checkpoint] = [log.maintain.bind(log), log.checkpoint.bind(log)]
  log.maintain = (...args) => {
    rounds.push(cluster.scheduler.now)
    maintain(...args)
  }
  log.checkpoint = (...args) => {
    checkpoints.push(cluster.scheduler.now)
    checkpoint(...args)
  }
  /** Counts bytes as a follower does, so that the test need not write them. */
  const count = (length: number): void =>
    cluster.partitions.get(leader.member)!.appended(
      Object.defineProperty(new Uint8Array(100), 'length', { value: length })
    )
  return { cluster, leader, rounds, checkpoints, count }
}

t.test('rounds begin with an append, lie on a grid unless they sync, and end one round after the last', async t => {
  const cases = [
    [{}, [6000, 7000], [6000]],
    [{ flush: 'interval' }, [6030, 7030], [6030]],
    [{ flush: 'interval', flushIntervalMs: 450 }, [5480, 5930, 6380, 6830], [5480]],
    [{ flushIntervalMs: 500 }, [5530, 6030, 6530], [5530]]
  ] as const
  for (const [config, expected, checkpointed] of cases) {
    const { cluster, leader, rounds, checkpoints } = await start({ config })
    cluster.produce(leader, ['x'])
    await cluster.run(10_000)
    t.same(rounds, expected)
    t.equal(checkpoints[0], checkpointed[0])
    t.same([leader.log.needsCheckpoint, leader.log.snapshotOffset], [false, 0])
    await done(cluster)
  }
})

t.test('a checkpoint waits for its one place among those of the thread, unless it spares much recovery', async t => {
  const throttle = new CheckpointThrottle()
  const { cluster, leader, checkpoints, count } = await start({ partition: { checkpoints: throttle } })
  for (let i = 0; i < 249; i++) throttle.reserve(6000)
  cluster.produce(leader, ['x'])
  await cluster.run(10_000)
  t.same(checkpoints.splice(0), [9000])
  for (const [bytes, isPrompt] of [[mebibyte - 1, false], [mebibyte, true]] as const) {
    for (let i = 0; i < 249; i++) throttle.reserve(cluster.scheduler.now)
    await cluster.fill(1)
    count(bytes - leader.batches().at(-1)!.bytes.length)
    await cluster.run(1500)
    t.equal(checkpoints.length, Number(isPrompt))
    await cluster.run(5000)
    checkpoints.length = 0
  }
  await done(cluster)
})

t.test('a trickle into the journal gets a checkpoint every five seconds, and one at its end', async t => {
  const { cluster, leader, checkpoints } = await start()
  Object.defineProperty(leader.log, 'isJournaled', { value: true })
  for (let second = 0; second < 11; second++) {
    cluster.produce(leader, ['x'])
    await cluster.run(1000)
  }
  t.same(checkpoints.splice(0), [10_000, 15_000])
  await cluster.run(10_000)
  t.same(checkpoints, [17_000])
  await done(cluster)
})

t.test('a snapshot is saved after 64 MiB, which include the bytes that a start has replayed, and at a stop', async t => {
  const { cluster, leader, count } = await start({ config: { segmentBytesMax: 1 } })
  await cluster.fill(2)
  await leader.stop()
  leader.start()
  await cluster.elected()
  t.equal(leader.log.snapshotOffset, 2)
  await cluster.fill(3)
  leader.crash(false)
  leader.start()
  await cluster.elected()
  const replayed = leader.batches().slice(2).reduce((sum, { bytes }) => sum + bytes.length, 0)
  count(64 * mebibyte - replayed - 1)
  await cluster.run(3000)
  t.equal(leader.log.snapshotOffset, 2)
  count(1)
  await cluster.fill(1)
  await cluster.run(3000)
  t.equal(leader.log.snapshotOffset, 5)
  await done(cluster)
})

t.test('retention and the expiry of producers go on while the partition moves every 20 s', async t => {
  const { cluster, leader } = await setUp({ initial: [1], config: { segmentBytesMax: 1, retentionMs: hourMs } })
  await cluster.errorOf(leader, cluster.produce(leader, ['x'], { producerId: 1, producerEpoch: 0, baseSequence: 0 }))
  await cluster.fill(1)
  cluster.aheadMs = 25 * hourMs
  for (let move = 0; move < 65; move++) {
    await cluster.run(20_000)
    await leader.move()
  }
  t.same([leader.log.logStartOffset > 0, leader.state.describeProducers()], [true, []])
  await done(cluster)
})

t.test('a producer is remembered for a day after its last timestamp, and ten minutes after its last batch', async t => {
  const { cluster, leader } = await setUp()
  const write = (producerId: number): Promise<number> =>
    cluster.errorOf(leader, cluster.produce(leader, ['x'], { producerId, producerEpoch: 0, baseSequence: 0 }))
  const known = (): number[] => leader.state.describeProducers().map(({ producerId }) => producerId)
  await write(1)
  cluster.aheadMs = 23 * hourMs
  await cluster.run(25 * 60_000)
  t.same(known(), [1])
  await write(2)
  cluster.aheadMs = 24 * hourMs
  await cluster.run(11 * 60_000)
  t.same(known(), [2])
  await cluster.run(10 * 60_000)
  t.same(known(), [])
  await done(cluster)
})

/** Follows the date as the test helpers do, without the time that timers would need. */
async function followDate (cluster: CompactedCluster): Promise<void> {
  for (let left = 50; cluster.at(1).system.followDate(); left--) {
    if (left === 0) throw new Error('the work does not end')
    await cluster.run(1)
  }
}

t.test('after the date was set ahead, a partition is busy until its retention is complete', async t => {
  const cluster = new CompactedCluster({ initial: [1], settings: {}, config: { retentionMs: hourMs } })
  await cluster.append(['a=1'], { producerId: 7, baseSequence: 0 })
  cluster.aheadMs = 2 * hourMs
  await followDate(cluster)
  t.equal(cluster.at(1).log.logStartOffset, 1)
  await cluster.end()
})

t.test('a backfill gets the whole retention, and a replica that has copied it keeps it no longer', async t => {
  const retentionMs = 600_000
  const cluster = new CompactedCluster({ initial: [1], settings: {}, config: { retentionMs } })
  const leader = await cluster.elected()
  cluster.aheadMs = -hourMs
  await cluster.put('a=1')
  cluster.aheadMs = 0
  await cluster.run(0.9 * retentionMs)
  t.same(recordsOf(leader), ['a=1'])
  const copy = cluster.grow(2, 1)
  await cluster.until(() => leader.log.firstOffset > 0, 'the leader deletes it', 2 * retentionMs)
  await cluster.run(100)
  const { inSync, firstOffset } = cluster.announcements(leader).at(-1)!
  t.same([firstOffset, recordsOf(copy)], [leader.log.firstOffset, ['a=1']])
  copy.tell({ kind: 'in-sync-announced', inSync, firstOffset })
  await cluster.run(3 * retentionTiming.checkMs)
  t.same(recordsOf(copy), [])
  await cluster.end()
})

t.test('a segment without messages gets the whole retention too, because it may hold cancellations', async t => {
  const cluster = new CompactedCluster({ settings: {}, config: { retentionMs: hourMs } })
  cluster.store(await cluster.elected(), repeatedBatch(buildBatch({ records: [{ value: 'a' }], timestamp: 0 })))
  await cluster.run(2 * retentionTiming.checkMs)
  await cluster.put('a=1')
  await cluster.run(2 * retentionTiming.checkMs)
  t.same(cluster.live.map(({ log }) => [log.firstOffset, log.segments[0]!.maxTimestamp]), Array(3).fill([0, -1]))
  await cluster.end()
})

t.test('each replica of a retry topic spares what the group has not read, and all if it has no offsets', async t => {
  const { checkMs } = retentionTiming
  const cluster = new CompactedCluster({ settings: {}, config: { retentionMs: 1000 }, topic: { retryGroup: 'g' } })
  await cluster.put('a=1')
  await cluster.run(checkMs)
  const { baseOffset: unread } = await cluster.append(['b=2'])
  /** Lets some checks of retention pass, and returns what each replica has kept. */
  const keptWith = async (...groups: object[]): Promise<string[]> => {
    for (let ms = 0; ms < 3 * checkMs; ms += 5000) {
      await cluster.run(5000)
      for (const node of cluster.live) {
        const { correlation } = cluster.requests(node).at(-1) ?? {}
        if (correlation !== undefined) node.tell({ kind: 'committed-listed', correlation, groups })
      }
    }
    return cluster.live.map(node => recordsOf(node).join())
  }
  t.same(await keptWith(), Array(3).fill('a=1,b=2'))
  const topics = [{ id: '000102030405060708090a0b0c0d0e0f', offsets: [[0, unread]] }]
  t.same(await keptWith({ groupId: 'g', topics }), Array(3).fill('b=2'))
  await cluster.end()
})

t.test('after the date was set ahead, a partition is busy until its compaction is complete', async t => {
  const cluster = new CompactedCluster({ initial: [1], config: { segmentMs: hourMs } })
  await cluster.put('a=1', 'a=2')
  cluster.aheadMs = 2 * hourMs
  await followDate(cluster)
  t.same(recordsOf(cluster.at(1)), ['a=2'])
  await cluster.end()
})
