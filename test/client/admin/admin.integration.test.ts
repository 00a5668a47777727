/** Tests the admin API for topics and groups against a running broker. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { freePort } from '../../support/ports.ts'

t.test('a topic from its creation to its end', async t => {
  const broker = await openBroker(t)
  await using client = new RingMQ({ brokers: broker.address })
  const admin = client.admin()
  t.same(await admin.listTopics(), [])
  await admin.createTopic({ name: 'orders', partitions: 2, replicas: 1, config: { 'retention.ms': '86400000' } })
  await admin.createTopic({ name: 'events' })
  t.same(await admin.listTopics(), [
    { name: 'events', partitions: 1, replicas: 1 },
    { name: 'orders', partitions: 2, replicas: 1 }
  ])
  await client.producer().sendBatch(['a', 'b', 'c'].map(value => ({ topic: 'orders', partition: 1, value })))
  t.match(await admin.getTopicInfo('orders'), {
    name: 'orders',
    id: /^[0-9a-f-]{36}$/,
    replicas: 1,
    partitions: [{ index: 0, start: 0, end: 0 }, { index: 1, start: 0, end: 3, leader: Number }],
    config: { 'retention.ms': '86400000' }
  })
  t.same(await admin.deleteRecords('orders', { 1: 2 }), { 1: 2 })
  await admin.addPartitions('orders', 3)
  await admin.alterTopic('orders', { 'retention.ms': null, 'max.message.bytes': '2000000' })
  const { partitions, config } = await admin.getTopicInfo('orders')
  t.match(partitions, [{}, { start: 2, end: 3 }, { start: 0, end: 0 }])
  t.same(config, { 'max.message.bytes': '2000000' })
  await admin.deleteTopic('orders')
  t.same(await admin.listTopics(), [{ name: 'events', partitions: 1, replicas: 1 }])
  await t.rejects(admin.getTopicInfo('orders'), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  await t.rejects(admin.createTopic({ name: 'events' }), { code: 'TOPIC_ALREADY_EXISTS' })
  await t.rejects(admin.addPartitions('events', 1), { code: 'INVALID_PARTITIONS' })
  await t.rejects(admin.alterTopic('events', { 'retention.ms': '-5' }), { code: 'INVALID_CONFIG' })
  for (const value of ['long', '6M', '30']) {
    await t.rejects(admin.alterTopic('events', { 'retention.ms': value }), { code: 'INVALID_ARGUMENT' })
  }
  // @ts-expect-error a misspelt option
  await t.rejects(admin.createTopic({ name: 'a', partition: 3 }), {
    code: 'INVALID_ARGUMENT',
    message: 'there is no option partition; did you mean partitions?'
  })
  await t.rejects(admin.createTopic({ name: 'a', partitions: 0 }), { code: 'INVALID_ARGUMENT', message: /partitions/ })
  await t.rejects(admin.deleteRecords('events', { 0: -1 }), { code: 'INVALID_ARGUMENT' })
  const absent = { code: 'UNKNOWN_TOPIC_OR_PARTITION', canRetry: false }
  await client.producer().send({ topic: 'events', value: 'kept' })
  await Promise.all([
    t.rejects(admin.deleteRecords('orders', { 0: 0 }), { ...absent, message: /there is no topic orders/ }),
    t.rejects(admin.deleteRecords('events', { 0: 1, 5: 0 }), { ...absent, message: /has no partition 5/ })
  ])
  t.match(await admin.getTopicInfo('events'), { partitions: [{ start: 0 }] }, 'the call has deleted nothing')
})

t.test('groups', async t => {
  const broker = await openBroker(t)
  await using client = new RingMQ({ brokers: broker.address })
  const admin = client.admin()
  await client.producer().send({ topic: 'orders', value: 'a' })
  const read = new AbortController()
  await client.consumer({ group: 'mails', topics: ['orders'] }).run(() => read.abort(), { signal: read.signal })
  t.match(await admin.listGroups(), [{ id: 'mails', state: 'Empty', memberCount: 0 }])
  t.match(await admin.getGroupInfo('mails'), {
    id: 'mails',
    members: [],
    offsets: [{ topic: 'orders', partition: 0, offset: 1 }]
  })
  await admin.deleteGroup('mails')
  t.equal(await admin.getGroupInfo('mails'), undefined)
  t.same(await admin.listGroups(), [])
})

t.test('calls wait for a broker', async t => {
  const port = await freePort()
  await using client = new RingMQ({ brokers: `127.0.0.1:${port}` })
  const topics = client.admin().listTopics()
  await openBroker(t, { port })
  t.same(await topics, [])
})
