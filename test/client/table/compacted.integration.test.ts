/** Tables, readers, consumers, lag and `ringmq consume` on topics that a broker has really compacted. */
import t, { type Test } from 'tap'
import { parseAddress } from '../../../src/base/address.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { TopicRouter } from '../../../src/client/cluster/topic-router.ts'
import { fetchBatches } from '../../../src/client/cluster/wire.ts'
import { readLag } from '../../../src/client/admin/group-lag.ts'
import { endOf, messagesIn } from '../../../src/client/reader/fetched-messages.ts'
import { findStart, TableReplay } from '../../../src/client/table/table-replay.ts'
import { type Broker, RingMQ } from '../../../src/index.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { append } from '../../broker/requests.ts'
import { runHere } from '../../cli/in-process.ts'
import { until } from '../../support/until.ts'
import { connect, numbers } from '../consumer-kit.ts'
import { openProxiedBroker } from '../outage-kit.ts'
import { createCompacted, loaded, type Watched, write, writeUndecided } from './kit.ts'

const eager = { 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0' }

/** Returns the messages of partition 0 as `OFFSET:KEY`. It bypasses any proxy that the broker advertises. */
async function storedIn (broker: Broker, topic: string): Promise<string[]> {
  const connection = await new Connection(parseAddress(broker.address)!, { silenceMs: 60_000 }).opened()
  const limits = { maxWaitMs: 0, maxBytes: 2 ** 20, partitionMaxBytes: 2 ** 20 }
  const stored: string[] = []
  try {
    for (let offset = 0;;) {
      const { records: bytes, readableEnd } =
        (await fetchBatches(connection, topic, [{ partition: 0, offset }], limits)).partitions[0]!
      for (const message of messagesIn({ partition: 0, offset, end: Infinity, bytes })) {
        stored.push(`${message.offset}:${Buffer.from(message.key!)}`)
      }
      offset = endOf(bytes, offset)
      if (offset >= readableEnd) return stored
    }
  } finally {
    connection.close()
  }
}

/** Advances the broker's date until compaction has left only this many messages. */
async function compactTo (broker: Broker, topic: string, count: number): Promise<string[]> {
  await until(async () => {
    await broker.clock.advance('1m')
    return (await storedIn(broker, topic)).length === count
  }, `${topic} has ${count} messages`)
  return await storedIn(broker, topic)
}

function openCluster (t: Test, { address }: Broker): Cluster {
  const cluster = new Cluster({ brokers: [parseAddress(address)!], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  return cluster
}

for (const compression of ['none', 'zstd'] as const) {
  t.test(`thinned batches, gaps and a log that ends without a message (compression: ${compression})`, async t => {
    const broker = await openBroker(t, { clock: 'manual' })
    const client = connect(t, broker)
    const topic = 'state'
    await createCompacted(client, topic, 1, eager)
    const follower = await loaded(client, topic)
    const send = async (keys: string, value: string | null): Promise<number> =>
      (await client.producer({ compression }).sendBatch(Array.from(keys, key => ({ topic, key, value }))))[0]!.offset
    const [old, kept] = ['old'.repeat(100), 'kept'.repeat(100)]
    // The first and last messages of the first batch are superseded, and so is the whole of the next ones.
    await send('abcd', kept)
    for (let i = 0; i < 10; i++) await send('ad', old)
    await send('ad', 'new')
    const tombstone = await send('c', null)
    await (await writeUndecided(client, topic, 'e'))('commit')
    await (await writeUndecided(client, topic, 'b'))('abort')
    const stored = await compactTo(broker, topic, 5)
    t.match(stored, ['1:b', /:a$/, /:d$/, `${tombstone}:c`, /:e$/])

    const expected = { a: 'new', b: kept, d: 'new', e: 'in a transaction' }
    t.strictSame(Object.fromEntries((await loaded(client, topic)).table), expected, 'a new table')
    await follower.table.catchUp()
    t.strictSame([Object.fromEntries(follower.table), follower.errors], [expected, []], 'a running table')

    const read = []
    for await (const message of client.reader({ topic, from: { offset: 2 } })) if (read.push(message) === 4) break
    t.strictSame(read.map(({ offset, key }) => `${offset}:${key}`), stored.slice(1), 'a reader, from a missing offset')
    t.equal(read[2]!.value, null)

    const consumed: string[] = []
    const consumer = client.consumer({ group: 'readers', topics: [topic] })
    await consumer.forEach(({ offset, key }) => {
      if (consumed.push(`${offset}:${key}`) === stored.length) consumer.close()
    })
    t.strictSame(consumed, stored, 'a consumer')
    const { offset: committed } = (await client.admin().getGroupInfo('readers'))!.offsets[0]!
    const { partitions } = await readLag(openCluster(t, broker), [{ topic, partition: 0, committed }], Date.now())
    t.match(partitions, [{ lag: 0, lagSeconds: 0 }], 'it has no lag afterwards')

    const printed = async (...flags: string[]): Promise<string> =>
      (await runHere(t, ['consume', '--broker', broker.address, '--topic', topic, ...flags])).stdout
    t.equal(await printed(), `${kept}\nnew\nnew\n\nin a transaction\n`, 'ringmq consume')
    t.match(JSON.parse((await printed('--from', '-2', '--json')).split('\n')[0]!), { offset: tombstone, value: null })
  })
}

t.test('a load does not end without a key whose message was superseded after the load began', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = connect(t, broker)
  await createCompacted(client, 'moving', 1, eager)
  await write(client, 'moving', { a: 'old', b: 'kept' })
  const cluster = openCluster(t, broker)
  const start = await findStart(new TopicRouter(cluster), 'moving')
  // The new value lies further ahead than one fetch reaches.
  for (const key of numbers(6)) await write(client, 'moving', { [key]: 'x'.repeat(900_000) })
  await write(client, 'moving', { a: 'new' })
  await compactTo(broker, 'moving', 8)
  const replay = new TableReplay(cluster, start, { bytesMax: Infinity, onError: error => t.error(error) })
  t.teardown(() => replay.close())
  while (!replay.hasReached(start)) await replay.advance(cluster.closed)
  t.equal(replay.entries.newest.get('a')?.value, 'new')
})

t.test('after an outage longer than delete.retention.ms, a table reloads if it may have missed tombstones', async t => {
  const { broker, proxy } = await openProxiedBroker(t, { clock: 'manual' })
  await using client = new RingMQ({ brokers: [proxy.address] })
  const [purged, complete] = await Promise.all(['purged', 'complete'].map(async topic => {
    await createCompacted(client, topic, 1, { ...topic === 'purged' ? eager : {}, 'delete.retention.ms': '2000' })
    await write(client, topic, { same: '1', changed: '1', gone: '1' })
    return await loaded(client, topic)
  })) as [Watched, Watched]
  proxy.goAway()
  const awaySinceMs = Date.now()
  const raw = await openClient(t, broker)
  const records = [{ key: 'gone', value: null }, { key: 'changed', value: '2' }]
  for (const topic of ['purged', 'complete']) {
    await append(raw, topic, 0, buildBatch({ records, timestamp: Date.now() }))
  }
  t.match(await compactTo(broker, 'purged', 2), [/:same$/, /:changed$/], 'the tombstone is gone')
  await until(() => Date.now() > awaySinceMs + 2000)
  proxy.recover()
  for (const { table, changes } of [purged, complete]) {
    await table.catchUp()
    t.strictSame(Object.fromEntries(table), { same: '1', changed: '2' })
    t.strictSame(changes.slice(3).sort(), ['changed: 1 > 2', 'gone: 1 > -'])
  }
  // A reload that takes longer than delete.retention.ms is repeated.
  t.ok(purged.errors.length > 0)
  for (const error of purged.errors) t.match(error, { code: 'TABLE_STALE' })
  t.strictSame(complete.errors, [], 'without missing offsets there is no reload')
})

t.test('messages of a topic with LogAppendTime have the time of the broker', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = connect(t, broker)
  await createCompacted(client, 'stamped', 1, { ...eager, 'message.timestamp.type': 'LogAppendTime' })
  const appendedMs = broker.clock.now
  await client.producer().sendBatch(['a', 'b', 'a'].map(key => ({ topic: 'stamped', key, value: '', timestamp: 0 })))
  await compactTo(broker, 'stamped', 2)
  const { messages } = await client.reader({ topic: 'stamped' }).fetch({ partition: 0, offset: 0 })
  t.strictSame(messages.map(({ offset, timestamp }) => [offset, timestamp]), [[1, appendedMs], [2, appendedMs]])
})
