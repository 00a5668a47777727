/** Names reach their waiting messages after a topic has got more partitions. */
import t from 'tap'
import { keyPartitionsSetting } from '../../../src/protocol/domain/key-partitions.ts'
import { type OutgoingMessage, RingMQ } from '../../../src/index.ts'
import { Brokers } from '../../support/brokers.ts'
import { openBroker } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import kafkajs from '../../support/kafkajs.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { connect, numbers } from '../consumer-kit.ts'
import { resetWarnings } from '../../support/warnings.ts'

resetWarnings(t)
const broker = await openBroker(t, { threads: 1 })
const admin = connect(t, broker).admin()
const keys = numbers(20)

const sendEach = (client: RingMQ, topic: string, fields: (key: string) => Partial<OutgoingMessage>) =>
  Promise.all(keys.map(key => client.producer().send({ topic, value: 'old', delay: '1h', ...fields(key) })))
const queryEach = (client: RingMQ, topic: string) =>
  Promise.all(keys.map(delayName => client.delayedProducer().queryNamed({ topic, delayName })))
const pendingIn = async (client: RingMQ, topic: string) => (await client.delayedProducer().stats({ topic })).pending
const pinOf = async (topic: string, by = admin) => (await by.getTopicInfo(topic)).config[keyPartitionsSetting]

t.test('duplicates, replace, release and cancel find their messages, whoever adds partitions', async t => {
  const topic = 'orders'
  await admin.createTopic({ name: topic, partitions: 2 })
  await sendEach(connect(t, broker), topic, delayName => ({ delayName }))

  const kafka = new kafkajs.Kafka({ brokers: [broker.address], logLevel: kafkajs.logLevel.NOTHING }).admin()
  await kafka.createPartitions({ topicPartitions: [{ topic, count: 3 }], validateOnly: true })
  t.equal(await pinOf(topic), undefined)
  await kafka.createPartitions({ topicPartitions: [{ topic, count: 3 }] })
  const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: topic, configEntries: [] }]
  await kafka.alterConfigs({ resources, validateOnly: false })
  await kafka.disconnect()
  const warning = /partitions=2 .* ignore this setting.* ringmq topic alter orders --set ringmq.delay.key.partitions=$/m
  const warnings = t.capture(process, 'emitWarning')
  await admin.addPartitions(topic, 4, { force: true })
  t.match(warnings(), [{ args: [warning, 'RingMQWarning'] }], 'the pin stays after AlterConfigs and further growth')
  t.match(
    await runHere(t, ['topic', 'add-partitions', '--force', topic, '--partitions', '5', '--broker', broker.address]),
    {
      stderr: warning
    }
  )

  const client = connect(t, broker)
  for (const partitioner of ['key', 'round-robin', 'random', () => 4] as const) {
    const sends = keys.map(delayName =>
      client.producer({ partitioner }).send({ topic, value: '', delay: 0, delayName }).catch(({ code }) => code)
    )
    t.strictSame(await Promise.all(sends), keys.map(() => 'DUPLICATE_RESOURCE'))
  }
  await sendEach(client, topic, delayName => ({ delayName, replace: true, hold: '1h' }))
  t.match(await queryEach(client, topic), keys.map(() => ({ state: 'held' })))
  t.equal(await pendingIn(client, topic), keys.length)
  await sendEach(client, topic, release => ({ release, delay: 0 }))
  await until(async () => (await queryEach(client, topic)).every(({ state }) => state === 'waiting'))
  await sendEach(client, topic, cancel => ({ cancel, delay: 0 }))
  await until(async () => await pendingIn(client, topic) === 0)
  const spread = async (fields: Parameters<typeof sendEach>[2]) =>
    (await sendEach(client, topic, fields)).some(({ partition }) => partition >= 2)
  t.ok(await spread(key => ({ key })), 'ordinary keys use the new partitions')
  await runHere(t, ['topic', 'alter', topic, '--set', `${keyPartitionsSetting}=`, '--broker', broker.address])
  t.ok(await spread(delayName => ({ delayName })), 'a running producer follows the removal of the pin')
})

