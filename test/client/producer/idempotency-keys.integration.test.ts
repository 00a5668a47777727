/** An idempotency key prevents a duplicate, or its send is refused. */
import t from 'tap'
import { type OutgoingMessage, RingMQ } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { apiOf } from '../../console/api/kit.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'

const broker = await openBroker(t, { threads: 1, httpConsole: 'on' })
const client = new RingMQ({ brokers: broker.address })
t.teardown(() => client.close())
const [admin, producer] = [client.admin(), client.producer()]

async function create (name: string, dedup: string): Promise<string> {
  await admin.createTopic({ name, partitions: 1, config: { 'ringmq.dedup': dedup } })
  return name
}
const read = (topic: string) => Array.fromAsync(client.reader({ topic, until: 'end' }))
const valuesIn = async (topic: string): Promise<string[]> => (await read(topic)).map(({ value }) => String(value))
const payment = (topic: string) => ({ topic, value: 'paid', idempotencyKey: 'payment-17' })
const lacksSetting = { code: 'INVALID_CONFIG', message: /--set ringmq.dedup=id/ }

t.test('a topic without deduplication refuses the key, until it has the setting', async t => {
  const topic = await create('plain', 'off')
  await t.rejects(producer.send(payment(topic)), lacksSetting)
  await t.rejects(producer.sendBatch([{ topic, value: 'other' }, payment(topic)]), lacksSetting)
  const command = ['produce', topic, 'paid', '--idempotency-key', 'a', '--broker', broker.address]
  t.match(await runHere(t, command), { code: 7, stderr: lacksSetting.message })
  t.equal((await apiOf(broker.address)(`POST /topics/${topic}/messages?idempotencyKey=a`, 'paid')).status, 400)
  await producer.send({ topic, value: 'copied', headers: { 'ringmq-id': 'a' } })
  await admin.alterTopic(topic, { 'ringmq.dedup': 'id' })
  await until(() => producer.send(payment(topic)).then(() => true, () => false))
  t.strictSame(await valuesIn(topic), ['copied', 'paid'])
})

t.test('a refused send creates no topic', async t => {
  await t.rejects(producer.send(payment('missing')), lacksSetting)
  t.notOk((await admin.listTopics()).some(({ name }) => name === 'missing'))
})

t.test('a user who may only write to the topic is refused too', async t => {
  const folder = await securityFolder(t)
  const { address } = await openSecuredBroker(t, folder, { threads: 1 })
  await using root = new RingMQ({ brokers: address, ...folder.login() })
  await root.admin().createTopic({ name: 'plain' })
  await root.admin().setUser('shop', { password: 'a long password' })
  await root.admin().createAcls([{
    principal: 'User:shop',
    operation: 'Write',
    resourceType: 'Topic',
    resourceName: 'plain'
  }])
  await using shop = new RingMQ({ brokers: address, ...folder.login('shop', 'a long password') })
  await t.rejects(shop.producer().send(payment('plain')), lacksSetting)
})

t.test('the key is refused in the calls for which a topic drops no duplicates', async t => {
  const topic = await create('unique', 'id')
  const named = { ...payment(topic), delay: '1h', delayName: 'a' } as const
  const calls: Array<() => Promise<unknown>> = [
    () => producer.send({ ...payment(topic), delay: 0 }),
    () => producer.send({ ...payment(topic), headers: { 'ringmq-delay-ms': '0' } }),
    () => producer.send({ ...payment(topic), timestamp: new Date('2020-01-01') }),
    () => producer.transaction(tx => tx.send(payment(topic))),
    () => producer.transaction(tx => tx.send(named)),
    () => client.delayedProducer().send(named)
  ]
  for (const call of calls) await t.rejects(call(), { message: /ringmq\.dedup/ }, String(call))
  await t.rejects(client.producer({ partitioner: 'random' }).send(payment(topic)), { message: /^partitioner: / })
  const command = ['produce', topic, 'paid', '--idempotency-key', 'a', '--delay', '1h', '--broker', broker.address]
  t.match(await runHere(t, command), { code: 2, stderr: /--delay-name/ })
  t.strictSame(await valuesIn(topic), [])
})

t.test('the key also acts beside a message with a delay header', async t => {
  const topic = await create('mixed', 'id')
  const delayed = { topic, value: 'reminder', headers: { 'ringmq-delay-ms': '3600000' } }
  await producer.sendBatch([payment(topic), delayed, payment(topic)])
  await producer.send(payment(topic))
  t.strictSame(await valuesIn(topic), ['paid'])
})

t.test('a consumed message can get a key although it was stored with a delay header', async t => {
  await admin.createTopic({ name: 'mirror', config: { 'ringmq.delay': 'false' } })
  await producer.send({ topic: 'mirror', value: 'old', headers: { 'ringmq-delay-ms': '3600000' } })
  const copy = { ...(await read('mirror'))[0]!, topic: await create('copies', 'id'), idempotencyKey: 'a' }
  await producer.sendBatch([copy, copy])
  t.strictSame(await valuesIn('copies'), ['old'])
})

t.test('a consumed message keeps its id only if it is sent on unchanged', async t => {
  const [source, topic] = [await create('orders', 'id'), await create('lines', 'id')]
  await producer.send(payment(source))
  const consumed = { ...(await read(source))[0]!, topic }
  const changes: Array<Partial<OutgoingMessage>> = [
    {},
    {},
    { value: 'paid' },
    { value: 'a' },
    { value: 'b' },
    { key: 'ben' }
  ]
  for (const change of changes) await producer.send({ ...consumed, ...change })
  await producer.send({ topic, value: 'c', headers: { ...consumed.headers } })
  const texts = { 'ringmq-id': String(consumed.headers['ringmq-id']) }
  for (const value of ['paid', 'd']) await producer.send({ ...consumed, value, headers: texts })
  t.strictSame(await valuesIn(topic), ['paid', 'a', 'b', 'paid', 'c', 'd'])
})

t.test('copies of a consumed message that differ only in a header are all stored, but a repeat is not', async t => {
  const [source, topic] = [await create('events', 'id'), await create('notices', 'id')]
  await producer.send(payment(source))
  const consumed = (await read(source))[0]!
  for (const channel of ['mail', 'mail', 'sms']) {
    await producer.send({ ...consumed, topic, headers: { ...consumed.headers, channel } })
  }
  t.strictSame((await read(topic)).map(({ headers }) => String(headers['channel'])), ['mail', 'sms'])
})

t.test('an id outranks the content', async t => {
  const topic = await create('equal', 'content')
  const sends = [['paid', 'a'], ['paid', 'b'], ['again', 'a'], ['no id'], ['no id']] as const
  for (const [value, idempotencyKey] of sends) await producer.send({ topic, key: 'anna', value, idempotencyKey })
  t.strictSame(await valuesIn(topic), ['paid', 'paid', 'no id'])
})
