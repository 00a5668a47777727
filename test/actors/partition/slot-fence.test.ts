/** The fence against outdated ordered producers, through failovers and snapshots. */
import t from 'tap'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { setSlotGeneration } from '../../../src/protocol/domain/slot-generation.ts'
import { done, setUp } from './transactions-kit.ts'
import { PartitionCluster } from './replicated-kit.ts'

function batchOf (baseSequence: number, generation?: number): Uint8Array {
  const batch = buildBatch({ producerId: 7, producerEpoch: 0, baseSequence, records: [{ value: Buffer.from('a') }] })
  if (generation !== undefined) setSlotGeneration(batch, generation)
  return batch
}

t.test('a batch of an earlier generation is rejected for good once the fence is committed', async t => {
  const cluster = new PartitionCluster()
  let leader = await cluster.elected()
  const append = async (sequence: number, generation?: number): Promise<number> =>
    (await cluster.call(leader, { kind: 'append', acks: -1, records: batchOf(sequence, generation) })).errorCode
  const fence = async (): Promise<any> => await cluster.call(leader, { kind: 'fence-slots', generation: 1 })
  t.equal(await append(0, 0), ErrorCode.NONE)
  await cluster.even()
  const end = leader.log.logEndOffset
  cluster.links.lose = message => message.kind === 'append-entries' && message.endOffset > end
  t.match(await fence(), { errorCode: ErrorCode.OFFSET_NOT_AVAILABLE })
  t.equal(await append(1, 0), ErrorCode.NOT_ENOUGH_REPLICAS)
  cluster.links.lose = () => false
  await cluster.even()
  t.match(await fence(), { errorCode: ErrorCode.NONE, endOffset: end, pending: 0 })
  leader.crash(false)
  leader = await cluster.elected()
  await cluster.run(100)
  t.equal(await append(0, 0), ErrorCode.NONE, 'the retry of a stored batch')
  t.equal(await append(1, 0), ErrorCode.STALE_MEMBER_EPOCH)
  t.equal(await append(1, 1), ErrorCode.NONE)
  t.equal(await append(2), ErrorCode.NONE, 'other producers are not affected')
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('snapshots and truncations keep the fences below their offset', async t => {
  const state = new PartitionState()
  state.fence(5, 1)
  state.fence(9, 3)
  const restored = (below: number): PartitionState => {
    const copy = new PartitionState()
    copy.restore(state.snapshot(below))
    return copy
  }
  t.same([9, 10].map(below => restored(below).slotFence?.generation), [1, 3])
  const copy = restored(10)
  copy.truncate(9 as Offset)
  t.equal(copy.slotFence?.generation, 1)
})

t.test('one fence is written at a time, and its reply says what the partition still holds', async t => {
  const { cluster, leader } = await setUp({ delays: true })
  const fence = (generation: number): any =>
    cluster.respond(leader, cluster.ask(leader, { kind: 'fence-slots', generation }))
  const records = buildBatch({ records: [{ value: 'x', headers: [{ key: 'ringmq-delay-ms', value: '60000' }] }] })
  await cluster.call(leader, { kind: 'append', acks: -1, records })
  const end = leader.log.logEndOffset
  for (const generation of [1, 2]) t.has(fence(generation), { errorCode: ErrorCode.OFFSET_NOT_AVAILABLE })
  await cluster.run(100)
  await cluster.begin(leader, 1)
  t.has(fence(1), { errorCode: ErrorCode.NONE, pending: 1, hasOpenTransaction: true })
  await cluster.errorOf(leader, cluster.mark(leader, 1))
  t.has(fence(1), { errorCode: ErrorCode.NONE, hasOpenTransaction: false })
  t.equal(leader.log.logEndOffset, end + 3, 'the fence, the batch and the marker')
  await done(cluster)
})

t.test('a fence of the same generation changes nothing', async t => {
  const state = new PartitionState()
  for (const offset of [5, 9]) state.fence(offset, 1)
  t.same(state.slotFence!.snapshot(10), [0, 1, 5])
})
