/** What MirrorMaker's defaults would lose, and what the guide says that even its example leaves behind. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import type { RingMQ } from '../../../src/client/index.ts'
import type { Rig } from './rig.ts'
import { follow } from './traffic.ts'

export const kafkaDefaults = ['log.retention.hours=2160', 'log.retention.bytes=9000000000']

const dayMs = 86_400_000
const timestamp = Date.now() - 30 * dayMs
const topic = 'users.replica'
const group = 'connect-archive'
/** The first is larger than a producer's default limit, and the second fits its topic only when compressed. */
const values = [randomBytes(1_000_000).toString('hex'), 'x'.repeat(6_000_000)]

export async function fillHistory (kafka: RingMQ): Promise<void> {
  const admin = kafka.admin()
  await admin.createTopic({ name: '__debezium-heartbeat.db' })
  // The SDK refuses a setting that another one turns off, so each is set while it can act.
  const compaction = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.0001' }
  await admin.createTopic({ name: topic, config: { 'max.message.bytes': '5000000', ...compaction } })
  await admin.alterTopic(topic, { 'cleanup.policy': null })
  const producer = kafka.producer({ compression: 'gzip' })
  for (const value of values) await producer.send({ topic, value, timestamp })
  await admin.resetOffsets(group, { topic, to: 'latest' })
  await admin.alterTopic(topic, { 'message.timestamp.before.max.ms': '1d' })
  await admin.alterTopic(topic, {
    'min.insync.replicas': '2',
    'message.timestamp.type': 'LogAppendTime',
    preallocate: 'true'
  })
}

export async function hasHistory (rig: Rig, kafka: RingMQ): Promise<void> {
  const admin = rig.client.admin()
  const times = new Map<number, number>()
  follow(rig, rig.client, topic, ({ value, timestamp }) => times.set(values.indexOf(value!), timestamp))
  await rig.eventually(() => assert.deepEqual([...times], [[0, timestamp], [1, timestamp]]))
  await rig.eventually(async () => assert.equal((await admin.getGroupInfo(group))?.offsets.length, 1))

  const { config } = await admin.getTopicInfo(topic)
  assert.partialDeepStrictEqual(config, {
    'retention.ms': String(90 * dayMs),
    'min.insync.replicas': '2',
    'min.cleanable.dirty.ratio': (await kafka.admin().getTopicInfo(topic)).config['min.cleanable.dirty.ratio']
  })
  assert.notEqual(config['retention.bytes'], '9000000000', 'other defaults from server.properties stay behind')
  assert.ok(!(await admin.listTopics()).some(({ name }) => name.includes('debezium')))
}
