/**
 * Delayed messages at the protocol's level, in a broker that runs: what comes when, and what becomes of what was put.
 */
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { startBroker } from '../../src/index.ts'
import { delayedReschedule } from '../../src/protocol/apis/delayed-reschedule.ts'
import { describeLogDirs } from '../../src/protocol/apis/describe-log-dirs.ts'
import { buildBatch, type RecordInput } from '../../src/protocol/record/records.ts'
import { eventually, until } from '../support/until.ts'
import { metricsText, openBroker, openClient, temporaryFolder } from './kit.ts'
import { RawClient } from '../support/raw-client.ts'
import { append, createTopic, messagesOf, offsetAt, whenLed } from './requests.ts'

const later = (value: string, delayMs: number, id?: string): RecordInput => ({
  value,
  headers: [
    { key: 'ringmq-delay-ms', value: String(delayMs) },
    ...id === undefined ? [] : [{ key: 'ringmq-delay-id', value: id }]
  ]
})

t.test('messages come when they are due, in that order', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = await openClient(t, broker)
  await createTopic(client, 'orders', 1, { 'ringmq.delay': 'true' })
  t.match(
    await append(
      client,
      'orders',
      0,
      buildBatch({ records: [{ value: 'now' }, later('third', 300), { value: 'too' }, later('first', 100)] })
    ),
    { errorCode: 0 }
  )
  t.match(await append(client, 'orders', 0, buildBatch({ records: [later('second', 200)] })), { errorCode: 0 })
  const values = async (): Promise<string[]> => (await messagesOf(client, 'orders')).map(([, value]) => value)
  await broker.clock.advance(99)
  t.same(await values(), ['now', 'too'])
  await broker.clock.advance(1)
  t.same(await values(), ['now', 'too', 'first'])
  await broker.clock.advance(1000)
  t.same(await values(), ['now', 'too', 'first', 'second', 'third'])
})

t.test('by the clock of the system they come by themselves', async t => {
  const client = await openClient(t, await openBroker(t))
  await createTopic(client, 'orders', 1, { 'ringmq.delay': 'true' })
  const startMs = Date.now()
  await append(client, 'orders', 0, buildBatch({ records: [later('soon', 30)] }))
  await until(async () => (await messagesOf(client, 'orders')).length === 1)
  t.ok(Date.now() >= startMs + 30)
})

t.test('what is pending outlives a restart, and is delivered once', async t => {
  const dataDir = await temporaryFolder(t)
  const delays = { 'ringmq.delay': 'true' }
  let broker = await startBroker({ dataDir, port: 0, loggingLevel: 'fatal' })
  let client = await RawClient.connect(broker.address)
  await createTopic(client, 'orders', 1, delays)
  await append(
    client,
    'orders',
    0,
    buildBatch({ records: [later('early', 1), later('late', 3000), { value: 'now' }, later('never', 3_600_000)] })
  )
  await until(async () => (await messagesOf(client, 'orders')).length >= 2)
  client.close()
  await broker.close()
  broker = await startBroker({ dataDir, port: 0, loggingLevel: 'fatal' })
  t.teardown(async () => await broker.close())
  client = await openClient(t, broker)
  await whenLed(client, 'orders')
  await until(async () => (await messagesOf(client, 'orders')).length > 2)
  t.same((await messagesOf(client, 'orders')).map(([, value]) => value), ['now', 'early', 'late'])
})

t.test('a repeated batch is stored once, and the next one is taken', async t => {
  const client = await openClient(t, await openBroker(t))
  await createTopic(client, 'orders', 1, { 'ringmq.delay': 'true' })
  const batch = (baseSequence: number, records: RecordInput[]): Uint8Array =>
    buildBatch({ records, producerId: 0, producerEpoch: 0, baseSequence, timestamp: Date.now() })
  const pure = await append(client, 'orders', 0, batch(0, [later('a', 50), later('b', 50)]))
  t.match(pure, { errorCode: 0 })
  t.same(await append(client, 'orders', 0, batch(0, [later('a', 50), later('b', 50)])), pure)
  const mixed = await append(client, 'orders', 0, batch(2, [later('c', 50), { value: 'd' }]))
  t.match(mixed, { errorCode: 0 })
  t.same(await append(client, 'orders', 0, batch(2, [later('c', 50), { value: 'd' }])), mixed)
  t.match(await append(client, 'orders', 0, batch(4, [{ value: 'e' }])), { errorCode: 0 })
  await until(async () => (await messagesOf(client, 'orders')).length >= 5)
  t.same((await messagesOf(client, 'orders')).map(([, value]) => value).sort(), ['a', 'b', 'c', 'd', 'e'])
})

t.test('a batch with a wrong header is refused, and nothing of it is stored', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = await openClient(t, broker)
  await createTopic(client, 'orders', 1, {
    'ringmq.delay': 'true',
    'ringmq.delay.max': '1000',
    'ringmq.pending.max': '2'
  })
  const rejected = async (...records: RecordInput[]): Promise<number> =>
    (await append(client, 'orders', 0, buildBatch({ records: [{ value: 'x' }, ...records] }))).errorCode
  t.equal(await rejected(later('a', -5)), ErrorCode.INVALID_RECORD)
  t.equal(await rejected(later('a', 1001)), ErrorCode.INVALID_RECORD)
  t.equal(await rejected(later('a', 1), later('a', 1), later('a', 1)), ErrorCode.POLICY_VIOLATION)
  t.equal(await rejected(later('a', 1, 'same'), later('a', 1, 'same')), ErrorCode.DUPLICATE_RESOURCE)
  t.equal(await rejected(later('a', 1000, 'own')), ErrorCode.NONE)
  t.equal(await rejected(later('a', 1000, 'own')), ErrorCode.DUPLICATE_RESOURCE)
  t.same((await messagesOf(client, 'orders')).map(([, value]) => value), ['x'])
  await broker.clock.advance(1000)
  t.same((await messagesOf(client, 'orders')).map(([, value]) => value), ['x', 'a'])
  t.equal(await rejected(later('b', 1, 'own')), ErrorCode.NONE, 'its message has been delivered: the id is free')
})

