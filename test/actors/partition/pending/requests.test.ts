/** What a leader says about its pending messages, and which requests and batches it refuses. */
import t from 'tap'
import { spaceLimits } from '../../../../src/actors/partition/pending/disk-space.ts'
import { conditionLimits } from '../../../../src/actors/partition/pending/waiting-conditions.ts'
import { seededRandom } from '../../../../src/base/prng.ts'
import { AppendProblem } from '../../../../src/protocol/domain/append-problem.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import { bodyHeadBytes } from '../../../../src/storage/pending/body.ts'
import { Codec, compress } from '../../../../src/protocol/record/compression.ts'
import { isLogAppendTime } from '../../../../src/protocol/record/record-batch.ts'
import { encodeRecords, frameBatch, type RecordInput } from '../../../../src/protocol/record/records.ts'
import { half } from '../../../broker/halves.ts'
import { recordsIn } from '../../../broker/requests.ts'
import { clientId, directory } from '../../../replication/replica/kit.ts'
import { override } from '../../../support/override.ts'
import type { PartitionClusterOptions } from '../replicated-kit.ts'
import { append, ask, done, later, put, record, setUp, values } from './kit.ts'

const { NONE, THROTTLING_QUOTA_EXCEEDED, KAFKA_STORAGE_ERROR, POLICY_VIOLATION, DUPLICATE_RESOURCE } = ErrorCode
const list = { kind: 'pending-list', fromMs: 0, untilMs: -1, afterOffset: -1, limit: 10 }
const poll = { kind: 'half-poll', group: 'shop', limit: 1000 }
const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, index) => make(index))
const command = (action: string, names: Array<number | string>, more = {}): object => ({
  kind: 'pending-command',
  action,
  messages: names.map(name => typeof name === 'string' ? { offset: -1, ownId: name } : { offset: name, ownId: null }),
  ...more
})

const contentCountOf = ({ messages }: any): number => messages.filter(({ content }: any) => content).length

async function open (options: PartitionClusterOptions = {}) {
  const { cluster, leader } = await setUp({ initial: [1], ...options })
  const call = async (request: object): Promise<any> => await cluster.call(leader, request)
  const prepare = async (...records: RecordInput[]): Promise<any> =>
    await call({ ...append(...records), prepares: true })
  /** Sends the requests in one turn. */
  const callAll = async (requests: object[]): Promise<any[]> => {
    const sent = requests.map(request => cluster.ask(leader, request))
    await cluster.run(50)
    const replies = new Map(leader.replies.map(reply => [reply.correlation, reply]))
    return sent.map(correlation => replies.get(correlation))
  }
  return { cluster, leader, call, callAll, prepare, partition: cluster.partitions.get(leader.member)! }
}

t.test('a list has the conditions of each message, and counts what has become of the others', async t => {
  const { cluster, leader, call, prepare, partition } = await open()
  t.hasStrict(await call(list), { pending: 0, pendingBytes: 0, nextDueMs: -1, messages: [] })
  t.equal((await call({ kind: 'find-pending-keys' })).hasKeys, false)
  const [, cancelled] = await put(
    cluster,
    leader,
    later('now', 0),
    later('cancelled', 9000),
    record('plain', { ms: 10_000, id: 'a' }),
    record('urgent', { ms: 20_000, priority: 7, cancel: 'x' }),
    record('chained', { ms: 30_000, release: 'y' }),
    record('held', { 'hold-ms': 40_000, ms: 70, id: 'h' })
  )
  const { baseOffset } = await prepare(half('shop/a', 'a'), half('shop/b', 'b'))
  await call(ask('cancel', cancelled!))
  await call(ask('roll-back', baseOffset))
  const { messages, ...totals } = await call(list)
  t.hasStrict(totals, { pending: 4, delivered: 1, cancelled: 1, failed: 0, nextDueMs: messages[0].dueMs })
  t.same(messages.map((one: any) => [one.ownId, one.priority, one.cancels, one.releases, one.afterReleaseMs].join()), [
    'a,,,,',
    ',7,x,,',
    ',,,y,',
    'h,,,,70'
  ])
  const halves = await call({ kind: 'half-list', afterOffset: -1, limit: 10, inDoubtOnly: false })
  t.hasStrict(halves, { prepared: 1, inDoubt: 0, messages: [{ ownId: 'shop/b', state: PendingStatus.prepared }] })
  const bytes = [...messages, ...halves.messages].reduce((sum, one) => sum + one.bytes + bodyHeadBytes, 0)
  t.same(
    [totals.pendingBytes, partition.measures.pendingSize],
    [bytes, { messages: 5, inDoubt: 0, held: 1, conditions: 0, bytes, keptBytes: 0 }]
  )
  t.same(
    [(await call({ ...list, limit: 2 })).messages.length, (await call({ kind: 'find-pending-keys' })).hasKeys],
    [2, true]
  )
  await done(cluster)
})

