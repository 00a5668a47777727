/** Conditions and chains through a whole broker in virtual time, from the SDK and from kafkajs. */
import t from 'tap'
import { RingMQ } from '../../src/index.ts'
import { readRecords } from '../../src/protocol/record/records.ts'
import { batchBytesOf, batchHeaderBytes, recordCountOf } from '../../src/protocol/record/record-batch.ts'
import kafkajs from '../support/kafkajs.ts'
import { until } from '../support/until.ts'
import { openBroker, openClient } from './kit.ts'
import { createTopic, fetchFrom, messagesOf, partitionsOf } from './requests.ts'

const broker = await openBroker(t, { clock: 'manual' })
const raw = await openClient(t, broker)
const client = new RingMQ({ brokers: [broker.address] })
t.teardown(async () => await client.close())
const delayed = client.delayedProducer()
const valuesOf = async (topic: string, partition = 0): Promise<string[]> =>
  (await messagesOf(raw, topic, partition)).map(([, value]) => value)

t.test('kafkajs signals in compressed batches and transactions', async t => {
  const topic = 'foreign'
  await createTopic(raw, topic, 1, { 'ringmq.delay': 'true' })
  const kafka = new kafkajs.Kafka({ brokers: [broker.address], logLevel: kafkajs.logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: 'shop', maxInFlightRequests: 1, idempotent: true })
  t.teardown(async () => await producer.disconnect())
  await producer.connect()
  const begin = async (...messages: kafkajs.Message[]): Promise<[kafkajs.Transaction, number]> => {
    const transaction = await producer.transaction()
    const [sent] = await transaction.send({ topic, messages, compression: kafkajs.CompressionTypes.GZIP })
    return [transaction, Number(sent!.baseOffset)]
  }
  const [placed] = await begin(
    { value: 'a expired', headers: { 'ringmq-delay-ms': '60000', 'ringmq-delay-id': 'a' } },
    { value: 'b expired', headers: { 'ringmq-delay-ms': '120000', 'ringmq-delay-id': 'b' } },
    { value: 'b shipped', headers: { 'ringmq-delay-hold-ms': '600000', 'ringmq-delay-id': 'ship' } }
  )
  await placed.commit()

  const [failing] = await begin({ value: null, headers: { 'ringmq-delay-cancel': 'a' } })
  await broker.clock.advance('1m')
  t.match(await delayed.queryNamed({ topic, delayName: 'a' }), { state: 'waiting', awaitsTransaction: true })
  await failing.abort()
  await until(async () => (await valuesOf(topic)).includes('a expired'))

  const [paying, offset] = await begin(
    { key: 'b', value: 'b paid', headers: { before: '1', 'ringmq-delay-cancel': 'b', after: '2' } },
    { value: null, headers: { 'ringmq-delay-release': 'ship' } }
  )
  await broker.clock.advance('1h')
  await paying.commit()
  await until(async () => (await delayed.stats({ topic })).pending === 0)
  t.same(await valuesOf(topic), ['a expired', 'b paid', 'b shipped'])
  const batch = partitionsOf(await fetchFrom(raw, [{ topic, partition: 0, offset }])).get(`${topic}/0`)!.records!
  const [paid] = readRecords(batch.subarray(batchHeaderBytes, batchBytesOf(batch, 0)), recordCountOf(batch, 0))
  t.same(paid!.headers.map(({ key }) => key), ['before', 'after'], 'forwarding it cannot repeat the signal')
})

t.test('a chain stays in one partition, and runs link by link', async t => {
  const topic = 'chain'
  await createTopic(raw, topic, 8)
  const link = { hold: '30d' } as const
  const { id } = await delayed.produceDelayedAfter({ topic, key: 'anna', value: 'third' }, '7d', {
    ...link,
    delayName: 'c'
  })
  await delayed.produceDelayedAfter({ topic, key: 'anna', value: 'second' }, '1d', {
    ...link,
    delayName: 'b',
    release: 'c'
  })
  await delayed.produceDelayedAfter({ topic, key: 'anna', value: 'first' }, '1h', { release: 'b' })
  t.match(await delayed.queryNamed({ topic, delayName: 'b' }), { state: 'held', releases: 'c' })
  const seen: number[] = []
  for (const step of ['1h', '23h', '1h', '6d', '1d']) {
    await broker.clock.advance(step)
    seen.push((await valuesOf(topic, Number(id.split('-')[1]))).length)
  }
  t.same(seen, [1, 1, 2, 2, 3])
  await t.rejects(
    delayed.produceDelayedAfter({ topic, value: 'x' }, '11d', { ...link, delayName: 'a' }),
    /hold and the/
  )
})

