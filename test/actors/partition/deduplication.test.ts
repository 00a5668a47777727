/** Tests duplicate messages: what is stored, which replies producers get, and what each replica remembers. */
import t from 'tap'
import fc from '../../support/properties.ts'
import { type DedupConfig, Deduplication } from '../../../src/actors/partition/writing/deduplication.ts'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { Codec, compress } from '../../../src/protocol/record/compression.ts'
import { hiddenTypeOf } from '../../../src/protocol/record/hidden-batch.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import {
  BatchFault,
  batchHeaderBytes,
  isControl,
  lastOffsetDeltaOf,
  maxTimestampOf,
  recordCountOf,
  setLogAppendTime,
  setMaxTimestamp,
  stamp,
  validateStoredBatch
} from '../../../src/protocol/record/record-batch.ts'
import {
  buildBatch,
  encodeRecords,
  frameBatch,
  readRecords,
  type RecordInput
} from '../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { PartitionCluster, type Replying } from './replicated-kit.ts'

const nowMs = 1_800_000_000_000
const hourMs = 3_600_000
const byId: DedupConfig = { by: 'id', ttlMs: hourMs, messagesMax: 1000 }
const byContent: DedupConfig = { ...byId, by: 'content' }

const withId = (id: string, value = id): RecordInput => ({
  value,
  headers: [{ key: 'x', value: 'y' }, { key: 'ringmq-id', value: id }]
})
const batchOf = (records: readonly RecordInput[], input = {}): Uint8Array =>
  buildBatch({ records, timestamp: nowMs, ...input })
const valuesOf = (batch: Uint8Array): Array<[offset: number, value: string]> =>
  Array.from(
    readRecords(batch.subarray(batchHeaderBytes), recordCountOf(batch, 0)),
    ({ offsetDelta, value }) => [offsetDelta, String(Buffer.from(value ?? []))]
  )

t.test('by content, an id counts only once all brokers agree on that', async t => {
  const dedup = new Deduplication(byContent)
  t.match(dedup.take(batchOf([withId('a', 'paid'), withId('b', 'paid')]), 0, nowMs), { count: 1 })
  dedup.configure({ ...byContent, prefersId: true })
  t.equal(dedup.take(batchOf([{ value: 'new' }, withId('c', 'new'), withId('d', 'new')]), 2, nowMs), undefined)
  const restored = new Deduplication(dedup.config)
  restored.restore(dedup.snapshot(5))
  for (const one of [dedup, restored]) {
    t.match(one.take(batchOf([withId('c', 'other'), withId('a', 'paid')]), 5, nowMs), { count: 2 }, 'both are known')
    t.equal(one.take(batchOf([withId('e', 'new')]), 5, nowMs), undefined)
  }
})

t.test('what is there is left out, and the rest keeps its offsets but for the last', async t => {
  const dedup = new Deduplication(byId)
  t.equal(dedup.take(batchOf(['a', 'b', 'c'].map(id => withId(id))), 10, nowMs), undefined)
  t.same(dedup.take(batchOf([withId('a', 'other'), withId('b'), withId('c')]), 13, nowMs), {
    count: 3,
    batch: undefined,
    original: { baseOffset: 10, lastOffset: 12 }
  })
  const mixed = dedup.take(
    batchOf([withId('d'), withId('a'), withId('e'), withId('d'), { value: 'without' }, withId('b')]),
    13,
    nowMs
  )!
  t.match(mixed, { count: 3, original: undefined })
  t.equal(validateStoredBatch(mixed.batch!, 0, mixed.batch!.length), BatchFault.none)
  t.same(valuesOf(mixed.batch!), [[0, 'd'], [2, 'e'], [5, 'without']])
  t.match(dedup.take(batchOf([withId('e')]), 19, nowMs), { original: { baseOffset: 15 } })
  t.equal(dedup.take(batchOf([{ value: 'without' }]), 19, nowMs), undefined, 'without an id nothing repeats')
})