t.test('a key that a delayed and a half message share names the one that the action suits', async t => {
  const { cluster, leader, call, prepare } = await open()
  const statesOf = async (action: string, ...names: string[]): Promise<string[]> =>
    (await call(command(action, names))).messages.map(({ state }: any) => Object.keys(PendingStatus)[state])
  await put(cluster, leader, ...['shop/a', 'shop/b', 'shop/c'].map(key => later('delayed', 9000, key)))
  await prepare(half('shop/a', 'a'), half('shop/b', 'b'), half('shop/d', 'd'))
  t.same(await statesOf('query', 'shop/a', 'shop/d', 'other'), ['waiting', 'prepared', 'unknown'])
  t.same(await statesOf('commit', 'shop/a', 'shop/c'), ['delivered', 'waiting'])
  t.same([await statesOf('roll-back', 'shop/b'), await statesOf('cancel'), values(leader)], [['rolledBack'], [], ['a']])
  await done(cluster)
})

t.test('a query returns contents up to 1 MiB, and says why one is missing', async t => {
  const { cluster, leader, callAll } = await open()
  const [gone, small, damaged] = await put(
    cluster,
    leader,
    later('gone', 0),
    later('small', 9000),
    later('broken', 9000)
  )
  const [large] = await put(cluster, leader, later('x'.repeat(400_000), 9000))
  const path = `${directory}/00000000000000000000.log`
  leader.disk.flip(path, Buffer.from(leader.disk.peek(path)).indexOf('broken'))
  const queries = [[gone!], [gone!, small!, damaged!], [large!, large!, large!], [small!]]
  const replies = await callAll(queries.map(offsets => command('query', offsets, { withContent: true })))
  const contentOf = ({ content, contentError }: any): unknown =>
    contentError ?? (content && recordsIn(content)[0]!.value.slice(0, 5))
  t.same(replies.map(({ messages }) => messages.map(contentOf)), [
    [undefined],
    [undefined, 'small', KAFKA_STORAGE_ERROR],
    ['xxxxx', 'xxxxx', THROTTLING_QUOTA_EXCEEDED],
    ['small']
  ])
  await done(cluster)
})

t.test('the contents of a reply may fill 1 MiB exactly, and only its first message may exceed that', async t => {
  const { cluster, leader, call, callAll, partition } = await open({ topic: { batchBytesMax: 2 << 20 } })
  await put(cluster, leader, later('x'.repeat(500_000), 9000))
  const overhead = partition.measures.pendingSize.bytes - 500_000
  const offsets = []
  for (const bytes of [2 ** 19, 2 ** 19 + 1, 2 ** 20 + 100]) {
    offsets.push((await call(append(later('x'.repeat(bytes - overhead), 9000)))).baseOffset)
  }
  const [half, larger, huge] = offsets
  const queries = [[half, half], [half, larger], [huge, half]]
  const replies = await callAll(queries.map(offsets => command('query', offsets, { withContent: true })))
  t.same(replies.map(contentCountOf), [2, 1, 1])
  await done(cluster)
})

t.test('a compressed message counts with its full size, or with all that must be read for it', async t => {
  const { cluster, leader, call, callAll } = await open({ settings: { 'compression.type': 'gzip' } })
  const [large] = await put(cluster, leader, later('x'.repeat(400_000), 9000))
  // These bodies form one pack, which shrinks to between 6 and 10 KiB.
  const random = seededRandom(1)
  const texts = times(100, () => times(16, () => random.uint32().toString(16).padStart(8, '0')).join(''))
  const small = await put(cluster, leader, ...texts.map(text => later(text, 9000)))
  t.ok((await call(list)).pendingBytes < 20_000)
  const queries = [[large!, large!, large!], small, [...small, ...small]]
  const counts = (await callAll(queries.map(offsets => command('query', offsets, { withContent: true }))))
    .map(contentCountOf)
  t.same(counts.slice(0, 2), [2, 100])
  t.ok(counts[2]! > 100 && counts[2]! < 200, `${counts[2]} of 200`)
  await done(cluster)
})

