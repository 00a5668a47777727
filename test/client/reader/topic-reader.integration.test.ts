import { Buffer } from 'node:buffer'
import t from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { isReached } from '../../../src/client/reader/find-offsets.ts'
import { type DamagedBatch, messagesIn, readBatches } from '../../../src/client/reader/topic-reader.ts'
import { createPartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { buildBatch, frameBatch } from '../../../src/protocol/record/records.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { append, batchOf, createTopic, whenLed } from '../../broker/requests.ts'
import { closedAddresses, serve, serveApis } from '../kit.ts'

t.test('a batch that cannot be read is passed over and named, where somebody listens', async t => {
  const records = [{ value: 'a' }, { value: 'b' }]
  const rubbish = Buffer.from('no records at all')
  const bytes = Buffer.concat([
    buildBatch({ records }),
    frameBatch({ records, baseOffset: 2 }, rubbish),
    frameBatch({ records, baseOffset: 4, attributes: 4 }, rubbish),
    frameBatch({ records, baseOffset: 6, attributes: 7 }, rubbish),
    buildBatch({ records, baseOffset: 8 })
  ])
  const fetched = { partition: 0, offset: 1, end: 9, bytes }
  const damaged: DamagedBatch[] = []
  t.same(
    [...messagesIn(fetched, batch => {
      damaged.push(batch)
    })].map(({ offset }) => offset),
    [1, 8]
  )
  t.match(damaged, [{ first: 2, last: 3 }, { first: 4, last: 5 }, { first: 6, last: 7, reason: 'codec 7 is unknown' }])
  t.throws(() => [...messagesIn(fetched)], { name: 'RecordError' })
})

t.test('when a leader is gone, its successor is read', async t => {
  const [gone, successor] = [4, 5]
  const [closed] = await closedAddresses(1)
  let requested = 0
  const address = await serveApis(t, (api): object | 'end' => {
    if (api === 'fetch') {
      const records = buildBatch({ records: [{ value: 'a' }] })
      const partitions = [{ index: 0, errorCode: 0, highWatermark: 1, abortedTransactions: null, records }]
      return { topics: [{ name: 'demo', partitions }] }
    }
    // The second response is lost: the broker closes the connection, and accepts the next one.
    if (++requested === 2) return 'end'
    const leaderId = requested < 4 ? gone : successor
    return {
      brokers: [{ nodeId: gone, ...closed! }, { nodeId: successor, ...address }],
      topics: [{
        errorCode: 0,
        name: 'demo',
        partitions: [{ errorCode: 0, index: 0, leaderId, replicaNodes: [gone, successor], isrNodes: [successor] }]
      }]
    }
  })
  const cluster = new Cluster({ brokers: [address], timeoutMs: 10_000 })
  t.teardown(() => cluster.close())
  const values: string[] = []
  for await (
    const fetched of readBatches(cluster, 'demo', [{ partition: 0, offset: 0, end: 1 }], new AbortController().signal)
  ) {
    for (const { value } of messagesIn(fetched)) values.push(String(value))
  }
  t.same(values, ['a'])
})

t.test('a leader that hangs holds up no partition of another one, and its successor is read', async t => {
  const [hangs, leads] = [4, 5]
  const silent = await serve(t, () => {})
  let hasHung = false
  const address = await serveApis(t, (api, request) => {
    if (api === 'metadata') {
      const partitions = [hangs, leads].map((leaderId, index) => ({
        errorCode: 0,
        index,
        leaderId: hasHung ? leads : leaderId,
        replicaNodes: [hangs, leads],
        isrNodes: [leads]
      }))
      return {
        brokers: [{ nodeId: hangs, ...silent }, { nodeId: leads, ...address }],
        topics: [{ errorCode: 0, name: 'demo', partitions }]
      }
    }
    return {
      topics: [{
        name: 'demo',
        partitions: request.topics[0].partitions.map(({ index }: { index: number }) => ({
          index,
          errorCode: 0,
          highWatermark: 1,
          abortedTransactions: null,
          records: buildBatch({ records: [{ value: `of ${index}` }] })
        }))
      }]
    }
  })
  const cluster = new Cluster({ brokers: [address], timeoutMs: 30_000, responseTimeoutMs: 500 })
  t.teardown(() => cluster.close())
  const values: string[] = []
  for await (const fetched of readBatches(cluster, 'demo', [
    { partition: 0, offset: 0, end: 1 },
    { partition: 1, offset: 0, end: 1 }
  ], new AbortController().signal)) {
    for (const { value } of messagesIn(fetched)) values.push(String(value))
    hasHung = true
  }
  t.same(values, ['of 1', 'of 0'])
})

t.test('partitions that the topic gets are read from their beginning', async t => {
  const broker = await openBroker(t)
  const client = await openClient(t, broker)
  await createTopic(client, 'grows')
  await append(client, 'grows', 0, batchOf(['old']))
  const cluster = new Cluster({ brokers: [broker], timeoutMs: 10_000 })
  t.teardown(() => cluster.close())
  const read: string[] = []
  for await (const fetched of readBatches(
    cluster,
    'grows',
    [{ partition: 0, offset: 0, end: Infinity }],
    new AbortController().signal,
    { growthMs: 1 }
  )) {
    for (const { value } of messagesIn(fetched)) read.push(`${fetched.partition}: ${String(value)}`)
    if (read.length === 2) break
    await client.call(createPartitions, 3, {
      topics: [{ name: 'grows', count: 2, assignments: null }],
      timeoutMs: 10_000,
      validateOnly: false
    })
    await whenLed(client, 'grows')
    await append(client, 'grows', 1, batchOf(['new']))
  }
  t.same(read, ['0: old', '1: new'])
})

t.test('an end offset from before the upgrade, which includes hidden batches, ends a read and is in range', async t => {
  const broker = await openBroker(t)
  const client = await openClient(t, broker)
  await createTopic(client, 'orders', 1, { 'ringmq.delay': 'true' })
  await whenLed(client, 'orders')
  await append(client, 'orders', 0, batchOf(['now']))
  const headers = [{ key: 'ringmq-delay-ms', value: '3600000' }]
  await append(client, 'orders', 0, buildBatch({ records: [{ value: 'later', headers }] }))
  const cluster = new Cluster({ brokers: [broker], timeoutMs: 30_000 })
  t.teardown(() => cluster.close())
  const signal = AbortSignal.timeout(25_000)
  const read = await Array.fromAsync(readBatches(cluster, 'orders', [{ partition: 0, offset: 0, end: 2 }], signal))
  t.same([signal.aborted, read.flatMap(batches => [...messagesIn(batches)]).length], [false, 1])
  const reached = [2, 3].map(async offset => await isReached(cluster, 'orders', { partition: 0, offset }))
  t.same(await Promise.all(reached), [true, false])
})
