import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { apiOf } from '../../console/api/kit.ts'
import { connect } from '../consumer-kit.ts'

const broker = await openBroker(t, { httpConsole: 'on' })
const client = connect(t, broker)
const [admin, producer] = [client.admin(), client.producer()]
const refusal = (message: RegExp) => ({ code: 'POLICY_VIOLATION', canRetry: false, message })

t.test('a compacted or deduplicating topic grows only while it is empty, or by force', async t => {
  const configs = { compacted: { 'cleanup.policy': 'compact' }, deduplication: { 'ringmq.dedup': 'id' } }
  for (const [topic, config] of Object.entries(configs)) {
    await admin.createTopic({ name: topic, config })
    await admin.addPartitions(topic, 2)
    await producer.send({ topic, key: 'anna', value: 'paid' })
    await admin.resetOffsets(topic, { topic, to: 'latest' })
    await t.rejects(admin.addPartitions(topic, 3), refusal(new RegExp(`(is|its) ${topic}.*force`)))
    await t.rejects(admin.addPartitions(topic, 2), { code: 'INVALID_PARTITIONS' })
    await admin.addPartitions(topic, 3, { force: true })
  }
})

t.test('a topic grows once all its groups have read the messages with keys', async t => {
  const topic = 'orders'
  await producer.send({ topic, value: 'without a key' })
  await admin.addPartitions(topic, 2)
  await producer.send({ topic, key: 'anna', value: 'placed' })
  await t.rejects(admin.addPartitions(topic, 3), refusal(/no group has read/))
  await admin.resetOffsets('quick', { topic, to: 'latest' })
  for (const [group, share] of [['slow', false], ['sharing', true]] as const) {
    await admin.resetOffsets(group, { topic, to: 'earliest', share })
    await t.rejects(admin.addPartitions(topic, 3), refusal(new RegExp(`group ${group} has unread`)))
    await admin.resetOffsets(group, { topic, to: 'latest' })
  }
  await t.resolves(admin.addPartitions(topic, 3))
})

t.test('ordered messages need not be read first', async t => {
  await client.orderedProducer().send({ topic: 'events', messageGroup: 'order-1', value: 'placed' })
  await t.resolves(admin.addPartitions('events', 2))
})

t.test('the command and the route refuse too, unless they are forced', async t => {
  await producer.send({ topic: 'keyed', key: 'anna', value: 'placed' })
  const command = ['topic', 'add-partitions', 'keyed', '--partitions', '2', '--broker', broker.address]
  t.match(await runHere(t, command), { code: 7, stderr: /no group has read.*--force/ })
  t.match(await runHere(t, [...command, '--force']), { code: 0, stderr: /^$/ })
  const api = apiOf(broker.address)
  t.match((await api('POST /topics/keyed/partitions', { total: 3 })).json, { code: 'POLICY_VIOLATION' })
  t.equal((await api('POST /topics/keyed/partitions', { total: 3, force: true })).status, 204)
})
