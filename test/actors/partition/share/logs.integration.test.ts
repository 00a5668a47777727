/** Share groups on a real broker, with every kind of batch that a log can hold. */
import assert from 'node:assert/strict'
import t, { type Test } from 'tap'
import type { BrokerOptions } from '../../../../src/broker/broker-options.ts'
import { RingMQ } from '../../../../src/client/index.ts'
import { describeShareGroupOffsets } from '../../../../src/protocol/apis/describe-share-group-offsets.ts'
import { shareAcknowledge } from '../../../../src/protocol/apis/share-acknowledge.ts'
import { shareFetch } from '../../../../src/protocol/apis/share-fetch.ts'
import { shareGroupHeartbeat } from '../../../../src/protocol/apis/share-group-heartbeat.ts'
import { Codec, compress, decompress } from '../../../../src/protocol/record/compression.ts'
import * as header from '../../../../src/protocol/record/record-batch.ts'
import { buildBatch, encodeRecords, frameBatch, readRecords } from '../../../../src/protocol/record/records.ts'
import { openBroker, openClient, temporaryFolder } from '../../../broker/kit.ts'
import { append, batchOf, createTopic, whenLed } from '../../../broker/requests.ts'
import { splitBatches } from '../../../storage/log/kit.ts'
import { until } from '../../../support/until.ts'
import { offsetsOf } from './kit.ts'

const member = { groupId: 'workers', memberId: 'first' }
const topic = 'orders'
const settings = {
  'share.auto.offset.reset': 'earliest',
  'share.isolation.level': 'read_committed',
  'share.record.lock.duration.ms': '600000',
  'share.session.timeout.ms': '600000',
  'ringmq.share.order': 'key'
}

function recordsOf ({ bytes }: { bytes: Uint8Array }) {
  assert.equal(header.validateStoredBatch(bytes, 0, bytes.length), 0)
  const payload = decompress(header.codecOf(bytes, 0), bytes.subarray(header.batchHeaderBytes), 1 << 20)
  return Array.from(readRecords(payload, header.recordCountOf(bytes, 0)), ({ offsetDelta, value }) => ({
    offset: header.baseOffsetOf(bytes, 0) + offsetDelta,
    value: Buffer.from(value!).toString(),
    codec: header.codecOf(bytes, 0),
    appendTime: header.isLogAppendTime(bytes, 0) ? header.maxTimestampOf(bytes, 0) : -1
  }))
}

async function setUp (t: Test, config: Record<string, string>, options: BrokerOptions = {}, knownId?: string) {
  const broker = await openBroker(t, options)
  const client = await openClient(t, broker)
  const sdk = new RingMQ({ brokers: [broker.address] })
  t.teardown(async () => await sdk.close())
  const topicId = knownId ?? await createTopic(client, topic, 1, config)
  await whenLed(client, topic)
  await sdk.admin().alterGroup(member.groupId, settings)
  const join = { ...member, memberEpoch: 0, subscribedTopicNames: [topic] }
  await until(async () => (await client.call(shareGroupHeartbeat, 1, join)).errorCode === 0)
  const poll = async () => {
    const topics = [{ topicId, partitions: [{ index: 0 }] }]
    const request = { ...member, shareSessionEpoch: 0, maxWaitMs: 0, maxRecords: 100, topics }
    const slot = (await client.call(shareFetch, 2, request)).topics[0]?.partitions[0]
    const records = splitBatches(slot?.records ?? new Uint8Array(0)).flatMap(recordsOf)
    const ranges = slot?.acquiredRecords.flatMap(one => [one.firstOffset, one.lastOffset, 0]) ?? []
    assert.deepEqual(records.map(({ offset }) => offset), offsetsOf({ ranges }))
    return records
  }
  const take = async () => {
    let records: ReturnType<typeof recordsOf> = []
    await until(async () => (records = await poll()).length > 0)
    return records
  }
  const accept = async (records: ReturnType<typeof recordsOf>) => {
    const batches = records.map(({ offset }) => ({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [1] }))
    const topics = [{ topicId, partitions: [{ index: 0, acknowledgementBatches: batches }] }]
    await until(async () => {
      const response = await client.call(shareAcknowledge, 2, { ...member, shareSessionEpoch: 1, topics })
      return response.topics[0]!.partitions[0]!.errorCode === 0
    })
    return records.map(({ value }) => value)
  }
  const catchUp = async () =>
    await until(async () => {
      assert.deepEqual(await poll(), [])
      const { groups } = await client.call(describeShareGroupOffsets, 1, { groups: [{ groupId: member.groupId }] })
      return groups[0]!.topics[0]?.partitions[0]!.lag === 0
    })
  const put = async (batch: Uint8Array) => await append(client, topic, 0, batch)
  return { broker, sdk, topicId, put, poll, take, accept, catchUp }
}

const keyed = (...values: string[]) => values.map(value => ({ key: value[0]!, value }))

t.test('a whole batch stays compressed, and a thinned one keeps its offsets and append time', async t => {
  const { put, take, accept } = await setUp(t, { 'message.timestamp.type': 'LogAppendTime' })
  for (const codec of Object.values(Codec)) {
    for (const responses of [[['a1', 'b1']], [['a2', 'b2'], ['a3']]]) {
      const records = keyed(...responses.flat().sort())
      const stored = await put(frameBatch({ records, attributes: codec }, compress(codec, encodeRecords(records))))
      for (const values of responses) {
        const taken = await take()
        t.match(taken[0], { codec: responses.length === 1 ? codec : 0, appendTime: stored.logAppendTimeMs })
        t.same(await accept(taken), values)
      }
    }
  }
})

t.test('the lag reaches 0 past delayed messages, transactions and deleted records', async t => {
  const { sdk, put, poll, take, accept, catchUp } = await setUp(t, { 'ringmq.delay': 'true' })
  const delayed = buildBatch({ records: [{ value: 'later', headers: [{ key: 'ringmq-delay-ms', value: '3600000' }] }] })
  for (const batch of [delayed, batchOf(['now']), delayed]) await put(batch)
  t.same(await accept(await take()), ['now'])
  await catchUp()

  const producer = sdk.producer({ transactionalId: 'shop' })
  await t.rejects(
    producer.transaction(async tx => {
      await tx.send({ topic, value: 'aborted' })
      t.same(await poll(), [])
      throw new Error('abort')
    }),
    { message: 'abort' }
  )
  await catchUp()
  await producer.transaction(async tx => await tx.send({ topic, value: 'committed' }))
  t.same(await accept(await take()), ['committed'])
  await catchUp()

  const { baseOffset } = await put(buildBatch({ records: keyed('a1', 'a2', 'a3', 'a4') }))
  const locked = await take()
  await sdk.admin().deleteRecords(topic, { 0: baseOffset + 2 })
  t.same([await poll(), await accept(locked), await accept(await take())], [[], ['a1'], ['a3']])
  await put(delayed)
  await sdk.admin().deleteRecords(topic, { 0: baseOffset + 4 })
  await catchUp()
})

t.test('progress and locks survive a restart of the only broker', async t => {
  const options = { dataDir: await temporaryFolder(t), threads: 2 }
  const first = await setUp(t, {}, options)
  await first.put(buildBatch({ records: keyed('a1', 'b1', 'a2', 'b2') }))
  const [locked, done] = await first.take()
  await first.accept([done!])
  await first.broker.close()
  const { take, accept, catchUp } = await setUp(t, {}, options, first.topicId)
  t.same([await accept(await take()), await accept([locked!]), await accept(await take())], [['b2'], ['a1'], ['a2']])
  await catchUp()
})
