/** Delay headers act in every topic, and never in a copy of a message that was stored with them. */
import t from 'tap'
import { partitionConfig } from '../../src/actors/partition/partition-config.ts'
import { withLevel } from '../../src/config/delay-default.ts'
import { RingMQ } from '../../src/index.ts'
import { describeConfigs } from '../../src/protocol/apis/describe-configs.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { newLevel } from '../../src/protocol/domain/versions.ts'
import { Codec, compress } from '../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch } from '../../src/protocol/record/records.ts'
import { brokerConfig } from '../../src/config/config.ts'
import { openBroker, openClient } from './kit.ts'
import { append, createTopic } from './requests.ts'

const broker = await openBroker(t, { clock: 'manual' })
const raw = await openClient(t, broker)
const client = new RingMQ({ brokers: broker.address })
t.teardown(async () => await client.close())

const read = async (topic: string) => await Array.fromAsync(client.reader({ topic, until: 'end' }))
const values = async (topic: string) => (await read(topic)).map(({ value }) => String(value))

/** Sends 20 ordinary messages, and then one with the header. */
async function send (topic: string, header: string, codec: Codec = Codec.none): Promise<number> {
  const last = { key: 'k', value: 'last', headers: [{ key: header, value: '60000' }] }
  const records = [...Array.from({ length: 20 }, () => ({ key: 'k', value: 'now' })), last]
  const batch = frameBatch(
    { records, attributes: codec, timestamp: Date.now() },
    compress(codec, encodeRecords(records))
  )
  return (await append(raw, topic, 0, batch)).errorCode
}

t.test('a header acts in a default topic, in every batch of every codec', async t => {
  await createTopic(raw, 'plain')
  const codecs = [...Object.values(Codec), ...Object.values(Codec)]
  for (const codec of codecs) await send('plain', 'ringmq-delay-ms', codec)
  const arrived = async () => (await values('plain')).filter(value => value === 'last').length
  t.equal(await arrived(), 0)
  await broker.clock.advance('1m')
  t.equal(await arrived(), codecs.length)
})

t.test('a misspelt header refuses its batch', async t => {
  await createTopic(raw, 'strict')
  for (const name of ['Ringmq-Delay-Ms', 'ringmq_delay_ms', 'ringmq.deliver.at', 'ringmq-delay']) {
    t.equal(await send('strict', name), ErrorCode.INVALID_RECORD, name)
  }
  t.same(await values('strict'), [])
})

t.test('a compacted topic refuses only the batches with a header', async t => {
  await createTopic(raw, 'table', 1, { 'cleanup.policy': 'compact' })
  for (const codec of [Codec.none, Codec.lz4]) {
    t.equal(await send('table', 'ringmq-delay-ms', codec), ErrorCode.POLICY_VIOLATION)
    t.equal(await send('table', 'ringmq-id', codec), ErrorCode.NONE)
  }
})

t.test('with ringmq.delay=false a header is stored, and does not act when its message is sent on', async t => {
  await createTopic(raw, 'mirror', 1, { 'ringmq.delay': 'false' })
  for (const name of ['ringmq-delay-ms', 'Ringmq-Delay-Ms', 'ringmq-delay-cancel']) await send('mirror', name)
  const stored = (await read('mirror')).filter(({ headers }) => Object.keys(headers).length === 1)
  for (const message of stored) {
    await client.producer().send({ ...message, topic: 'copies' })
    await client.producer().send({ topic: 'copies', value: 'parts', headers: { ...message.headers } })
  }
  t.same(await values('copies'), ['last', 'parts', 'last', 'parts', 'last', 'parts'])
  await client.producer().send({ ...stored[0]!, topic: 'copies', headers: { 'ringmq-delay-ms': Buffer.from('1000') } })
  t.match(await client.delayedProducer().stats({ topic: 'copies' }), { pending: 1 }, 'a header of the program acts')
})

t.test('the default is described as it applies, so that 0.7.0 still recognises dead letters', async t => {
  await createTopic(raw, 'plain.g.dead', 1, { 'ringmq.retry.of': 'plain/g' })
  const resources = ['plain', 'table', 'plain.g.dead']
    .map(resourceName => ({ resourceType: 2, resourceName, configurationKeys: ['ringmq.delay'] }))
  const { results } = await raw.call(describeConfigs, 4, { resources })
  t.same(results.map(({ configs }) => configs[0]!.value), ['true', 'false', 'false'])
})

t.test('the default waits until every broker follows it', async t => {
  const acts = (level: number) => partitionConfig(brokerConfig(), withLevel({}, level)).delaysByHeaders
  t.same([acts(newLevel - 1), acts(newLevel)], [false, true])
})