t.test('a poll gets a hundred overdue messages at most, and ends empty only for its sender', async t => {
  const { cluster, leader, call, prepare } = await open()
  await prepare(...times(103, index => half(`shop/${index}`, 'x')))
  await cluster.run(1100)
  const first = await call(poll)
  const [{ attempts, dueMs }] = first.messages
  t.same([first.messages.length, attempts, dueMs > cluster.scheduler.clock.wallMs()], [100, 1, true])
  t.same([(await call({ ...poll, limit: 2 })).messages.length, (await call(poll)).messages.length], [2, 1])
  const polls = times(3, () => cluster.ask(leader, poll))
  for (const [replyTo, correlation] of [[clientId + 1, polls[0]], [clientId, polls[1]], [clientId, polls[1]]]) {
    leader.tell({ kind: 'half-poll-end', group: 'shop', replyTo, correlation })
  }
  await cluster.run(10)
  t.same(polls.map(correlation => cluster.respond(leader, correlation)?.messages), [undefined, [], undefined])
  await done(cluster)
})

t.test('a leader holds a thousand polls', async t => {
  const { cluster, callAll } = await open()
  t.same((await callAll(times(1001, () => poll))).slice(-2).map(reply => reply?.errorCode), [
    undefined,
    THROTTLING_QUOTA_EXCEEDED
  ])
  await done(cluster)
})

t.test('the limit on messages and the keys count the batches that are not committed yet', async t => {
  const { cluster, callAll, prepare } = await open({ settings: { 'ringmq.pending.max': '4' } })
  const problemsOf = async (...batches: RecordInput[][]): Promise<number[]> =>
    (await callAll(batches.map(records => append(...records)))).map(({ errorCode }) => errorCode)
  const keyed = (...keys: string[]): RecordInput[] => keys.map(key => later('x', 9000, key))
  t.same(await problemsOf(keyed('a')), [NONE])
  t.same(await problemsOf(keyed('b'), keyed('b'), keyed('a'), keyed('c', 'c')), [
    NONE,
    ...times(3, () => DUPLICATE_RESOURCE)
  ])
  t.hasStrict(await prepare(half('shop/a', 'a'), half('shop/a', 'b')), {
    problem: AppendProblem.transactionTaken,
    badRecords: [1]
  })
  t.same(await problemsOf(keyed('c'), keyed('d', 'e'), keyed('d'), keyed('e')), [
    NONE,
    POLICY_VIOLATION,
    NONE,
    POLICY_VIOLATION
  ])
  await done(cluster)
})

t.test('a batch whose records cannot be read is refused, and a mixed one keeps its offsets', async t => {
  const { cluster, leader, call } = await open()
  const records = [later('later', 50)]
  const packed = compress(Codec.gzip, encodeRecords(records).subarray(0, -1))
  for (const payload of [packed, packed.subarray(0, 20)]) {
    const batch = frameBatch({ records, attributes: Codec.gzip, timestamp: 1_700_000_000_000 }, payload)
    t.not((await call({ kind: 'append', acks: -1, records: batch })).errorCode, NONE)
  }
  const [, offset] = await put(cluster, leader, { value: 'now' }, ...records)
  await cluster.run(100)
  t.same(
    [values(leader), (await call(ask('query', offset!))).messages[0].deliveredOffset],
    [['now', 'later'], leader.log.logEndOffset - 1]
  )
  await done(cluster)
})

