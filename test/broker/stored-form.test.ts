/** Tests the topic settings that make the leader rewrite batches: log-append timestamps, and no compression. */
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { messagesIn } from '../../src/client/reader/topic-reader.ts'
import { Codec, compress } from '../../src/protocol/record/compression.ts'
import {
  BatchFault,
  batchBytesOf,
  codecOf,
  isLogAppendTime,
  validateStoredBatch
} from '../../src/protocol/record/record-batch.ts'
import { type BatchInput, encodeRecords, frameBatch, type RecordInput } from '../../src/protocol/record/records.ts'
import { openBroker, openClient } from './kit.ts'
import { append, createTopic, fetchFrom, offsetAt } from './requests.ts'

const appendTime = { 'message.timestamp.type': 'LogAppendTime' }
const hourMs = 3_600_000
const broker = await openBroker(t, { clock: 'manual' })
const raw = await openClient(t, broker)

function batch (
  records: readonly RecordInput[],
  more: Partial<BatchInput> = {},
  codec: Codec = Codec.none
): Uint8Array {
  return frameBatch({ records, timestamp: 1000, attributes: codec, ...more }, compress(codec, encodeRecords(records)))
}

async function fetchAt (topic: string, offset: number): Promise<Uint8Array> {
  return (await fetchFrom(raw, [{ topic, offset }])).topics[0]!.partitions[0]!.records!
}

/** Returns the values and timestamps from `offset` on, as the SDK reads them. */
async function timesFrom (topic: string, offset: number): Promise<Array<[string, number]>> {
  const fetched = { partition: 0, offset, end: Infinity, bytes: await fetchAt(topic, offset) }
  const messages = messagesIn(fetched, ({ reason }) => t.fail(reason))
  return Array.from(messages, ({ value, timestamp }) => [Buffer.from(value!).toString(), timestamp])
}

t.test("the leader's time replaces any timestamp, in responses, fetches, searches and retention", async t => {
  await createTopic(raw, 'times', 1, {
    ...appendTime,
    'message.timestamp.before.max.ms': '1',
    'retention.ms': '7200000'
  })
  const firstMs = broker.clock.now
  const old = batch([{ value: 'a' }, { value: 'b' }], { producerId: 5, producerEpoch: 0, baseSequence: 0 })
  const first = await append(raw, 'times', 0, old)
  t.match(first, { errorCode: 0, logAppendTimeMs: firstMs })
  await broker.clock.advance(hourMs)
  const secondMs = broker.clock.now
  const future = batch([{ value: 'c' }], { timestamp: secondMs + 100 * hourMs }, Codec.zstd)
  const second = await append(raw, 'times', 0, future, { acks: 1 })
  t.match(second, { errorCode: 0, logAppendTimeMs: secondMs })
  t.same(await append(raw, 'times', 0, old), first, 'a retry gets the time of the original')
  t.same(await timesFrom('times', first.baseOffset), [['a', firstMs], ['b', firstMs], ['c', secondMs]])
  t.match(await offsetAt(raw, 'times', firstMs), { offset: first.baseOffset, timestamp: firstMs })
  for (const query of [firstMs + 1, -3]) {
    t.match(await offsetAt(raw, 'times', query), { offset: second.baseOffset, timestamp: secondMs })
  }
  await broker.clock.advance(3 * hourMs)
  t.ok((await offsetAt(raw, 'times', -2)).offset > second.baseOffset, 'the records have expired')
})

t.test('what remains of a batch after delays and deduplication has the append time too', async t => {
  await createTopic(raw, 'rest', 1, { ...appendTime, 'ringmq.delay': 'true', 'ringmq.dedup': 'content' })
  const later = { value: 'later', headers: [{ key: 'ringmq-delay-ms', value: '5000' }] }
  const nowMs = broker.clock.now
  const { baseOffset } = await append(raw, 'rest', 0, batch([later, { value: 'a' }]))
  await append(raw, 'rest', 0, batch([{ value: 'a' }, { value: 'b' }]))
  await broker.clock.advance(5000)
  t.same(await timesFrom('rest', baseOffset), [['a', nowMs], ['b', nowMs], ['later', nowMs + 5000]])
  const { offset: end } = await offsetAt(raw, 'rest', -1)
  t.ok(isLogAppendTime(await fetchAt('rest', end - 1), 0), 'the delivery is marked')
})

t.test('an uncompressed topic stores every codec uncompressed, within its size limit', async t => {
  await createTopic(raw, 'plain', 1, { 'compression.type': 'uncompressed', 'max.message.bytes': '5000' })
  const value = 'x'.repeat(4000)
  for (const codec of Object.values(Codec)) {
    const sent = batch([{ value }], { producerId: 5, producerEpoch: 0, baseSequence: codec }, codec)
    const { baseOffset, logAppendTimeMs } = await append(raw, 'plain', 0, sent)
    t.match(await append(raw, 'plain', 0, sent), { errorCode: 0, baseOffset }, 'a retry is recognised')
    const stored = await fetchAt('plain', baseOffset)
    t.same(
      [codecOf(stored, 0), validateStoredBatch(stored, 0, batchBytesOf(stored, 0)), logAppendTimeMs],
      [Codec.none, BatchFault.none, -1]
    )
    t.same(await timesFrom('plain', baseOffset), [[value, 1000]])
  }
  t.match(await append(raw, 'plain', 0, batch([{ value }, { value }], {}, Codec.gzip)), {
    errorCode: ErrorCode.MESSAGE_TOO_LARGE,
    errorMessage: /decompresses to more than max.message.bytes/
  })
})
