/** What the leader does with a client's batch: its limits, the topic's settings, metrics, and returning producers. */
import t from 'tap'
import { AppendProblem } from '../../../src/protocol/domain/append-problem.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { Codec, compress } from '../../../src/protocol/record/compression.ts'
import { codecOf, isLogAppendTime, maxTimestampOf } from '../../../src/protocol/record/record-batch.ts'
import { type BatchInput, buildBatch, encodeRecords, frameBatch } from '../../../src/protocol/record/records.ts'
import { compacted } from './compaction-kit.ts'
import type { PartitionClusterOptions } from './replicated-kit.ts'
import { done, setUp } from './transactions-kit.ts'

const { NONE, NOT_ENOUGH_REPLICAS, OUT_OF_ORDER_SEQUENCE_NUMBER, MESSAGE_TOO_LARGE } = ErrorCode
const timestamp = 1_700_000_000_000

const batchOf = (input: Partial<BatchInput> = {}): Uint8Array =>
  buildBatch({ records: [{ key: 'k', value: 'x' }], timestamp, ...input })

/** Returns a batch of exactly so many bytes. */
function sized (bytes: number, input: Partial<BatchInput> = {}): Uint8Array {
  const of = (length: number): Uint8Array => batchOf({ records: [{ value: new Uint8Array(length) }], ...input })
  return of(2 * bytes - of(bytes).length)
}

async function start (options: PartitionClusterOptions = {}) {
  const { cluster, leader } = await setUp(options)
  const send = (records: Uint8Array, more = {}): number =>
    cluster.ask(leader, { kind: 'append', acks: -1, records, ...more })
  const append = async (records: Uint8Array, more = {}): Promise<any> => {
    const correlation = send(records, more)
    await cluster.errorOf(leader, correlation)
    return cluster.respond(leader, correlation)
  }
  return { cluster, leader, send, append, partition: cluster.partitions.get(leader.member)! }
}

