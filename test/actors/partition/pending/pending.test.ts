/** Delayed messages of a partition with replicas on three brokers. */
import t from 'tap'
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import type { PendingCommand } from '../../../../src/actors/partition/messages.ts'
import { buildBatch, type RecordInput } from '../../../../src/protocol/record/records.ts'
import { hiddenTypeOf } from '../../../../src/protocol/record/hidden-batch.ts'
import { PartitionCluster, type Replying } from '../replicated-kit.ts'

const later = (value: string, delayMs: number): RecordInput => ({
  value,
  headers: [{ key: 'ringmq-delay-ms', value: String(delayMs) }]
})

async function setUp (): Promise<{ cluster: PartitionCluster, leader: Replying }> {
  const cluster = new PartitionCluster({ delays: true })
  return { cluster, leader: await cluster.elected() }
}

/** @returns the offsets in their ids */
async function put (cluster: PartitionCluster, node: Replying, ...records: RecordInput[]): Promise<number[]> {
  const { errorCode, baseOffset } = await cluster.call(node, {
    kind: 'append',
    acks: -1,
    records: buildBatch({ records, timestamp: 1_700_000_000_000 })
  })
  if (errorCode !== 0) throw new Error(`error ${errorCode}`)
  return records.map((_, i) => baseOffset + i)
}

const ask = (action: PendingCommand['action'], offset: number, dueMs?: number): object => ({
  kind: 'pending-command',
  action,
  messages: [{ offset, ownId: null, dueMs }]
})

/** Batches that hold messages: each delivery is one here. */
const delivered = (node: Replying): number => node.batches().filter(({ bytes }) => hiddenTypeOf(bytes, 0) === -1).length

async function done (cluster: PartitionCluster): Promise<void> {
  if (cluster.crashes.length > 0) throw new Error(cluster.crashes.join('\n'))
  await cluster.close()
}

t.test('a clock that was ahead for a moment makes nothing early later on', async t => {
  const { cluster, leader } = await setUp()
  cluster.aheadMs = 3_600_000
  await put(cluster, leader, later('by the wrong clock', 0))
  await cluster.until(() => delivered(leader) === 1, 'it is delivered')
  cluster.aheadMs = 0
  const [offset] = await put(cluster, leader, later('by the right one', 1000))
  await cluster.call(leader, ask('reschedule', offset!, cluster.scheduler.clock.wallMs() + 10_000))
  await cluster.run(9000)
  t.match(await cluster.call(leader, ask('query', offset!)), { messages: [{ state: PendingStatus.waiting }] })
  await cluster.until(() => delivered(leader) === 2, 'it is delivered in the end')
  await done(cluster)
})

t.test('a request for a message that is being changed waits for that change', async t => {
  const { cluster, leader } = await setUp()
  const [offset] = await put(cluster, leader, later('x', 10_000))
  const dueMs = cluster.scheduler.clock.wallMs() + 20_000
  for (const { disk } of cluster.live) disk.delayMs = () => 50
  const queries = [cluster.ask(leader, ask('reschedule', offset!, dueMs))]
  await cluster.run(20)
  queries.push(cluster.ask(leader, ask('cancel', offset!)))
  await cluster.until(
    () => queries.every(request => cluster.respond(leader, request) !== undefined),
    'both are answered'
  )
  t.match(queries.map(request => cluster.respond(leader, request)), [
    { messages: [{ state: PendingStatus.waiting, dueMs }] },
    { messages: [{ state: PendingStatus.cancelled }] }
  ])
  await done(cluster)
})

t.test('a message that gets a time in the past is due now', async t => {
  const { cluster, leader } = await setUp()
  const [offset] = await put(cluster, leader, later('x', 10_000))
  const nowMs = cluster.scheduler.clock.wallMs()
  const { messages: [message] } = await cluster.call(leader, ask('reschedule', offset!, 1)) as {
    messages: Array<{ dueMs: number }>
  }
  t.ok(message!.dueMs >= Math.floor(nowMs))
  await cluster.until(() => delivered(leader) === 1, 'it is delivered')
  await done(cluster)
})

t.test('questions that wait while the leader hands over are answered, or refused', async t => {
  const { cluster, leader } = await setUp()
  const [offset] = await put(cluster, leader, later('x', 10_000))
  const [one] = cluster.followers
  const request = cluster.ask(leader, ask('query', offset!))
  leader.tell({ kind: 'transfer-leader', to: one!.member })
  await cluster.until(() => cluster.respond(leader, request) !== undefined, 'it is answered')
  await cluster.until(() => cluster.leader === one && one!.replica.established, 'the other one leads')
  t.match(await cluster.call(one!, ask('query', offset!)), { messages: [{ state: PendingStatus.waiting }] })
  await done(cluster)
})