t.test('by content: key and value count, headers and time do not', async t => {
  const dedup = new Deduplication(byContent)
  dedup.take(batchOf([{ key: 'a', value: 'b' }]), 0, nowMs)
  for (const other of [
    { key: 'ab', value: '' },
    { value: 'b' },
    { key: 'a', value: null },
    { key: '', value: 'b' },
    { key: 'a', value: 'b ' }
  ]) {
    t.equal(dedup.take(batchOf([other]), 1, nowMs), undefined, JSON.stringify(other))
  }
  t.match(dedup.take(batchOf([{ ...withId('z'), key: 'a', value: 'b', timestampDelta: 9 }]), 2, nowMs), {
    original: { baseOffset: 0 }
  })
})

t.test('a message that is older than the TTL by either clock is stored again', async t => {
  const dedup = new Deduplication(byId)
  const take = (producerMs: number, brokerMs: number): boolean => {
    dedup.truncate(1)
    return dedup.take(batchOf([withId('a')], { timestamp: nowMs + producerMs }), 1, nowMs + brokerMs) !== undefined
  }
  dedup.take(batchOf([withId('a')]), 0, nowMs)
  t.equal(take(hourMs, hourMs), true)
  t.equal(take(0, -25 * hourMs), true, 'expiry is behind after a downtime')
  t.equal(take(hourMs + 1, hourMs + 1), false)
  t.equal(take(0, hourMs + 1), false, 'the producer gives the same time each time')
  t.equal(take(25 * hourMs, 0), false, "the broker's clock was put back")
  t.equal(take(25 * hourMs, -25 * hourMs), false)
  t.equal(take(-2 * hourMs, 0), false, "the producer's clock was put back")
  dedup.expire(nowMs + hourMs + 1)
  t.equal(dedup.size, 0)
})

t.test('a batch that cannot be read is stored as it came', async t => {
  const dedup = new Deduplication(byId)
  const broken = frameBatch({ records: [withId('a'), withId('b')], timestamp: nowMs }, encodeRecords([withId('a')]))
  const unsound = frameBatch(
    { records: [withId('a')], timestamp: nowMs, attributes: Codec.gzip },
    encodeRecords([withId('a')])
  )
  const large = frameBatch(
    { records: [withId('a')], timestamp: nowMs, attributes: Codec.zstd },
    compress(Codec.zstd, encodeRecords([withId('a', 'x'.repeat(17 << 20))]))
  )
  for (const batch of [broken, unsound, large]) {
    t.equal(dedup.take(batch, 0, nowMs), undefined)
    t.equal(dedup.size, 0)
  }
})

t.test('leader, follower and a start know the same, whatever is sent, cut, and left out; and no message is lost', async () => {
  const batch = fc.record({
    ids: fc.array(fc.nat(12), { minLength: 1, maxLength: 6 }),
    codec: fc.constantFrom(Codec.none, Codec.none, Codec.snappy),
    isPart: fc.boolean(),
    cut: fc.option(fc.nat(5), { freq: 4 }),
    restarts: fc.boolean()
  })
  fc.assert(fc.property(fc.array(batch, { maxLength: 40 }), fc.constantFrom(1, 7, 1000), (batches, messagesMax) => {
    const config = { ...byId, messagesMax }
    let leader = new PartitionState(config)
    let follower = new PartitionState(config)
    let log: Array<{ readonly end: number, readonly batch: Uint8Array, readonly ids: readonly string[] }> = []
    for (const { ids, codec, isPart, cut, restarts } of batches) {
      const offset = log.at(-1)?.end ?? 0
      const names = ids.map(String)
      const records = names.map(id => withId(id))
      const sent = frameBatch(
        { records, timestamp: nowMs, attributes: codec | (isPart ? 0x10 : 0) },
        compress(codec, encodeRecords(records))
      )
      const repeated = isPart ? undefined : leader.dedup!.take(sent, offset, nowMs)
      const stored = repeated === undefined ? sent : repeated.batch
      const known = new Set(log.flatMap(({ ids }) => ids))
      if (stored === undefined) {
        if (!names.every(id => known.has(id))) return false
      } else {
        stamp(stored, 0, offset, 1)
        follower.remember(stored, offset)
        const left = repeated === undefined ? names : valuesOf(stored).map(([, value]) => value)
        // Nothing hides a message but the same one outside of a transaction.
        if (!names.every(id => left.includes(id) || known.has(id))) return false
        log.push({ end: offset + lastOffsetDeltaOf(stored, 0) + 1, batch: stored, ids: isPart ? [] : left })
      }
      if (cut !== null) {
        log = log.slice(0, Math.max(0, log.length - cut))
        for (const state of [leader, follower]) state.truncate((log.at(-1)?.end ?? 0) as never)
      }
      const snapshot = leader.snapshot()
      if (!Buffer.from(snapshot).equals(follower.snapshot())) return false
      if (!restarts) continue
      // The follower becomes the leader, and the old leader restarts from its snapshot.
      ;[leader, follower] = [follower, new PartitionState(config)]
      follower.restore(snapshot)
    }
    return true
  }))
})