t.test('without waiting keys nothing is pinned, and clients with the old metadata follow in order', async t => {
  const topic = 'quiet'
  await admin.createTopic({ name: topic, partitions: 2, config: { 'max.message.bytes': '2000' } })
  const [sender, asker] = [connect(t, broker), connect(t, broker)]
  await sendEach(sender, topic, key => ({ key }))
  await asker.delayedProducer().setSchedule('name', { topic, value: '' }, { every: '300d' })
  await queryEach(asker, topic)
  await admin.addPartitions(topic, 5, { force: true })
  t.equal(await pinOf(topic), undefined)
  const [sends, value] = [[sendEach(sender, topic, () => ({ partition: 1 }))], Buffer.alloc(2)]
  for (const revision of numbers(30, 10)) {
    value.write(revision)
    sends.push(
      sendEach(sender, topic, delayName => ({ delayName, replace: true, value, headers: { revision } }))
    )
    value.fill(0)
    await new Promise(resolve => setImmediate(resolve))
  }
  const [unkeyed, ...revisions] = await Promise.all(sends)
  t.ok(unkeyed!.every(({ partition }) => partition === 1))
  const offsets = keys.map((_, i) => revisions.map(sent => Number(sent[i]!.id!.split('-')[2])))
  t.strictSame(offsets, offsets.map(ofKey => ofKey.toSorted((a, b) => a - b)))
  t.strictSame(
    (await queryEach(asker, topic)).map(({ value, headers }) => `${value} ${headers?.revision}`),
    keys.map(() => '39 39')
  )
  t.equal(await pendingIn(asker, topic), 3 * keys.length)
})

t.test('a cancel by name also finds the messages of a client that ignores the pin', async t => {
  const [topic, client] = ['mixed', connect(t, broker)]
  await admin.createTopic({ name: topic, partitions: 4, config: { [keyPartitionsSetting]: '2' } })
  await sendEach(client, topic, key => ({ key, headers: { 'ringmq-delay-id': key } }))
  await Promise.all(keys.map(delayName => client.delayedProducer().cancelNamed({ topic, delayName })))
  t.equal(await pendingIn(client, topic), 0)
})

t.test('a waiting cancel, and a key in an open transaction, pin too', async t => {
  t.capture(process, 'emitWarning')
  const producer = connect(t, broker).producer()
  for (const name of ['cancel', 'open']) {
    await admin.createTopic({ name, partitions: 1, config: { 'ringmq.delay': 'true' } })
  }
  await producer.send({ topic: 'cancel', value: '', delay: '1h', cancel: 'later' })
  await producer.transaction(async tx => {
    await tx.send({ topic: 'open', value: '', delay: '1h', headers: { 'ringmq-delay-id': 'id' } })
    for (const name of ['cancel', 'open']) await admin.addPartitions(name, 2, { force: true })
  })
  t.strictSame([await pinOf('cancel'), await pinOf('open')], ['1', '1'])
})

t.test('a producer needs no right to read the setting', async t => {
  const folder = await securityFolder(t)
  const { address: brokers } = await openSecuredBroker(t, folder, { threads: 1 })
  const [topic, password] = ['orders', 'a long enough password']
  await using owner = new RingMQ({ brokers, ...folder.login() })
  await owner.admin().createTopic({ name: topic, partitions: 4, config: { [keyPartitionsSetting]: '1' } })
  await owner.admin().setUser('shop', { password })
  await owner.admin().createAcls([{
    principal: 'User:shop',
    operation: 'Write',
    resourceType: 'Topic',
    resourceName: topic
  }])
  await using shop = new RingMQ({ brokers, ...folder.login('shop', password) })
  t.match(await sendEach(shop, topic, delayName => ({ delayName })), keys.map(() => ({ partition: 0 })))
})

t.test('leaders on other brokers are asked, and one that is down may have keys', { timeout: 120_000 }, async t => {
  t.capture(process, 'emitWarning')
  const brokers = await Brokers.three(t, { runsHere: true })
  const client = connect(t, brokers.running.get(0)!)
  const admin = client.admin()
  const grow = async (topic: string): Promise<string | undefined> => {
    await admin.addPartitions(topic, 4, { force: true })
    await until(async () => (await admin.listTopics()).find(({ name }) => name === topic)!.partitions === 4)
    return await pinOf(topic, admin)
  }
  for (const partition of [0, 1, 2, undefined]) {
    const topic = `in-${partition}`
    await admin.createTopic({ name: topic, partitions: 3, replicas: 1 })
    await client.producer().send({
      topic,
      partition,
      value: '',
      delay: '1h',
      headers: partition === undefined ? {} : { 'ringmq-delay-id': 'id' }
    })
    t.equal(await grow(topic), partition === undefined ? undefined : '3')
  }
  await admin.createTopic({ name: 'down', partitions: 3, replicas: 1 })
  await brokers.stop(2)
  const { stderr } = await runHere(t, [
    'topic',
    'add-partitions',
    '--force',
    'down',
    '--partitions',
    '4',
    '--broker',
    brokers.running.get(0)!.address,
    '--timeout',
    '1m'
  ])
  t.match(stderr, 'ringmq.delay.key.partitions=3')
})