t.test('a batch may have the maximum size, and unwritten batches may fill their limit', async t => {
  const { cluster, leader, send, append } = await start({
    topic: { batchBytesMax: 1500 },
    partition: { pendingBytesMax: 1000 }
  })
  t.match(await append(sized(1501)), { errorCode: MESSAGE_TOO_LARGE, text: /1501 bytes .* 1500 \(max.message.bytes\)/ })
  t.has(await append(sized(1500)), { errorCode: NONE }, 'a single batch may exceed the limit on unwritten bytes')
  const sent = [600, 401, 400].map(bytes => send(sized(bytes)))
  await cluster.run(10)
  t.match(sent.map(correlation => cluster.respond(leader, correlation)), [
    { errorCode: NONE },
    { errorCode: NOT_ENOUGH_REPLICAS, text: /faster than the partition's disk/ },
    { errorCode: NONE }
  ])
  await done(cluster)
})

t.test('the metrics get the totals of each turn, without the records that deduplication dropped', async t => {
  const { cluster, leader, send, append } = await start({ dedup: { by: 'content', ttlMs: 1e6, messagesMax: 100 } })
  const batches = [['a', 'b', 'c'], ['d']].map(values => batchOf({ records: values.map(value => ({ value })) }))
  for (const batch of batches) send(batch)
  await cluster.run(100)
  t.same(cluster.appended, [[2, 4, batches[0]!.length + batches[1]!.length]])
  t.has(await append(batchOf({ records: ['a', 'e', 'f'].map(value => ({ value })) })), { duplicateCount: 1 })
  t.same(cluster.appended.slice(1), [[1, 2, leader.batches().at(-1)!.bytes.length]])
  await done(cluster)
})

t.test('only a sole replica that need not sync writes a full buffer before the end of the turn', async t => {
  const limit = 256 * 1024
  const cases = [
    [[1], 'os', 0, true],
    [[1], 'os', -1, false],
    [[1], 'always', 0, false],
    [[1, 2], 'os', 0, false]
  ] as const
  for (const [initial, flush, more, isEarly] of cases) {
    const { cluster, leader, send } = await start({ initial, config: { flush } })
    const { log } = leader
    const [write, append] = [log.flush.bind(log), log.append.bind(log)]
    const calls: string[] = []
    log.flush = out => [calls.push('flush'), write(out)][1] as void
    log.append = (...args) => [calls.push(args[4] === undefined ? 'copy' : 'lend'), append(...args)][1] as never
    send(sized(1000))
    send(sized(limit - 1000 + more))
    t.same(calls.slice(0, 3), isEarly ? ['copy', 'lend', 'flush'] : ['copy', 'copy'])
    await cluster.run(100)
    if (isEarly) {
      calls.length = 0
      cluster.write(leader, { records: [{ value: new Uint8Array(limit) }] })
      cluster.join(leader, 1)
      t.same(calls.slice(0, 2), ['copy', 'flush'], 'the buffer in which a batch waited for its coordinator is reused')
    }
    await done(cluster)
  }
})

t.test('a topic with log-append times stamps each batch, and a retry gets the same time', async t => {
  const { cluster, leader, append } = await start({ topic: { usesAppendTime: true } })
  const batch = (): Uint8Array => batchOf({ producerId: 0, producerEpoch: 0, baseSequence: 0 })
  const expected = { errorCode: NONE, baseOffset: 0, logAppendTimeMs: Math.floor(cluster.scheduler.clock.wallMs()) }
  t.has(await append(batch()), expected)
  t.has(await append(batch()), expected)
  t.same(
    leader.batches().map(({ bytes }) => [isLogAppendTime(bytes, 0), maxTimestampOf(bytes, 0)]),
    [[true, expected.logAppendTimeMs]]
  )
  await done(cluster)
})

t.test('a topic stores the codec of the producer, or decompresses up to the maximum size of a batch', async t => {
  const packed = (bytes: number): Uint8Array => {
    const records = [{
      value: new Uint8Array(2 * bytes - batchOf({ records: [{ value: new Uint8Array(bytes) }] }).length)
    }]
    return frameBatch({ records, timestamp, attributes: Codec.zstd }, compress(Codec.zstd, encodeRecords(records)))
  }
  for (const storesUncompressed of [false, true]) {
    const { cluster, leader, append } = await start({ topic: { storesUncompressed, batchBytesMax: 1000 } })
    t.has(await append(packed(1000)), { errorCode: NONE, logAppendTimeMs: -1 })
    t.equal(codecOf(leader.batches()[0]!.bytes, 0), storesUncompressed ? Codec.none : Codec.zstd)
    t.equal((await append(packed(1001))).problem, storesUncompressed ? AppendProblem.tooLargeUncompressed : undefined)
    await done(cluster)
  }
})

t.test('a compacted topic rejects every batch that may be delayed or prepared', async t => {
  for (const [delaysByHeaders, more] of [[true, {}], [false, { delays: true }], [false, { prepares: true }]] as const) {
    const { cluster, append } = await start({ settings: compacted, topic: { delaysByHeaders } })
    const records = [{ key: 'k', value: 'x', headers: [{ key: 'ringmq-delay-ms', value: '1' }] }]
    t.has(await append(batchOf({ records }), more), { problem: AppendProblem.pendingCompacted })
    await done(cluster)
  }
})

t.test('a delayed batch is acknowledged with its offset, or rejected for its delay', async t => {
  const { cluster, append } = await start({ delays: true })
  const delayed = (value: string): Uint8Array =>
    batchOf({ records: [{ value: 'x', headers: [{ key: 'ringmq-delay-ms', value }] }] })
  t.has(await append(delayed('60000')), { errorCode: NONE, baseOffset: 0 })
  t.has(await append(delayed('soon')), { errorCode: ErrorCode.INVALID_RECORD, baseOffset: -1 })
  await done(cluster)
})

t.test('a producer of a deleted topic of the same name continues with the retry of its lowest batch', async t => {
  const { cluster, leader, append } = await start({ partition: { returningIdEnd: 10 } })
  const errorsOf = (producerId: number, ...sequences: number[]): Promise<number[]> =>
    Array.fromAsync(
      sequences,
      async baseSequence => (await append(batchOf({ producerId, producerEpoch: 0, baseSequence }))).errorCode
    )
  const [retry, gap] = [NOT_ENOUGH_REPLICAS, OUT_OF_ORDER_SEQUENCE_NUMBER]
  t.same(await errorsOf(9, 8, 7, 8, 7, 8, 10), [retry, retry, retry, NONE, NONE, gap])
  t.same(await errorsOf(10, 7, 7), [gap, gap], 'it began after the deletion')
  await cluster.errorOf(leader, cluster.mark(leader, 1, { producerId: 8 }))
  t.same(await errorsOf(8, 7, 7), [retry, NONE], 'a marker tells no sequence')
  for (const [adds, errorCode] of [[true, gap], [false, retry]] as const) {
    const correlation = cluster.write(leader, { producerId: 0, sequence: 5, adds })
    cluster.join(leader, 1)
    t.equal(await cluster.errorOf(leader, correlation), errorCode)
  }
  await done(cluster)
})

t.test('a partition is idle only while no request waits for it and all its batches are written', async t => {
  const { cluster, leader, send, partition } = await start({ initial: [1, 2, 3], timing: { checkQuorum: false } })
  const requests = [
    () => send(batchOf()),
    () => send(batchOf(), { acks: 1 }),
    () => send(batchOf(), { acks: 0 }),
    () => cluster.mark(leader, 1),
    () => cluster.ask(leader, { kind: 'list-offset', timestamp: -1, leaderEpoch: -1, confirmsLeader: true }),
    () => cluster.write(leader, { producerId: 8 })
  ]
  for (const request of requests) {
    t.ok(partition.idle())
    request()
    t.notOk(partition.idle())
    await cluster.run(7000)
  }
  cluster.links.lose = () => true
  for (const request of requests.slice(0, -1)) request()
  await cluster.run(100)
  t.notOk(partition.idle(), 'all is written, and nothing is committed')
  cluster.links.lose = () => false
  await cluster.run(2000)
  t.ok(partition.idle())
  await done(cluster)
})

t.test('a partition with a committed log is not idle while any mix of requests waits for coordinators', async t => {
  for (const [appends, aborts] of [[0, 0], [1, 0], [0, 1], [1, 1]] as const) {
    const { cluster, leader, partition } = await start()
    await cluster.begin(leader, 1)
    if (appends > 0) cluster.write(leader, { producerId: 8 })
    if (aborts > 0) cluster.ask(leader, { kind: 'abort-transaction', producerId: 7, epoch: 0, coordinatorTerm: 1 })
    await cluster.run(100)
    t.equal(partition.idle(), appends + aborts === 0)
    await done(cluster)
  }
})

t.test('a log that fails is reported once, and again when it accepts writes', async t => {
  const { cluster, leader, append } = await start()
  leader.disk.capacity = leader.disk.usedBytes
  for (let i = 0; i < 2; i++) t.not((await append(sized(10_000))).errorCode, NONE)
  await cluster.run(3000)
  t.same(cluster.logStates, ['full'])
  leader.disk.capacity = Infinity
  await cluster.elected()
  t.has(await append(batchOf()), { errorCode: NONE })
  t.same(cluster.logStates, ['full', 'accepting'])
  await done(cluster)
})

t.test('a retry of the first uncommitted batch waits for its commit', async t => {
  const { cluster, leader, send } = await start()
  const sent = [0, 1].map(() => send(batchOf({ producerId: 7, producerEpoch: 0, baseSequence: 0 })))
  t.same(sent.map(correlation => cluster.respond(leader, correlation)), [undefined, undefined])
  for (const correlation of sent) t.equal(await cluster.errorOf(leader, correlation), NONE)
  await done(cluster)
})

t.test('a sequence gap is reported at once by the only voter, and a leader bounds those that it must confirm', async t => {
  const gap = (): Uint8Array => batchOf({ producerId: 7, producerEpoch: 0, baseSequence: 5 })
  const { cluster, leader, send } = await start()
  cluster.assign([1, 2], 1)
  await cluster.until(() => leader.replica.configuration.learners.length === 1, 'a learner that never comes')
  await cluster.run(100)
  t.has(cluster.respond(leader, send(gap())), { errorCode: OUT_OF_ORDER_SEQUENCE_NUMBER })
  await done(cluster)

  const group = await start({ initial: [1, 2, 3] })
  const records = gap()
  for (let i = 0; i <= 1000; i++) group.send(records)
  t.match(group.leader.replies, { length: 1, 0: { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER } })
  await done(group.cluster)
})