t.test('snapshots: with known messages in a form of its own, without them as before', async t => {
  const state = new PartitionState(byId)
  const before = new PartitionState()
  for (const one of [state, before]) {
    one.apply(batchOf([{ value: 'without' }], { producerId: 5, producerEpoch: 0, baseSequence: 0 }))
  }
  t.same(state.snapshot(), before.snapshot())
  const batch = batchOf([withId('a')], { producerId: 5, producerEpoch: 0, baseSequence: 1 })
  stamp(batch, 0, 1, 1)
  state.apply(batch)
  for (const [config, size] of [[byId, 1], [byContent, 0], [undefined, undefined]] as const) {
    const again = new PartitionState(config)
    again.restore(state.snapshot())
    t.equal(again.dedup?.size, size)
    t.match(again.producers.check(5, 0, 2, 0), { kind: 'next' })
  }
  const left = new PartitionState(byId)
  left.restore(state.snapshot(1))
  t.equal(left.dedup?.size, 0, 'what stands behind the offset is left out')
  state.restore(before.snapshot())
  t.equal(state.dedup?.size, 0, 'a snapshot without messages forgets those that are known')
})

t.test('a change of the settings keeps what still counts', async t => {
  const state = new PartitionState(byId)
  for (let i = 0; i < 5; i++) state.dedup!.take(batchOf([withId(String(i))]), i, nowMs)
  state.configure({ ...byId, messagesMax: 2 })
  t.equal(state.dedup!.size, 2)
  t.match(state.dedup!.take(batchOf([withId('4')]), 5, nowMs), { count: 1 })
  state.configure(byContent)
  t.equal(state.dedup!.size, 0)
  state.configure(undefined)
  t.equal(state.dedup, undefined)
})

/** Sends at the present time of the cluster. */
function send (cluster: PartitionCluster, node: Replying, ids: readonly string[], input = {}, acks = -1): number {
  return cluster.ask(node, {
    kind: 'append',
    acks,
    records: batchOf(ids.map(id => withId(id)), { timestamp: cluster.scheduler.clock.wallMs(), ...input })
  })
}

async function sent (cluster: PartitionCluster, node: Replying, ids: readonly string[], input = {}): Promise<any> {
  const correlation = send(cluster, node, ids, input)
  await cluster.until(() => cluster.respond(node, correlation) !== undefined, 'an answer')
  return cluster.respond(node, correlation)
}

/** Returns the values of the messages in the log, with their offsets. */
const storedIn = (node: Replying): Array<[offset: number, value: string]> =>
  node.batches().filter(({ bytes }) => !isControl(bytes, 0)).flatMap(({ base, bytes }) =>
    valuesOf(bytes).map(([delta, value]): [number, string] => [base + delta, value])
  )

