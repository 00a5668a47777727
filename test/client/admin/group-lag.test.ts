import t from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { readLag } from '../../../src/client/admin/group-lag.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { append, batchOf, createTopic } from '../../broker/requests.ts'
import { serveApis } from '../kit.ts'

const now = 1_700_000_010_000

t.test('lag in messages, and the age of the first unread one', async t => {
  const broker = await openBroker(t)
  const client = await openClient(t, broker)
  await createTopic(client, 'read', 2)
  await append(client, 'read', 0, batchOf(['a', 'b'], { timestamp: now - 9000 }))
  await append(client, 'read', 0, batchOf(['c', 'd', 'e'], { timestamp: now - 4000 }))
  const cluster = new Cluster({ brokers: [broker], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  const lagOf = async (partition: number, committed: number | null): Promise<unknown> => {
    const { partitions: [{ lag, lagSeconds } = { lag: NaN, lagSeconds: NaN }] } = await readLag(cluster, [{
      topic: 'read',
      partition,
      committed
    }], now)
    return [lag, lagSeconds]
  }
  t.same(await lagOf(0, 0), [5, 9])
  t.same(await lagOf(0, 3), [2, 4])
  t.same(await lagOf(0, 5), [0, 0])
  t.same(await lagOf(0, 9), [0, 0], 'after the log lost its end')
  t.same(await lagOf(0, null), [null, null], 'the consumer decides where it begins')
  t.same(await lagOf(1, null), [0, 0], 'there is nothing to read')
  t.match(
    await readLag(cluster, [
      { topic: 'gone', partition: 0, committed: 1 },
      { topic: 'read', partition: 7, committed: 1 },
      { topic: 'read', partition: 1, committed: 0 }
    ], now),
    {
      gone: ['gone', 'read/7'],
      partitions: [{ topic: 'read', partition: 1, start: 0, end: 0 }]
    }
  )
})

t.test('a committed offset below the start; markers before the next message; a partition without a leader', async t => {
  const control = 0x20
  const batches = [
    buildBatch({ records: [{ value: 'marker' }], baseOffset: 4, attributes: control, timestamp: 1 }),
    buildBatch({ records: [{ value: 'a' }], baseOffset: 5, timestamp: now - 2000 })
  ]
  const address = await serveApis(t, (api, request) => {
    const { index, timestamp, fetchOffset } = request.topics[0]?.partitions?.[0] ?? {}
    if (api === 'listOffsets') {
      return {
        topics: [{
          name: 't',
          partitions: [6, 5].map((end, index) => ({ index, errorCode: 0, offset: timestamp === -2 ? 4 : end }))
        }]
      }
    }
    if (api === 'fetch') {
      return {
        topics: [{
          name: 't',
          partitions: [{
            index,
            errorCode: 0,
            highWatermark: 6,
            abortedTransactions: null,
            records: batches[fetchOffset - 4]!
          }]
        }]
      }
    }
    const partitions = [1, 1, -1].map((leaderId, index) => ({
      errorCode: 0,
      index,
      leaderId,
      replicaNodes: [1],
      isrNodes: [1]
    }))
    return { brokers: [{ nodeId: 1, ...address }], topics: [{ errorCode: 0, name: 't', partitions }] }
  })
  const cluster = new Cluster({ brokers: [address], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  const { partitions: [first] } = await readLag(cluster, [{ topic: 't', partition: 0, committed: 1 }], now)
  t.match(first, { committed: 1, start: 4, end: 6, lag: 2, lagSeconds: 2 })
  const { partitions: [second] } = await readLag(cluster, [{ topic: 't', partition: 1, committed: 4 }], now)
  t.match(second, { committed: 4, end: 5, lag: 0, lagSeconds: 0 }, 'nobody waits for a marker')
  const { partitions: [third] } = await readLag(cluster, [{ topic: 't', partition: 2, committed: 4 }], now)
  t.match(third, { start: null, end: null, lag: null, lagSeconds: null })
})

t.test('many partitions are asked for their first unread message at once', async t => {
  const count = 10
  const all = Promise.withResolvers<undefined>()
  let requested = 0
  const address = await serveApis(t, async (api, request) => {
    const partitions = request.topics[0]?.partitions ?? []
    if (api === 'listOffsets') {
      return {
        topics: [{
          name: 't',
          partitions: partitions.map(({ index, timestamp }: { index: number, timestamp: number }) => ({
            index,
            errorCode: 0,
            offset: timestamp === -2 ? 0 : 1
          }))
        }]
      }
    }
    if (api === 'fetch') {
      if (++requested === count) all.resolve(undefined)
      await all.promise
      const { index } = partitions[0]
      return {
        topics: [{
          name: 't',
          partitions: [{
            index,
            errorCode: 0,
            highWatermark: 1,
            abortedTransactions: null,
            records: buildBatch({ records: [{ value: 'a' }], timestamp: now - 1000 * index })
          }]
        }]
      }
    }
    return {
      brokers: [{ nodeId: 1, ...address }],
      topics: [{
        errorCode: 0,
        name: 't',
        partitions: Array.from({ length: count }, (_, index) => ({
          errorCode: 0,
          index,
          leaderId: 1,
          replicaNodes: [1],
          isrNodes: [1]
        }))
      }]
    }
  })
  const cluster = new Cluster({ brokers: [address], timeoutMs: 20_000 })
  t.teardown(() => cluster.close())
  const { partitions } = await readLag(
    cluster,
    Array.from({ length: count }, (_, partition) => ({ topic: 't', partition, committed: 0 })),
    now
  )
  t.same(partitions.map(({ lagSeconds }) => lagSeconds), Array.from({ length: count }, (_, index) => index))
})
