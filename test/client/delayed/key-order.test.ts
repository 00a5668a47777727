/** A key keeps its partition and its order beside delays, conditions and added partitions, or the SDK warns. */
import t, { type Test } from 'tap'
import { warned } from '../../../src/client/warnings.ts'
import { keyPartitionsSetting } from '../../../src/protocol/domain/key-partitions.ts'
import { RingMQ, startBroker } from '../../../src/index.ts'

const broker = await startBroker({ dataDir: 'memory', port: 0, clock: 'manual' })
const client = new RingMQ({ brokers: broker.address })
t.teardown(async () => {
  await client.close()
  await broker.close()
})
const [admin, producer] = [client.admin(), client.producer()]

async function valuesIn (topic: string): Promise<string[]> {
  const { messages } = await client.reader({ topic }).fetch({ partition: 0, offset: 0 })
  return messages.map(({ value }) => String(value))
}

function watchWarnings (t: Test): (call: () => Promise<unknown>) => Promise<string> {
  const warnings = t.capture(process, 'emitWarning')
  return async call => {
    warned.clear()
    await call()
    return warnings().map(({ args }) => args[0]).join('\n')
  }
}

t.test('an option that outranks the key or the partitioner warns', async t => {
  const warningOf = watchWarnings(t)
  await admin.createTopic({ name: 'orders', partitions: 6 })
  const order = { topic: 'orders', key: 'order-17', value: '', delay: '1h' } as const
  for (const option of ['idempotencyKey', 'cancel', 'release', 'partitionBy']) {
    t.match(await warningOf(() => producer.send({ ...order, [option]: 'other' })), /its key.* Set partitionBy/)
    t.equal(await warningOf(() => producer.send({ ...order, [option]: 'order-17' })), '')
  }
  const cancel = { ...order, cancel: 'expiry-17' }
  t.equal(await warningOf(() => producer.send({ ...cancel, key: null })), '')
  t.equal(await warningOf(() => producer.send({ ...cancel, key: Buffer.from('a'), partitionBy: 'a' })), '')
  const json = client.producer({ serializers: { key: (key: string) => JSON.stringify(key) } })
  t.match(await warningOf(() => json.send({ ...cancel, partitionBy: 'order-17' })), /serialized text/)
  t.match(await warningOf(() => client.producer({ partitioner: () => 0 }).send(cancel)), /^the partitioner .* cancel/)
  const [spreading, plain] = [client.producer({ partitioner: 'random' }), { topic: 'orders', key: 'b', value: '' }]
  t.match(await warningOf(() => spreading.send({ ...plain, idempotencyKey: 'a' })), /duplicates are not dropped/)
  const schedule = (message: typeof plain) => client.delayedProducer().setSchedule('s', message, { every: '1d' })
  const { partition } = await producer.send(plain)
  t.match(await warningOf(() => schedule(plain)), `its key selects partition ${partition}`)
  t.equal(await warningOf(() => schedule({ ...plain, ...{ partition } })), '')

  await admin.createTopic({ name: 'pinned', partitions: 6, config: { [keyPartitionsSetting]: '1' } })
  const pinned = { ...plain, topic: 'pinned', delay: 0, partitionBy: plain.key }
  t.match(await warningOf(() => producer.send(pinned)), keyPartitionsSetting)
})

t.test('adding partitions warns where a topic relies on the partitions of its keys', async t => {
  const warningOf = watchWarnings(t)
  const cases = [
    [{}, /^$/],
    [{ 'ringmq.dedup': 'off' }, /^$/],
    [{ 'ringmq.dedup': 'id' }, /misses the duplicates/],
    [{ 'ringmq.dedup': 'content' }, /misses the duplicates/],
    [{ 'cleanup.policy': 'compact' }, /keeps their old values/]
  ] as const
  for (const [index, [config, warning]] of cases.entries()) {
    await admin.createTopic({ name: `grown-${index}`, partitions: 1, config })
    t.match(await warningOf(() => admin.addPartitions(`grown-${index}`, 2)), warning)
  }
})

t.test('a message without delay keeps its place in a transaction', async t => {
  const topic = 'atomic'
  await admin.createTopic({ name: topic, partitions: 1, config: { 'ringmq.delay': 'true' } })
  await producer.send({ topic, value: 'expired', delay: '1h', idempotencyKey: 'expiry' })
  await producer.transaction(async tx => {
    tx.send({ topic, value: 'paid', delay: 0, headers: { 'ringmq-delay-cancel': 'expiry' } })
    await tx.send({ topic, value: 'shipped' })
  })
  await broker.clock.advance('2h')
  t.same(await valuesIn(topic), ['paid', 'shipped'])
})

t.test('a send does not wait for the open transaction that holds up its message', async t => {
  const topic = 'held-up'
  await admin.createTopic({ name: topic, partitions: 1, config: { 'ringmq.delay': 'true' } })
  await producer.transaction(async tx => {
    await tx.send({ topic, value: 'first', delay: '1h', headers: { 'ringmq-delay-id': 'draft' } })
    await producer.send({ topic, value: 'second', delay: 0, idempotencyKey: 'draft', replace: true })
  })
  await broker.clock.advance('2h')
  t.same(await valuesIn(topic), ['second'])
})
