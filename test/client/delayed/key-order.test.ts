/** A key keeps its partition and its order beside delays and conditions. */
import t from 'tap'
import { RingMQ, startBroker } from '../../../src/index.ts'
import { until } from '../../support/until.ts'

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

t.test('the key chooses the partition, whatever names a delayed message has', async t => {
  await admin.createTopic({ name: 'orders', partitions: 6 })
  for (const key of 'abcdef') {
    const order = { topic: 'orders', key, value: '' }
    const { partition } = await producer.send(order)
    for (const option of ['delayName', 'cancel', 'release']) {
      t.hasStrict(await producer.send({ ...order, delay: '1h', [option]: `${option} ${key}` }), { partition })
    }
  }
})

t.test('the key chooses the partition of a new schedule, and an existing one stays where it is', async t => {
  const [topic, delayed] = ['scheduled', client.delayedProducer()]
  await admin.createTopic({ name: topic, partitions: 6 })
  const set = async (name: string, fields: object) =>
    (await delayed.setSchedule(name, { topic, value: '', ...fields }, { every: '300d' })).partition
  const { partition } = await producer.send({ topic, key: 'b', value: '' })
  t.not(partition, 0)
  t.strictSame([await set('new', { key: 'b' }), await set('new', {})], [partition, partition])
  t.strictSame([await set('old', { key: 'b', partition: 0 }), await set('old', { key: 'b' })], [0, 0])
  t.equal((await delayed.listSchedules({ topic })).length, 2)
})

t.test('a delayed cancel or release reaches its target under another key, and reports no miss', async t => {
  const [topic, delay] = ['chains', '1h'] as const
  await admin.createTopic({ name: topic, partitions: 6 })
  const { id } = await producer.send({ topic, key: 'a', value: '', delay, hold: delay, delayName: 'tip' })
  for (const [option, state] of [['release', 'waiting'], ['cancel', 'cancelled']] as const) {
    t.notOk('matched' in await producer.send({ topic, key: 'b', value: '', delay: 0, [option]: 'tip' }))
    await until(async () => (await client.delayedProducer().query(id!)).state === state)
  }
  const message = { topic, key: 'a', value: '', delay }
  const sent = await producer.sendBatch([{ ...message, cancel: 'tip' }, message])
  const [first, second] = sent.map(({ id }) => Number(id!.split('-')[2]))
  t.ok(first! < second!, 'the search does not reorder sends')
})

t.test('a message without delay keeps its place in a transaction', async t => {
  const topic = 'atomic'
  await admin.createTopic({ name: topic, partitions: 1, config: { 'ringmq.delay': 'true' } })
  await producer.send({ topic, value: 'expired', delay: '1h', delayName: 'expiry' })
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
    await producer.send({ topic, value: 'second', delay: 0, delayName: 'draft', replace: true })
  })
  await broker.clock.advance('2h')
  t.same(await valuesIn(topic), ['second'])
})
