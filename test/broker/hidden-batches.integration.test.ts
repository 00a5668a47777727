/** How clients see a log that ends in hidden batches, such as delayed messages that are not due yet. */
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { buildBatch } from '../../src/protocol/record/records.ts'
import { until } from '../support/until.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import { append, batchOf, createTopic, fetchFrom, offsetAt, partitionsOf, recordsIn, whenLed } from './requests.ts'

const delayed = buildBatch({
  records: ['later', 'too'].map(value => ({ value, headers: [{ key: 'ringmq-delay-ms', value: '3600000' }] }))
})

for (const [where, threads] of [['in memory', undefined], ['of another thread', 2]] as const) {
  t.test(`a log ${where}: readers wait for a message, come to the end without one, and are never given what is pending`, async t => {
    const broker = await openBroker(t, threads === undefined ? {} : { dataDir: await temporaryFolder(t), threads })
    const [client, waiting, writer] = [
      await openClient(t, broker),
      await openClient(t, broker),
      await openClient(t, broker)
    ]
    await createTopic(writer, 'orders', 1, { 'ringmq.delay': 'true' })
    for (const reader of [client, waiting]) await whenLed(reader, 'orders')
    // The writer's thread may hear of the new leader later than others.
    const put = async (batch: Uint8Array): Promise<void> =>
      await until(async () => (await append(writer, 'orders', 0, batch)).errorCode === ErrorCode.NONE)
    const read = async (offset: number, maxWaitMs = 0) =>
      partitionsOf(await fetchFrom(client, [{ topic: 'orders', offset }], { maxWaitMs })).get('orders/0')!
    await put(delayed)
    const poll = fetchFrom(waiting, [{ topic: 'orders' }], { maxWaitMs: 300_000 })
    await put(delayed)
    for (const [offset, maxWaitMs] of [[0, 0], [1, 10], [3, 0]] as const) {
      const { records, highWatermark } = await read(offset, maxWaitMs)
      t.same([records!.length, highWatermark], [0, offset])
    }
    t.equal((await read(4)).records!.length, 0)
    t.match(await offsetAt(client, 'orders', -1), { offset: 0 })
    t.match(await offsetAt(client, 'orders', 0), { offset: -1 }, 'no message is that young')
    t.equal(waiting.inFlight, 1)
    await put(batchOf(['now']))
    t.same(recordsIn(partitionsOf(await poll).get('orders/0')!.records), [{ offset: 4, value: 'now' }])
    await put(delayed)
    t.same(recordsIn((await read(0)).records), [{ offset: 4, value: 'now' }])
    t.match(await offsetAt(client, 'orders', 0), { offset: 4 })
  })
}

t.test('after a restart, a fetch that does not wait gets the message behind many segments of hidden batches', async t => {
  const options = { dataDir: await temporaryFolder(t), threads: 2 }
  const first = await openBroker(t, options)
  const writer = await openClient(t, first)
  await createTopic(writer, 'orders', 2, { 'ringmq.delay': 'true', 'segment.bytes': String(1 << 20) })
  await whenLed(writer, 'orders')
  const value = 'x'.repeat(600_000)
  const large = buildBatch({ records: [{ value, headers: [{ key: 'ringmq-delay-ms', value: '3600000' }] }] })
  for (const partition of [0, 1]) {
    for (const batch of [large, large, large, large, batchOf(['now'], { timestamp: Date.now() })]) {
      await until(async () => (await append(writer, 'orders', partition, batch)).errorCode === ErrorCode.NONE)
    }
  }
  await first.close()
  const client = await openClient(t, await openBroker(t, options))
  await whenLed(client, 'orders')
  // The partitions run on different threads.
  for (const partition of [0, 1]) {
    const response = await fetchFrom(client, [{ topic: 'orders', partition, bytes: 1 }])
    t.same(recordsIn(response.topics[0]!.partitions[0]!.records), [{ offset: 4, value: 'now' }])
  }
})

t.test('a batch of duplicates moves neither the end offset nor a consumer', async t => {
  const client = await openClient(t, await openBroker(t))
  await createTopic(client, 'orders', 1, { 'ringmq.dedup': 'content' })
  await whenLed(client, 'orders')
  for (const baseSequence of [0, 1]) {
    const batch = batchOf(['same'], { producerId: 7, producerEpoch: 0, baseSequence, timestamp: Date.now() })
    t.has(await append(client, 'orders', 0, batch), { errorCode: ErrorCode.NONE })
  }
  const { records, highWatermark } = (await fetchFrom(client, [{ topic: 'orders', offset: 1 }])).topics[0]!
    .partitions[0]!
  t.same([records!.length, highWatermark], [0, 1])
})

t.test('a fetch does not wait for minBytes in a segment that has a successor with records', async t => {
  const client = await openClient(t, await openBroker(t))
  await createTopic(client, 'orders', 1, { 'segment.bytes': String(1 << 20) })
  await whenLed(client, 'orders')
  for (let i = 0; i < 2; i++) {
    await append(client, 'orders', 0, batchOf(['x'.repeat(600_000)], { timestamp: Date.now() }))
  }
  const fetching = fetchFrom(client, [{ topic: 'orders' }], { minBytes: 1 << 20, maxWaitMs: 300_000 })
  await until(() => client.inFlight === 0)
  t.equal(recordsIn((await fetching).topics[0]!.partitions[0]!.records).length, 1)
})
