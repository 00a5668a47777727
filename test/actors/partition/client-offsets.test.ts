/** Clients notice the broker's own batches only as gaps between messages, whichever replica they ask. */
import t from 'tap'
import { offsetQuery } from '../../../src/actors/partition/messages.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { ClientOffsets } from '../../../src/actors/partition/reading/client-offsets.ts'
import { Checkpoint, readCheckpoint } from '../../../src/storage/log/recovery/checkpoint.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { directory } from '../../replication/replica/kit.ts'
import { CompactedCluster, deleteRetentionMs, recordOf } from './compaction-kit.ts'
import type { PartitionClusterOptions, Replying } from './replicated-kit.ts'

class Kit extends CompactedCluster {
  /** Returns the start, the last stable offset and the end that the leader lists. */
  async listed (): Promise<number[]> {
    const leader = await this.elected()
    const { earliest, latest } = offsetQuery
    return [[earliest, false], [latest, true], [latest, false]].map(([timestamp, committedOnly]) =>
      this.respond(leader, this.ask(leader, { kind: 'list-offset', timestamp, leaderEpoch: -1, committedOnly })).offset
    )
  }

  /** Restarts each replica and makes it lead. Returns the distinct results of {@link listed}. */
  async listedByAll (): Promise<string[]> {
    const results = new Set<string>()
    for (const node of this.live) {
      await this.restart(node)
      await this.lead(node)
      results.add((await this.listed()).join())
    }
    return [...results]
  }

  async restart (node: Replying, meanwhile?: () => Promise<void>): Promise<void> {
    await node.stop()
    if (meanwhile !== undefined) await this.within(meanwhile())
    node.start()
    await this.until(() => node.isUp, 'it is up')
    await this.elected()
    await this.even()
  }

  /** Lets retention remove the whole log of these replicas. */
  async expire (nodes = this.live): Promise<void> {
    for (const node of nodes) node.tell({ kind: 'partition-configured', config: { 'retention.bytes': '0' } })
    await this.until(() => nodes.every(({ log }) => log.firstOffset === log.logEndOffset), 'retention', 200_000)
    for (const node of nodes) node.tell({ kind: 'partition-configured', config: {} })
  }
}

/** Returns a group with messages at 0 to 2, and leader changes at 3 and 4. */
async function setUp (options: PartitionClusterOptions = {}): Promise<Kit> {
  const cluster = new Kit({ settings: {}, seals: false, ...options })
  await cluster.fill(3)
  for (const node of cluster.followers) await cluster.lead(node)
  await cluster.even()
  return cluster
}

t.test('the end follows the last message through elections and restarts, and a fetch there returns nothing', async t => {
  const cluster = await setUp()
  t.same(await cluster.listedByAll(), ['0,3,3'])
  await cluster.even()
  for (const node of cluster.live) {
    for (const offset of [3, 5]) {
      const expected = { errorCode: 0, highWatermark: offset, lastStableOffset: offset, plan: null }
      t.has(cluster.fetch(node, offset, { replicaOk: true }), expected)
    }
  }
  const { baseOffset } = await cluster.append(['k=v'])
  t.has(cluster.fetch(cluster.leader!, 3), { highWatermark: baseOffset + 1, plan: { offset: baseOffset } })
  await cluster.end()
})

t.test('the end is not below the start when followers commit a deletion before the leader has written it', async t => {
  const cluster = await setUp()
  const leader = cluster.leader!
  leader.disk.delayMs = (operation, path) => operation === 'write' && path.endsWith('.log') ? 300 : 0.05
  cluster.produce(leader, ['a'])
  await cluster.until(() => leader.replica.highWatermark === 6, 'the others have it')
  cluster.ask(leader, { kind: 'delete-records', offset: 6 })
  await cluster.until(() => leader.replica.highWatermark === 7, 'the deletion is committed')
  t.equal(leader.log.durableEndOffset, 5)
  t.same(await cluster.listed(), [6, 6, 6])
  await cluster.even()
  await cluster.end()
})

t.test('the last stable offset follows the last message before an open transaction', async t => {
  const cluster = await setUp()
  await cluster.begin(cluster.leader!, 1)
  t.same(await cluster.listedByAll(), ['0,3,6'])
  await cluster.end()
})

