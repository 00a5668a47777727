/** The codec of a topic: what the broker stores of what a producer sends, and what new topics begin with. */
import { Consumer, MessagesStreamModes, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'
import t from 'tap'
import { brokerConfig } from '../../src/config/config.ts'
import { seededRandom } from '../../src/base/prng.ts'
import { batchCompressor, compressionDefaults } from '../../src/broker/reactor/topic-compression.ts'
import { describeConfigs } from '../../src/protocol/apis/describe-configs.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import {
  BatchFault,
  baseSequenceOf,
  batchHeaderBytes,
  codecOf,
  producerIdOf,
  recordCountOf,
  validateBatch
} from '../../src/protocol/record/record-batch.ts'
import { Codec, decompress } from '../../src/protocol/record/compression.ts'
import { buildBatch, readRecords } from '../../src/protocol/record/records.ts'
import { costlyBatches } from '../trials/security/large-requests/batches.ts'
import { openBroker, openClient } from './kit.ts'
import type { RawClient } from '../support/raw-client.ts'
import { append, batchOf, createTopic, fetchFrom, partitionsOf } from './requests.ts'

const values = Array.from({ length: 50 }, (_, i) => `message ${i} ${'of many alike '.repeat(5)}`)
const textOf = (batch: Uint8Array): string[] =>
  [...readRecords(decompress(codecOf(batch, 0), batch.subarray(batchHeaderBytes), 1 << 20), recordCountOf(batch, 0))]
    .map(({ value }) => Buffer.from(value!).toString())

t.test('a batch is compressed and is otherwise the same', async t => {
  const compress = batchCompressor(1000, () => 0)
  const batch = batchOf(values, { producerId: 7, producerEpoch: 1, baseSequence: 3 })
  for (const [type, codec] of Object.entries(Codec)) {
    if (codec === Codec.none) continue
    const stored = compress(batch, type)
    t.ok(stored.length < batch.length / 2, type)
    t.equal(validateBatch(stored, 0, stored.length), BatchFault.none)
    t.equal(codecOf(stored, 0), codec)
    t.same([producerIdOf(stored, 0), baseSequenceOf(stored, 0)], [producerIdOf(batch, 0), baseSequenceOf(batch, 0)])
    t.same(textOf(stored), values)
    t.same(textOf(compress(stored, 'gzip')), values, `from ${type} to another`)
  }
})

t.test('what gains nothing, or is no sound batch, stays as it came', async t => {
  const compress = batchCompressor(1000, () => 0)
  const rng = seededRandom(1)
  const random = buildBatch({ records: [{ value: Uint8Array.from({ length: 2000 }, () => rng.next() * 256) }] })
  const small = batchOf(['a'.repeat(500)])
  const damaged = Uint8Array.from(batchOf(values))
  damaged[100]! ^= 1
  for (const batch of [random, small, damaged, new Uint8Array(2000), new Uint8Array(0)]) {
    t.equal(compress(batch, 'zstd'), batch)
  }
  t.not(batchCompressor(0, () => 0)(small, 'zstd'), small, 'the threshold decides')
})

t.test('a thread compresses so much in a turn, and goes on in the next one', async t => {
  let turn = 1
  const compress = batchCompressor(0, () => turn)
  const batch = batchOf(['x'.repeat(900_000)])
  const isCompressed = (): boolean => compress(batch, 'snappy') !== batch
  t.strictSame([isCompressed(), isCompressed(), isCompressed()], [true, true, false])
  turn++
  t.ok(isCompressed())
})

t.test('a small batch of very many blocks uses up the turn', async t => {
  const compress = batchCompressor(0, () => 1)
  const next = batchOf(values)
  compress(costlyBatches['empty snappy blocks']!(), 'gzip')
  t.equal(compress(next, 'gzip'), next)
})

t.test("new topics of clients begin with the broker's codec", async t => {
  t.same(compressionDefaults(brokerConfig()), {})
  t.same(compressionDefaults(brokerConfig({ compressionEnabled: true, compressionType: 'zlib' })), {
    'compression.type': 'gzip'
  })
  const client = await openClient(
    t,
    await openBroker(t, { compressionEnabled: true, compressionType: 'zstd', compressionThresholdBytes: 1000 })
  )
  const codecs = async (topic: string): Promise<number[]> => {
    await append(client, topic, 0, batchOf(values))
    await append(client, topic, 0, batchOf(['small']))
    const first = partitionsOf(await fetchFrom(client, [{ topic }])).get(`${topic}/0`)!.records!
    const second = partitionsOf(await fetchFrom(client, [{ topic, offset: values.length }])).get(`${topic}/0`)!.records!
    return [codecOf(first, 0), codecOf(second, 0)]
  }
  await createTopic(client, 'usual')
  t.equal(await typeOf(client, 'usual'), 'zstd')
  t.same(await codecs('usual'), [Codec.zstd, Codec.none])
  await createTopic(client, 'chosen', 1, { 'compression.type': 'producer' })
  t.same(await codecs('chosen'), [Codec.none, Codec.none])
  await client.call(metadata, 12, { topics: [{ name: 'found' }], allowAutoTopicCreation: true })
  t.equal(await typeOf(client, 'found'), 'zstd', 'also one that is made when somebody asks for it')
})

t.test('other clients write and read such topics', async t => {
  const broker = await openBroker(t)
  const admin = await openClient(t, broker)
  const options = { clientId: 'other', bootstrapBrokers: [broker.address] }
  const producer = new Producer({ ...options, idempotent: true, serializers: stringSerializers })
  const consumer = new Consumer({ ...options, groupId: 'g', deserializers: stringDeserializers })
  t.teardown(async () => await Promise.all([producer.close(), consumer.close(true)]))
  for (const type of ['gzip', 'snappy', 'lz4', 'zstd']) {
    await createTopic(admin, type, 1, { 'compression.type': type })
    for (let i = 0; i < 2; i++) await producer.send({ messages: values.map(value => ({ topic: type, value })) })
    const { records } = partitionsOf(await fetchFrom(admin, [{ topic: type }])).get(`${type}/0`)!
    t.equal(codecOf(records!, 0), Codec[type as keyof typeof Codec])
    const stream = await consumer.consume({ topics: [type], mode: MessagesStreamModes.EARLIEST })
    const read: string[] = []
    for await (const { value } of stream) if (read.push(value) === 2 * values.length) break
    t.strictSame(read, [...values, ...values])
  }
})

async function typeOf (client: RawClient, topic: string): Promise<string | null> {
  const { results } = await client.call(describeConfigs, 4, {
    resources: [{ resourceType: 2, resourceName: topic, configurationKeys: ['compression.type'] }]
  })
  return results[0]!.configs[0]!.value
}
