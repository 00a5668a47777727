/** Topics with `ringmq.dedup` in a broker that runs, and clients that read on behind what was left out. */
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { startBroker } from '../../src/index.ts'
import { buildBatch, type RecordInput } from '../../src/protocol/record/records.ts'
import type { Sample } from '../system/kafka-clients/client.ts'
import { kafkaJs } from '../system/kafka-clients/kafkajs.ts'
import { platformatic } from '../system/kafka-clients/platformatic.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import { RawClient } from '../support/raw-client.ts'
import { append, createTopic, messagesOf, whenLed } from './requests.ts'

const byId = { 'ringmq.dedup': 'id' }
const withId = (id: string, more: Readonly<Record<string, string>> = {}): RecordInput => ({
  value: id,
  headers: Object.entries({ 'ringmq-id': id, ...more }).map(([key, value]) => ({ key, value }))
})
const sample = (id: string): Sample => ({ key: null, value: id, headers: [['ringmq-id', id]] })

for (const client of [kafkaJs, platformatic]) {
  for (const idempotent of [false, true]) {
    t.test(`${client.name} reads on behind messages that were left out${idempotent ? ', of an idempotent producer' : ''}`, async t => {
      const broker = await openBroker(t)
      const raw = await openClient(t, broker)
      await createTopic(raw, 'orders', 1, byId)
      const place = { broker: broker.address, topic: 'orders' }
      for (const ids of ['abc', 'abc', 'dab', 'bec', 'a', 'cab', 'fgh', 'abcdefgh']) {
        await client.produce(place, [...ids].map(sample), { idempotent })
      }
      await client.produce(place, [sample('a'), sample('i')], { codec: 'gzip', idempotent })
      t.same((await client.consume(place, 9)).map(({ value }) => value), [...'abcdefghi'])
      t.same((await messagesOf(raw, 'orders')).map(([, value]) => value), [...'abcdefghi'])
    })
  }
}

t.test('what was delayed is delivered, whether it is there already or not', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = await openClient(t, broker)
  await createTopic(client, 'orders', 1, { ...byId, 'ringmq.delay': 'true' })
  const timestamp = broker.clock.now
  const later = { 'ringmq-delay-ms': '1000' }
  for (const records of [
    [withId('a')],
    [withId('a', later)],
    [withId('a', later), withId('b')],
    [withId('a'), withId('b')]
  ]) {
    t.equal((await append(client, 'orders', 0, buildBatch({ records, timestamp }))).errorCode, 0)
  }
  t.same((await messagesOf(client, 'orders')).map(([, value]) => value), ['a', 'b'])
  await broker.clock.advance(1000)
  t.same((await messagesOf(client, 'orders')).map(([, value]) => value), ['a', 'b', 'a', 'a'])
  await append(client, 'orders', 0, buildBatch({ records: [withId('a')], timestamp }))
  t.equal((await messagesOf(client, 'orders')).length, 4, 'a delivered message is known, too')
  await broker.clock.advance(25 * 3_600_000)
  await append(client, 'orders', 0, buildBatch({ records: [withId('a')], timestamp }))
  t.equal((await messagesOf(client, 'orders')).length, 5, 'the time is over')
})

t.test('a restart remembers, other topics do not, and wrong settings are refused', async t => {
  const dataDir = await temporaryFolder(t)
  const options = { dataDir, port: 0, loggingLevel: 'fatal' } as const
  let broker = await startBroker(options)
  let client = await RawClient.connect(broker.address)
  await createTopic(client, 'orders', 1, { 'ringmq.dedup': 'content', 'ringmq.dedup.max': '2' })
  await createTopic(client, 'others')
  await t.rejects(createTopic(client, 'wrong', 1, { 'ringmq.dedup': 'key' }), {
    message: new RegExp(String(ErrorCode.INVALID_CONFIG))
  })
  const send = async (topic: string, value: string): Promise<number> =>
    Number(
      (await append(client, topic, 0, buildBatch({ records: [{ key: 'k', value }], timestamp: Date.now() }))).baseOffset
    )
  const first = await send('orders', 'a')
  t.equal(await send('orders', 'a'), first)
  t.not(await send('others', 'a'), await send('others', 'a'))
  client.close()
  await broker.close()
  broker = await startBroker(options)
  t.teardown(async () => await broker.close())
  client = await openClient(t, broker)
  await whenLed(client, 'orders')
  t.equal(await send('orders', 'a'), first)
  await send('orders', 'b')
  await send('orders', 'c')
  t.not(await send('orders', 'a'), first, 'of two that are remembered it is the third')
})

t.test("the broker's settings are for the new topics of clients, unless these say otherwise", async t => {
  const broker = await openBroker(t, {
    clock: 'manual',
    deduplicationEnabled: true,
    deduplicationTtlMs: '1m',
    deduplicationMaxSize: 2
  })
  const client = await openClient(t, broker)
  await createTopic(client, 'orders')
  await createTopic(client, 'retries', 1, { 'ringmq.dedup': 'off' })
  const send = async (topic: string, values: string): Promise<void> => {
    for (const value of values) {
      await append(client, topic, 0, buildBatch({ records: [{ value }], timestamp: broker.clock.now }))
    }
  }
  const stored = async (topic: string): Promise<string> =>
    (await messagesOf(client, topic)).map(([, value]) => value).join('')
  await send('orders', 'aabbcacc')
  t.equal(await stored('orders'), 'abca', 'two are remembered')
  await broker.clock.advance('2m')
  await send('orders', 'cc')
  t.equal(await stored('orders'), 'abcac', 'for a minute')
  await send('retries', 'aa')
  t.equal(await stored('retries'), 'aa')
})