t.test('a topic without delays stores such headers as any other', async t => {
  const client = await openClient(t, await openBroker(t))
  await createTopic(client, 'orders', 1, { 'ringmq.delay': 'false' })
  t.match(await append(client, 'orders', 0, buildBatch({ records: [later('a', 3_600_000)] })), {
    errorCode: 0,
    baseOffset: 0
  })
  t.same(await messagesOf(client, 'orders'), [[0, 'a']])
})

t.test('with a manual clock forty days pass at once', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = await openClient(t, broker)
  await createTopic(client, 'orders', 1, { 'ringmq.delay': 'true' })
  const day = 24 * 3_600_000
  await append(client, 'orders', 0, buildBatch({ records: [later('40', 40 * day), later('39', 39 * day)] }))
  await broker.clock.advance('39d')
  t.same((await messagesOf(client, 'orders')).map(([, value]) => value), ['39'])
  await broker.clock.advance(day - 1)
  t.equal((await messagesOf(client, 'orders')).length, 1)
  await broker.clock.advance(1)
  t.same((await messagesOf(client, 'orders')).map(([, value]) => value), ['39', '40'])
})

t.test('retention takes what readers have, and not the bodies of what is pending', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = await openClient(t, broker)
  const earliest = async (): Promise<number> => (await offsetAt(client, 'orders', -2)).offset
  await createTopic(client, 'orders', 1, {
    'ringmq.delay': 'true',
    'retention.ms': '3600000',
    'segment.bytes': '65536'
  })
  await append(
    client,
    'orders',
    0,
    buildBatch({ records: [later('in ten days', 10 * 24 * 3_600_000), { value: 'gone soon' }] })
  )
  for (let i = 0; i < 20; i++) {
    await append(client, 'orders', 0, buildBatch({ records: [{ value: 'x'.repeat(10_000) }] }))
  }
  await broker.clock.advance('1d')
  t.ok(await earliest() > 15, 'records are gone')
  await broker.clock.advance('9d')
  t.same((await messagesOf(client, 'orders')).map(([, value]) => value), ['in ten days'])
})

t.test('a few pending messages do not keep many files: they are carried to the end of the log', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = await openClient(t, broker)
  await createTopic(client, 'orders', 1, {
    'ringmq.delay': 'true',
    'retention.ms': '3600000',
    'segment.bytes': '65536'
  })
  await append(client, 'orders', 0, buildBatch({ records: [later('in ten days', 10 * 24 * 3_600_000, 'own')] }))
  for (let i = 0; i < 100; i++) {
    await append(client, 'orders', 0, buildBatch({ records: [{ value: 'x'.repeat(10_000) }] }))
  }
  const bytes = async (): Promise<number> =>
    (await client.call(describeLogDirs, 4, { topics: null })).results[0]!.topics[0]!.partitions[0]!.partitionSize
  t.ok(await bytes() > 1_000_000)
  // Its files go once the carried message is on disk, and that was looked at.
  for (let day = 1; day < 10; day++) await broker.clock.advance('1d')
  t.ok(await bytes() < 200_000)
  await broker.clock.advance('1d')
  t.same((await messagesOf(client, 'orders')).map(([, value]) => value), ['in ten days'])
})

t.test('metrics tell what is pending, and how late it was delivered', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = await openClient(t, broker)
  await createTopic(client, 'orders', 1, { 'ringmq.delay': 'true' })
  await append(client, 'orders', 0, buildBatch({ records: [later('a', 1000), later('b', 2000), later('c', 9000)] }))
  const past = { value: 'd', headers: [{ key: 'ringmq-deliver-at', value: '0' }] }
  await append(client, 'orders', 0, buildBatch({ records: [past], timestamp: broker.clock.now }))
  await broker.clock.advance(3000)
  await eventually(t, () => metricsText(broker), /^ringmq_pending_messages 1$/m)
  const metrics = await eventually(t, () => metricsText(broker), /^ringmq_topic_pending_messages\{topic="orders"\} 1$/m)
  t.match(metrics, /^ringmq_pending_delivered_total 3$/m)
  t.match(metrics, /^ringmq_pending_late_seconds_sum 3$/m, 'a time before the message was made does not count')
})

t.test('a message cannot get a later time than its topic allows', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = await openClient(t, broker)
  await createTopic(client, 'orders', 1, { 'ringmq.delay': 'true', 'ringmq.delay.max': '10000' })
  const { baseOffset: offset } = await append(client, 'orders', 0, buildBatch({ records: [later('a', 1000)] }))
  const reschedule = async (delayMs: number): Promise<object> => {
    const dueMs = broker.clock.now + delayMs
    return (await client.call(delayedReschedule, 0, {
      topics: [{ name: 'orders', partitions: [{ index: 0, messages: [{ offset, dueMs }] }] }]
    })).topics[0]!.partitions[0]!.messages[0]!
  }
  t.match(await reschedule(10_001), { errorCode: ErrorCode.POLICY_VIOLATION, dueMs: broker.clock.now + 1000 })
  t.match(await reschedule(10_000), { errorCode: ErrorCode.NONE, dueMs: broker.clock.now + 10_000 })
})