t.test("a cancel without a key goes to the partition of its target's name", async t => {
  const topic = 'spread'
  await createTopic(raw, topic, 8)
  await Promise.all(Array.from({ length: 16 }, async (_, n) => {
    const { id } = await delayed.produceDelayedAfter({ topic, value: 'expired' }, '1h', {
      delayName: `order-${n}`
    })
    const paid = await delayed.produceDelayedAfter({ topic, value: 'paid' }, 0, { cancel: `order-${n}` })
    await until(async () => (await delayed.query(paid.id)).state === 'delivered')
    t.match(await delayed.query(id), { state: 'cancelled' })
  }))
})

t.test('a replacement is not overtaken when another message has its batch rejected', async t => {
  const topic = 'debounced'
  await createTopic(raw, topic)
  const replace = async (value: string): Promise<unknown> =>
    await delayed.produceDelayedAfter({ topic, value }, '1m', { delayName: 'a', replace: true })
  await replace('oldest')
  const sends = [
    replace('older'),
    t.rejects(delayed.produceDelayedAfter({ topic, value: 'bad' }, '41d'), { code: 'INVALID_RECORD' })
  ]
  // The first batch is sent in this turn, so the next message starts another.
  await new Promise(setImmediate)
  await Promise.all([...sends, replace('newest')])
  await broker.clock.advance('1m')
  t.same(await valuesOf(topic), ['newest'])
})

t.test('a compacted topic refuses signals, and cannot take one for a tombstone', async t => {
  await createTopic(raw, 'compacted', 1, { 'cleanup.policy': 'compact' })
  const tombstone = { topic: 'compacted', key: 'a', value: null }
  await t.rejects(delayed.produceDelayedAfter(tombstone, 0, { cancel: 'a' }), { code: 'POLICY_VIOLATION' })
  t.same(await valuesOf('compacted'), [])
})

t.test('a message with a signal is stored in a deduplicating topic, and remembered', async t => {
  const topic = 'deduplicated'
  await createTopic(raw, topic, 1, { 'ringmq.delay': 'true', 'ringmq.dedup': 'id' })
  const { id } = await delayed.produceDelayedAfter({ topic, value: 'expired' }, '1h', { delayName: 'a' })
  const [producer, timestamp] = [client.producer(), broker.clock.now]
  await producer.send({ topic, timestamp, value: 'paid', headers: { 'ringmq-id': '1', 'ringmq-delay-cancel': 'a' } })
  await producer.send({ topic, timestamp, value: 'paid again', headers: { 'ringmq-id': '1' } })
  t.match(await delayed.query(id), { state: 'cancelled' })
  t.same(await valuesOf(topic), ['paid'])
})

t.test('ordered messages signal within their group', async t => {
  const topic = 'ordered'
  await createTopic(raw, topic, 4, { 'ringmq.delay': 'true' })
  const send = async (value: string, headers: Record<string, string>): Promise<number> => {
    const message = { topic, value, headers, timestamp: broker.clock.now }
    return (await client.orderedProducer().sendOrdered({ orderKey: 'order-17', message })).partition
  }
  const partition = await send('expired', { 'ringmq-delay-ms': '60000', 'ringmq-delay-id': 'a' })
  await send('paid', { 'ringmq-delay-cancel': 'a' })
  await broker.clock.advance('1m')
  t.same(await valuesOf(topic, partition), ['paid'])
})

t.test('metrics count replacements, expiries and signals without a target', async t => {
  const topic = 'counted'
  const names = ['signals_total', 'signals_unmatched_total', 'pending_replaced_total', 'pending_expired_total']
  const counts = async (): Promise<number[]> => {
    const page = await (await fetch(`http://${broker.address}/metrics`)).text()
    return names.map(name => Number(new RegExp(`^ringmq_${name} (\\d+)$`, 'm').exec(page)![1]))
  }
  const before = await counts()
  for (const value of ['old', 'new']) {
    await delayed.produceDelayedAfter({ topic, value }, 0, { delayName: 'a', replace: true, hold: '1m' })
  }
  await delayed.produceDelayedAfter({ topic, value: 'lost' }, '1s', { release: 'misspelt' })
  await broker.clock.advance('1m')
  t.same((await counts()).map((count, index) => count - before[index]!), [3, 1, 1, 1])
})
