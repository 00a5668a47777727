/** An embedded broker whose date a program moves, with kafkajs as its client. */
import t, { type Test } from 'tap'
import type { Admin, Kafka } from 'kafkajs'
import { type BrokerOptions, ConfigError, startBroker } from '../../src/index.ts'
import { quietKafka } from '../system/kafka-clients/checks.ts'
import { openBroker, temporaryFolder } from './kit.ts'

const day = 24 * 3_600_000

async function openKafka (t: Test, address: string): Promise<{ kafka: Kafka, admin: Admin }> {
  const kafka = quietKafka(address)
  const admin = kafka.admin()
  await admin.connect()
  t.teardown(async () => await admin.disconnect())
  return { kafka, admin }
}

async function startOf (admin: Admin, topic: string): Promise<string> {
  return (await admin.fetchTopicOffsets(topic))[0]!.low
}

t.test('messages are as old as the date says', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const { kafka, admin } = await openKafka(t, broker.address)
  await admin.createTopics({
    topics: [{ topic: 'week' }, { topic: 'month', configEntries: [{ name: 'retention.ms', value: String(30 * day) }] }]
  })
  const producer = kafka.producer()
  await producer.connect()
  const send = async (topic: string, value: string, timestamp?: number): Promise<void> => {
    await producer.send({
      topic,
      messages: [{ value, ...timestamp === undefined ? {} : { timestamp: String(timestamp) } }]
    })
  }
  for (const topic of ['week', 'month']) await send(topic, 'old')
  await broker.clock.advance('6d')
  t.equal(await startOf(admin, 'week'), '0', 'six days')
  await send('week', 'new', broker.clock.now)
  await broker.clock.advance(2 * day)
  t.equal(await startOf(admin, 'week'), '0', 'a segment is as old as its youngest message')
  await broker.clock.advance('6d')
  const start = Number(await startOf(admin, 'week'))
  t.ok(start >= 2, `two weeks: it starts at ${start}`)
  t.equal(await startOf(admin, 'month'), '0')
  await send('week', 'newest', broker.clock.now)
  await producer.disconnect()
  await broker.clock.advance(1)
  const consumer = kafka.consumer({ groupId: 'g' })
  await consumer.connect()
  await consumer.subscribe({ topic: 'week', fromBeginning: true })
  const value = await new Promise<string>((resolve, reject) => {
    consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) }).catch(reject)
  })
  await consumer.disconnect()
  t.equal(value, 'newest')
})

t.test('committed offsets expire by the date, and members stay', async t => {
  const broker = await openBroker(t, { clock: 'manual', offsetsRetentionMs: 7 * day })
  const { kafka, admin } = await openKafka(t, broker.address)
  await admin.createTopics({ topics: [{ topic: 'read' }] })
  await admin.setOffsets({ groupId: 'idle', topic: 'read', partitions: [{ partition: 0, offset: '0' }] })
  const consumer = kafka.consumer({ groupId: 'busy' })
  await consumer.connect()
  await consumer.subscribe({ topic: 'read' })
  const joined = new Promise<void>(resolve => {
    consumer.on('consumer.group_join', () => resolve())
  })
  await consumer.run({ eachMessage: async () => {} })
  await joined
  const groups = async (): Promise<string[]> => (await admin.listGroups()).groups.map(({ groupId }) => groupId).sort()
  await broker.clock.advance('6d')
  t.same(await groups(), ['busy', 'idle'])
  await broker.clock.advance('2d')
  t.same(await groups(), ['busy'])
  t.match(await admin.describeGroups(['busy']), { groups: [{ state: 'Stable', members: [{}] }] })
  await consumer.disconnect()
})

t.test('a monthly consumer keeps its offsets if their retention is longer', async t => {
  const broker = await openBroker(t, { clock: 'manual', offsetsRetentionMs: 60 * day })
  const { admin } = await openKafka(t, broker.address)
  const resources = [{ type: 4, name: '1', configNames: ['offsets.retention.minutes'] }]
  t.match(await admin.describeConfigs({ resources, includeSynonyms: false }), {
    resources: [{ configEntries: [{ configValue: /^86400$/ }] }]
  })
  await admin.createTopics({ topics: [{ topic: 'read' }] })
  await admin.setOffsets({ groupId: 'monthly', topic: 'read', partitions: [{ partition: 0, offset: '0' }] })
  await broker.clock.advance('59d')
  t.match(await admin.fetchOffsets({ groupId: 'monthly' }), [{ partitions: [{ offset: '0' }] }])
  await broker.clock.advance('2d')
  t.same((await admin.listGroups()).groups, [])
})

t.test('the date stands still, and goes only ahead', async t => {
  const before = Date.now()
  const { clock } = await openBroker(t, { clock: 'manual' })
  const start = clock.now
  t.ok(start >= before && start <= Date.now(), 'it begins with the real one')
  for (const [duration, ms] of [['40d', 40 * day], ['5s', 5000], [250, 250], [0, 0], ['1.5h', 5_400_000]] as const) {
    const from = clock.now
    await clock.advance(duration)
    t.equal(clock.now, from + ms)
  }
  const now = clock.now
  for (const duration of [-1, '-5s', 'soon', '', '5 years', NaN, Infinity, undefined, null, {}, 1e16]) {
    await t.rejects(clock.advance(duration as string), { message: /^cannot move the date by / }, String(duration))
  }
  t.equal(clock.now, now)
})

t.test('other brokers go by the clock of the system', async t => {
  const dataDir = await temporaryFolder(t)
  const rejected = async (options: object): Promise<string> => {
    const error = await startBroker({ port: 0, ...options } as BrokerOptions).then(() => undefined, error => error)
    t.ok(error instanceof ConfigError)
    return error.message
  }
  t.match(
    await rejected({ dataDir, clock: 'manual' }),
    /^clock: "manual" is not allowed; allowed: only with dataDir: "memory"/
  )
  t.match(await rejected({ dataDir: 'memory', clock: 'slow' }), /^clock: "slow" is not allowed; allowed: manual/)
  for (const options of [{}, { dataDir, threads: 1 }]) {
    const { clock } = await openBroker(t, options)
    const before = Date.now()
    t.ok(clock.now >= before && clock.now <= Date.now())
    await t.rejects(clock.advance('1d'), { message: /the broker uses the system clock; .*clock: 'manual'/ })
  }
})

t.test('a date that has fallen behind its clients rejects their messages only if the topic asks for it', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const { kafka, admin } = await openKafka(t, broker.address)
  const configEntries = [{ name: 'message.timestamp.after.max.ms', value: '1000' }]
  await admin.createTopics({ topics: [{ topic: 'plain' }, { topic: 'strict', configEntries }] })
  const producer = kafka.producer()
  await producer.connect()
  const messages = [{ value: 'x', timestamp: String(broker.clock.now + day) }]
  t.match(await producer.send({ topic: 'plain', messages }), [{ baseOffset: '0' }])
  await t.rejects(producer.send({ topic: 'strict', messages }), { message: /timestamp/ })
  await producer.disconnect()
})