t.test('a consumer after the last message stays in range when retention empties the log, and it moves', async t => {
  const cluster = await setUp()
  await cluster.expire()
  const added = cluster.grow(4, 1)
  await cluster.until(() => added.isUp && cluster.leader!.replica.settled, 'the move')
  t.same(await cluster.listedByAll(), ['3,3,3'])
  const { baseOffset, logStartOffset } = await cluster.append(['k=v'])
  t.equal(logStartOffset, 3)
  t.has(cluster.fetch(added, 3), { errorCode: 0, plan: { offset: baseOffset } })
  t.has(cluster.fetch(added, 2), { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE })
  await cluster.end()
})

t.test('deleting what was read comes to rest', async t => {
  const cluster = await setUp()
  const leader = cluster.leader!
  for (const offset of [-1, -1, 3, 5, 6]) {
    t.has(await cluster.call(leader, { kind: 'delete-records', offset }), { errorCode: 0, logStartOffset: 3 })
  }
  t.equal(leader.log.logEndOffset, 6, 'only the first request writes an entry')
  t.same(await cluster.listedByAll(), ['3,3,3'])
  await cluster.end()
})

t.test('a deletion ends at the last deleted message, also if the leader must search its files for it', async t => {
  const cluster = await setUp()
  await cluster.fill(1)
  await cluster.listedByAll()
  const leader = cluster.leader!
  const request = { kind: 'delete-records', offset: 5 }
  leader.disk.fault = operation => operation === 'read' ? 'EIO' : undefined
  t.has(await cluster.call(leader, request), { errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
  leader.disk.fault = () => undefined
  t.has(await cluster.call(leader, request), { errorCode: 0, logStartOffset: 3 })
  t.same(await cluster.listedByAll(), ['3,6,6'])
  await cluster.end()
})

t.test('a deletion frees the closed files that hold only hidden batches after it', async t => {
  const cluster = await setUp({ config: { segmentBytesMax: 1 } })
  const leader = cluster.leader!
  t.has(await cluster.call(leader, { kind: 'delete-records', offset: 3 }), { errorCode: 0, logStartOffset: 3 })
  await cluster.until(() => leader.log.firstOffset === 5, 'the removal')
  await cluster.lead(cluster.followers[0]!)
  await cluster.until(() => cluster.live.every(({ log }) => log.firstOffset === 6), 'that of later hidden batches')
  await cluster.end()
})

t.test('compaction keeps an aborted batch at which the last stable offset stands', async t => {
  const cluster = new Kit({ initial: [1], config: { segmentBytesMax: 1 } })
  await cluster.put('a=1', 'a=2')
  const leader = cluster.leader!
  await cluster.begin(leader, 1, { producerId: 7, records: [recordOf('b=1')] })
  await cluster.begin(leader, 1, { producerId: 8, records: [recordOf('c=1')] })
  await cluster.errorOf(leader, cluster.mark(leader, 1, { producerId: 7, isCommit: false }))
  await cluster.run(3 * deleteRetentionMs)
  t.same(await cluster.listedByAll(), ['0,3,5'])
  cluster.store(leader, markerBatch({ producerId: 8, epoch: 0, number: 1, isCommit: true, coordinatorTerm: 1 }, 0))
  await cluster.hold(['a=2', 'c=1'])
  await cluster.end()
})

for (const [name, end] of [['follower', 3], ['leader', 5]] as const) {
  t.test(`replicas agree on the end after an earlier version has emptied the log of the ${name}`, async t => {
    // The log begins as an earlier version kept it.
    const agreeing = t.capture(ClientOffsets.prototype, 'maybeAgree', () => {})
    const cluster = await setUp({ lacksAgreement: true, seals: false })
    t.same(await cluster.listed(), [0, 5, 5])
    t.has(cluster.fetch(cluster.leader!, 3).plan, { offset: 3, endOffset: 5, fillerTerm: cluster.leader!.replica.term })
    const [emptied] = cluster.followers as [Replying]
    await cluster.expire()
    await cluster.restart(emptied, async () => {
      const { state, sequence } = (await readCheckpoint(emptied.disk, directory, 0))!
      await new Checkpoint(emptied.disk, directory, 0, sequence).write({ ...state, visible: undefined }, true)
    })
    t.same(cluster.followers.map(({ log }) => log.visibleStart), [5, 3])
    if (name === 'leader') await cluster.lead(emptied)
    agreeing.restore()
    cluster.leader!.tell({ kind: 'partition-configured', config: {} })
    await cluster.even()
    t.same(await cluster.listedByAll(), [`${end},${end},${end}`])
    await cluster.expire()
    t.same(await cluster.listedByAll(), [`${end},${end},${end}`], 'also when the entry is gone')
    await cluster.end()
  })
}