t.test('a topic that does not check records still refuses unreadable ones that may be delayed', async t => {
  const { cluster, leader, call } = await open({ topic: { checkRecords: false, timestampAfterMaxMs: 60_000 } })
  const records = [later('later', 50)]
  const plain = encodeRecords(records)
  const packed = compress(Codec.gzip, plain)
  const cases = [
    [Codec.none, plain.subarray(0, -1), ErrorCode.INVALID_RECORD],
    [Codec.gzip, compress(Codec.gzip, plain.subarray(0, -1)), ErrorCode.INVALID_RECORD],
    [Codec.gzip, packed.subarray(0, 20), ErrorCode.INVALID_RECORD],
    [Codec.gzip, compress(Codec.gzip, new Uint8Array(32 * 2 ** 20 + 1)), ErrorCode.MESSAGE_TOO_LARGE],
    [Codec.gzip, packed, NONE]
  ] as const
  for (const [attributes, payload, errorCode] of cases) {
    const batch = frameBatch({ records, attributes, timestamp: cluster.scheduler.clock.wallMs() }, payload)
    t.hasStrict(await call({ kind: 'append', acks: -1, records: batch }), { errorCode })
  }
  await cluster.run(100)
  t.same(values(leader), ['later'])
  await done(cluster)
})

t.test('a nearly full disk takes no message, and a fuller one delivers none until there is room', async t => {
  const { cluster, leader, call, prepare } = await open()
  const { baseOffset } = await prepare(half('shop/a', 'a'))
  await put(cluster, leader, later('first', 3000), later('second', 6000))
  const leave = async (part: number): Promise<void> => {
    leader.disk.capacity = leader.disk.usedBytes + part * spaceLimits.floorBytesMin
    await cluster.run(3500)
  }
  await leave(0.9)
  t.same([(await call(append(later('x', 1)))).errorCode, values(leader)], [KAFKA_STORAGE_ERROR, ['first']])
  await leave(0.4)
  t.hasStrict(await call(ask('commit', baseOffset)), { messages: [{ errorCode: KAFKA_STORAGE_ERROR }] })
  t.same([values(leader), (await call(list)).failed], [['first'], 1])
  await leave(2)
  t.same(values(leader), ['first', 'second'])
  await done(cluster)
})

t.test('messages that wait compressed are read singly, and delivered in any order', async t => {
  const { cluster, leader, call, partition } = await open()
  const texts = times(20, index => `${index} `.repeat(50))
  const records = texts.map((text, index) => later(text, 1000 - 30 * index))
  const input = { records, attributes: Codec.gzip, timestamp: 1_700_000_000_000 }
  const batch = frameBatch(input, compress(Codec.gzip, encodeRecords(records)))
  const { baseOffset } = await call({ kind: 'append', acks: -1, records: batch })
  const { messages: [{ content }] } = await call(command('query', [baseOffset + 7], { withContent: true }))
  t.same(
    [recordsIn(content)[0]!.value, partition.measures.pendingSize.bytes < texts.join().length / 2],
    [texts[7], true]
  )
  await cluster.run(1100)
  t.same(values(leader), texts.toReversed())
  await done(cluster)
})

t.test('a batch names its first record if that is refused, and a list of half messages keeps to its limit', async t => {
  const { cluster, leader, call, prepare } = await open()
  await put(cluster, leader, later('x', 9000, 'a'))
  t.hasStrict(await call(append(later('y', 9000, 'a'))), { errorCode: DUPLICATE_RESOURCE, badRecords: [0] })
  await prepare(half('shop/a', 'a'), half('shop/b', 'b'))
  t.equal((await call({ kind: 'half-list', afterOffset: -1, limit: 1, inDoubtOnly: false })).messages.length, 1)
  await done(cluster)
})

t.test('a delivery is late from its due time on, and has the timestamp type of its topic', async t => {
  const { cluster, leader, call, prepare } = await open()
  await put(cluster, leader, later('x', 60_000))
  await call(ask('commit', (await prepare(half('shop/a', 'a'))).baseOffset))
  cluster.aheadMs = 100_000
  await cluster.until(() => values(leader).length === 2, 'it is delivered')
  t.same([cluster.lateness[0], Math.floor(cluster.lateness[1]! / 10_000)], [0, 4])
  t.notOk(isLogAppendTime(leader.batches().at(-1)!.bytes, 0))
  await done(cluster)
})

t.test('a turn carries out a bounded number of conditions', async t => {
  override(t, conditionLimits, { turnMax: 2 })
  const { cluster, leader } = await open()
  const offsets = await put(cluster, leader, ...[...'aabbcc'].map(cancel => record(null, { cancel })))
  await cluster.run(100)
  t.equal(leader.log.logEndOffset, offsets.at(-1)! + 1 + 3)
  await done(cluster)
})