t.test('a repetition waits until the first is committed; if the leader is deposed before, the next one stores it', async t => {
  const cluster = new PartitionCluster({ dedup: byId })
  const leader = await cluster.elected()
  const start = leader.log.logEndOffset
  t.match(await sent(cluster, leader, ['a']), { errorCode: 0, baseOffset: start })
  await cluster.even()
  for (const { member } of cluster.followers) cluster.links.apart.add(member)
  const first = send(cluster, leader, ['b', 'c'])
  const again = send(cluster, leader, ['b', 'c'])
  const old = send(cluster, leader, ['a'])
  await cluster.run(100)
  t.equal(cluster.respond(leader, first), undefined)
  t.equal(cluster.respond(leader, again), undefined, 'it is not committed')
  t.match(cluster.respond(leader, old), { errorCode: 0, baseOffset: start }, 'this one is')
  cluster.links.apart.clear()
  cluster.links.apart.add(leader.member)
  await cluster.until(() => cluster.respond(leader, again) !== undefined, 'it leads no more')
  t.equal(cluster.respond(leader, again).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  await cluster.until(
    () => cluster.live.some(node => node !== leader && node.replica.canAppend && node.replica.established),
    'another leads'
  )
  const next = cluster.live.find(node => node !== leader && node.replica.canAppend)!
  t.match(await sent(cluster, next, ['a']), { errorCode: 0, baseOffset: start }, 'it knows what was committed')
  const stored = await sent(cluster, next, ['b', 'c'])
  t.equal(stored.errorCode, 0)
  cluster.links.apart.clear()
  await cluster.even()
  for (const node of cluster.live) t.same(storedIn(node).map(([, value]) => value), ['a', 'b', 'c'])
  t.same(
    cluster.live.map(({ replica }) => replica.state.snapshot()).filter((one, _, [other]) =>
      !Buffer.from(one).equals(other!)
    ),
    [],
    'all know the same'
  )
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('the sequence of an idempotent producer goes on behind repetitions, also at the next leader', async t => {
  const cluster = new PartitionCluster({ dedup: byId })
  const leader = await cluster.elected()
  const producer = (baseSequence: number) => ({ producerId: 7, producerEpoch: 0, baseSequence })
  const { baseOffset } = await sent(cluster, leader, ['a', 'b'], producer(0))
  t.match(await sent(cluster, leader, ['a', 'b'], producer(2)), { errorCode: 0, baseOffset }, 'the messages repeat')
  t.match(
    await sent(cluster, leader, ['b', 'c', 'a'], producer(4)),
    { errorCode: 0, baseOffset: baseOffset + 4 },
    'some of them do'
  )
  t.match(
    await sent(cluster, leader, ['b', 'c', 'a'], producer(4)),
    { errorCode: 0, baseOffset: baseOffset + 4 },
    'the batch repeats'
  )
  t.equal(cluster.repeated, 4)
  await cluster.even()
  t.same(
    leader.batches().map(({ bytes }) => hiddenTypeOf(bytes, 0)).filter(type => type === ControlType.repeated).length,
    1
  )
  leader.crash(false)
  const next = await cluster.elected()
  t.match(await sent(cluster, next, ['a', 'b'], producer(2)), { errorCode: 0 }, 'the batch came before')
  t.match(await sent(cluster, next, ['d'], producer(7)), { errorCode: 0 })
  t.same(storedIn(next), [
    [baseOffset, 'a'],
    [baseOffset + 1, 'b'],
    [baseOffset + 6, 'c'],
    [storedIn(next).at(-1)![0], 'd']
  ])
  await cluster.close()
})

t.test('a start knows what was sent before, after a stop and after a kill', async t => {
  const cluster = new PartitionCluster({ dedup: byId, initial: [1] })
  let leader = await cluster.elected()
  const { baseOffset } = await sent(cluster, leader, ['a'])
  await leader.stop()
  leader.start()
  leader = await cluster.elected()
  await sent(cluster, leader, ['b'])
  leader.crash(false)
  leader.start()
  leader = await cluster.elected()
  t.match(await sent(cluster, leader, ['a']), { errorCode: 0, baseOffset })
  await sent(cluster, leader, ['b'])
  t.same(storedIn(leader).map(([, value]) => value), ['a', 'b'])
  await cluster.close()
})

/** Deletes several segments, of which the first has the message `a` from an idempotent producer. */
async function deleted (beforeDeletion: (leader: Replying, cluster: PartitionCluster) => unknown = () => {}) {
  const cluster = new PartitionCluster({ dedup: byId, initial: [1], config: { segmentBytesMax: 200 } })
  const leader = await cluster.elected()
  const { baseOffset } = await sent(cluster, leader, ['a'], { producerId: 7, producerEpoch: 0, baseSequence: 0 })
  await cluster.fill(5, 1, 100)
  await beforeDeletion(leader, cluster)
  await cluster.call(leader, { kind: 'delete-records', offset: -1 })
  const restarted = async (): Promise<Replying> => {
    leader.crash(true)
    leader.start()
    return await cluster.elected()
  }
  return { cluster, leader, baseOffset, restarted }
}

for (const waitMs of [0, 1500, 5000]) {
  t.test(`messages and producers are known after a power loss ${waitMs} ms after their records were deleted`, async t => {
    const { cluster, baseOffset, restarted } = await deleted()
    await cluster.run(waitMs)
    const leader = await restarted()
    t.match(await sent(cluster, leader, ['a']), { errorCode: 0, baseOffset })
    t.match(leader.state.producers.check(7, 0, 0, 0), { kind: 'duplicate', baseOffset })
    await cluster.until(() => leader.log.segmentCount === 1, 'the files are removed')
    await cluster.close()
  })
}

t.test('deleted segments stay for as long as their snapshot does not fit', async t => {
  const { cluster, baseOffset, restarted } = await deleted(({ disk }) => {
    disk.fault = (operation, path) => operation === 'write' && path.includes('.snapshot') ? 'ENOSPC' : undefined
  })
  await cluster.run(5000)
  const leader = await restarted()
  t.match(await sent(cluster, leader, ['a']), { errorCode: 0, baseOffset })
  t.match(leader.state.producers.check(7, 0, 0, 0), { kind: 'duplicate', baseOffset })
  await cluster.until(() => leader.log.segmentCount === 1, 'the files are removed')
  await cluster.close()
})

t.test('a disk without a free byte is freed, and forgets nothing in a power loss', async t => {
  const cluster = new PartitionCluster({ dedup: byId, initial: [1] })
  const leader = await cluster.elected()
  const ids = Array.from({ length: 900 }, (_, index) => `id ${index}`)
  const { baseOffset } = await sent(cluster, leader, ids, { producerId: 7, producerEpoch: 0, baseSequence: 0 })
  await cluster.fill(20, 1, 60_000)
  await cluster.run(2000)
  leader.disk.capacity = leader.disk.usedBytes
  for (const letter of 'xy') send(cluster, leader, [letter.repeat(400_000)])
  await cluster.until(() => leader.log.rejection === 'full', 'the disk is full')
  await cluster.run(2000)
  leader.disk.capacity = leader.disk.usedBytes
  leader.reserveBytes = 100_000
  await cluster.call(leader, { kind: 'delete-records', offset: -1 })
  await cluster.until(() => leader.disk.usedBytes < 100_000, 'the only segment is removed')
  leader.crash(true)
  leader.disk.capacity = Infinity
  leader.start()
  t.match(await sent(cluster, await cluster.elected(), ['id 0']), { errorCode: 0, baseOffset })
  t.match(leader.state.producers.check(7, 0, 0, ids.length - 1), { kind: 'duplicate', baseOffset })
  await cluster.close()
})

t.test('a log whose end cannot commit is freed, and forgets nothing in a power loss', async t => {
  const cluster = new PartitionCluster({ dedup: byId, config: { segmentBytesMax: 200 } })
  const leader = await cluster.elected()
  await sent(cluster, leader, ['a'])
  await cluster.fill(5, 1, 100)
  await cluster.even()
  for (const { disk } of cluster.followers) disk.capacity = 0
  send(cluster, leader, ['uncommitted'])
  await cluster.run(20)
  const { highWatermark } = leader.replica
  leader.disk.fault = (operation, path) => operation === 'write' && path.endsWith('.log') ? 'ENOSPC' : undefined
  leader.disk.freeBytes = async () => 0
  send(cluster, leader, ['b'])
  await cluster.until(() => leader.log.rejection === 'full', 'the disk is full')
  t.ok(leader.log.logEndOffset > highWatermark)
  await cluster.call(leader, { kind: 'delete-records', offset: highWatermark, onlyFreesSpace: true })
  await cluster.until(() => leader.log.segmentCount === 1 && !leader.log.isWorking, 'the files are removed')
  t.equal(leader.log.snapshotOffset, highWatermark)
  leader.crash(true)
  leader.start()
  await cluster.run(100)
  const timestamp = cluster.scheduler.clock.wallMs()
  t.match(leader.state.dedup!.take(batchOf([withId('a')], { timestamp }), 100, timestamp), { count: 1 })
  await cluster.close()
})

t.test('a deletion waits for its snapshot again as soon as a full disk has room', async t => {
  const { cluster, baseOffset, restarted } = await deleted(async (leader, cluster) => {
    leader.disk.fault = operation => operation === 'write' ? 'ENOSPC' : undefined
    send(cluster, leader, ['b'])
    await cluster.until(() => leader.log.rejection === 'full', 'the disk is full')
    leader.disk.fault = undefined
    await cluster.until(() => leader.log.rejection === undefined, 'writes are accepted')
  })
  await cluster.run(100)
  t.match(await sent(cluster, await restarted(), ['a']), { errorCode: 0, baseOffset })
  await cluster.close()
})

/** Leaves no room for batches, and none for snapshots unless `hasRoom` says so. */
async function fillDisk (leader: Replying, cluster: PartitionCluster, hasRoom: () => boolean): Promise<void> {
  leader.disk.freeBytes = async () => 0
  leader.disk.fault = (operation, path) =>
    operation === 'write' && (path.endsWith('.log') || (path.includes('.snapshot') && !hasRoom()))
      ? 'ENOSPC'
      : undefined
  send(cluster, leader, ['b'])
  await cluster.until(() => leader.log.rejection === 'full', 'the disk is full')
  await cluster.run(1500)
}

t.test('a full disk gets the snapshot before the deletion, if it fits', async t => {
  const { cluster, leader, baseOffset, restarted } = await deleted(async (leader, cluster) =>
    await fillDisk(leader, cluster, () => true)
  )
  await cluster.until(() => leader.log.segmentCount === 1 && !leader.log.isWorking, 'the files are removed')
  leader.disk.fault = undefined
  t.match(await sent(cluster, await restarted(), ['a']), { errorCode: 0, baseOffset })
  await cluster.close()
})

t.test('a full disk gives up the older of two snapshots for the one that a deletion needs', async t => {
  const { cluster, leader, restarted } = await deleted()
  const deleteAll = async (): Promise<void> => {
    await cluster.call(leader, { kind: 'delete-records', offset: -1 })
    await cluster.until(() => leader.log.segmentCount === 1 && !leader.log.isWorking, 'the files are removed')
  }
  await deleteAll()
  await cluster.fill(5, 1, 100)
  await deleteAll()
  const { baseOffset } = await sent(cluster, leader, ['c'])
  await cluster.fill(5, 1, 100)
  await fillDisk(leader, cluster, () => leader.log.oldestSnapshotOffset === leader.log.snapshotOffset)
  await deleteAll()
  leader.disk.fault = undefined
  t.match(await sent(cluster, await restarted(), ['c']), { errorCode: 0, baseOffset })
  await cluster.close()
})

t.test('a producer that writes old timestamps is remembered for as long as it may retry', async t => {
  const cluster = new PartitionCluster({ initial: [1] })
  cluster.aheadMs = nowMs
  const leader = await cluster.elected()
  await cluster.run(35_000)
  const old = { producerId: 7, producerEpoch: 0, baseSequence: 0, timestamp: 1000 }
  const { baseOffset } = await sent(cluster, leader, ['a'], old)
  await cluster.run(9 * 60_000)
  t.match(await sent(cluster, leader, ['a'], old), { errorCode: 0, baseOffset })
  await cluster.run(13 * 60_000)
  t.equal(leader.state.producers.size, 0)
  await cluster.close()
})

t.test('a restart does not shorten the time in which such a producer may retry', async t => {
  const cluster = new PartitionCluster({ initial: [1] })
  cluster.aheadMs = nowMs
  const old = { producerId: 7, producerEpoch: 0, baseSequence: 0, timestamp: 1000 }
  const leader = await cluster.elected()
  const { baseOffset } = await sent(cluster, leader, ['a'], old)
  await leader.stop()
  leader.start()
  await cluster.run(9 * 60_000)
  t.match(await sent(cluster, leader, ['a'], old), { errorCode: 0, baseOffset })
  await cluster.run(3 * 60_000)
  t.equal(leader.state.producers.size, 0)
  await cluster.close()
})

t.test('a transaction is neither compared nor remembered', async t => {
  const state = new PartitionState(byId)
  const batch = batchOf([withId('a')], { producerId: 5, producerEpoch: 0, baseSequence: 0, attributes: 0x10 })
  state.apply(batch)
  const marker = markerBatch({ producerId: 5, epoch: 0, number: 1, isCommit: false, coordinatorTerm: 1 }, nowMs)
  stamp(marker, 0, 1, 1)
  state.apply(marker)
  t.equal(state.dedup!.take(batchOf([withId('a')]), 2, nowMs), undefined, 'it was aborted, and is sent again')
})

t.test("a message counts with its own time, or with its batch's if it has none or the broker sets it", async t => {
  /** Returns whether the message is still known exactly one TTL after `timeMs`, and no longer. */
  const isOf = (timeMs: number, batch: Uint8Array): boolean => {
    const dedup = new Deduplication(byId)
    dedup.remember(batch, 0)
    dedup.expire(timeMs + hourMs)
    const { size } = dedup
    dedup.expire(timeMs + hourMs + 1)
    return size === 1 && dedup.size === 0
  }
  const timed = (timestamp: number, set: (batch: Uint8Array) => void = () => {}): Uint8Array => {
    const batch = batchOf([{ ...withId('a'), timestampDelta: 5 }], { timestamp })
    set(batch)
    return batch
  }
  t.ok(isOf(nowMs + 5, timed(nowMs)))
  t.ok(isOf(0, timed(-5, batch => setMaxTimestamp(batch, 0, 900))))
  t.ok(isOf(900, timed(-6, batch => setMaxTimestamp(batch, 0, 900))))
  t.ok(isOf(900, timed(nowMs, batch => setLogAppendTime(batch, 900))))
})

t.test('the rest of a compressed batch has the time of its youngest message', async t => {
  const dedup = new Deduplication(byId)
  dedup.remember(batchOf([withId('a')]), 0)
  const records = [{ ...withId('b'), timestampDelta: 7 }, withId('c'), { ...withId('a'), timestampDelta: 9 }]
  const batch = frameBatch(
    { records, timestamp: nowMs, attributes: Codec.lz4 },
    compress(Codec.lz4, encodeRecords(records))
  )
  t.equal(maxTimestampOf(dedup.take(batch, 1, nowMs)!.batch!, 0), nowMs + 7)
})

t.test('only a header with the right name and a value is an id, and only in a sound record', async t => {
  const sizeAfter = (batch: Uint8Array): number => {
    const dedup = new Deduplication(byId)
    dedup.remember(batch, 0)
    return dedup.size
  }
  const headed = (key: string, value: string): Uint8Array =>
    batchOf([{ value: 'x', headers: [{ key: '', value: '' }, { key, value }] }])
  t.same([headed('ringmq-id', 'a'), headed('ringmq-id', ''), headed('ringmq-ix', 'a')].map(sizeAfter), [1, 0, 0])
  const [longHeader, farOffset] = [headed('ringmq-id', 'a'), headed('ringmq-id', 'a')]
  longHeader[longHeader.length - 2] = 4
  farOffset[batchHeaderBytes + 3] = 2
  t.same([longHeader, farOffset].map(sizeAfter), [0, 0])
})

t.test('another kind of id alone empties the table', async t => {
  const dedup = new Deduplication(byId)
  dedup.remember(batchOf([withId('a')]), 0)
  dedup.configure(byContent)
  t.equal(dedup.size, 0)
})
