/** What one import makes of Kafka's logs, and how it copes with a Kafka that changes or fails meanwhile. */
import t from 'tap'
import { readManifest } from '../../../src/backup/catalog.ts'
import { kafkaWaits } from '../../../src/backup/kafka/kafka-io.ts'
import { crc32c } from '../../../src/base/encoding/crc32c.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { Codec, compress } from '../../../src/protocol/record/compression.ts'
import { writeHeader } from '../../../src/protocol/record/frame-records.ts'
import { batchHeaderBytes, leaderEpochOf, stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch, encodeRecords, frameBatch } from '../../../src/protocol/record/records.ts'
import { openClient } from '../../broker/kit.ts'
import { append, messagesOf, offsetAt, whenLed } from '../../broker/requests.ts'
import { runHere } from '../../cli/in-process.ts'
import { until } from '../../support/until.ts'
import { override } from '../../support/override.ts'
import { timestamp } from './scripted-kafka.ts'
import { large, openSite } from './site.ts'

t.test('a restored import has the offsets of Kafka', async t => {
  const { kafka, run, stored, batches, copyOf, restore } = await openSite(t)
  kafka.create('paid').transact(1, 'no').transact(2, 'a b').finish(1, 'abort').transact(1, 'c').finish(2, 'commit')
    .finish(1, 'commit')
  kafka.create('holes').write('a').skip(3).elect().skip(5e9).write('b')
    .append(writeHeader(new Uint8Array(batchHeaderBytes), { lastOffsetDelta: 2, count: 0, timestampMs: timestamp }))
  kafka.create('inside').write('a').write('b c d').start = 2
  kafka.create('empty').write('a b c').elect().start = 3
  const records = [{ value: 'a', headers: [{ key: 'ringmq-delay-ms', value: '86400000' }] }]
  kafka.create('flags').write('', { records, attributes: 0x48 })
  kafka.create('nanoseconds').write('a', { timestamp: 2 ** 60 }).write('b', { timestamp: -5 }).write('c')
  kafka.create('__jobs').write('a')
  const { id } = await run('--final', '--exclude', '__jobs')

  t.equal(await stored('paid'), '0:gap 1:a,b 3:marker 4:c 5:marker 6:marker')
  t.match(await stored('holes'), /^0:a 1:gap 4:gap (\d+:gap ){4}5000000004:b 5000000005:gap 5000000007:marker$/)
  t.same((await batches('holes')).slice(0, 3).map(batch => leaderEpochOf(batch, 0)), [1, 1, 3])
  t.has(await copyOf('inside'), { firstOffset: 1, logStart: 2, visibleStart: 2 })
  t.same(await batches('flags'), [Buffer.from(buildBatch({ records, timestamp, attributes: 0x08, term: 1 }))])

  const { address } = await restore(id)
  const cluster = new Cluster(clusterAt({ brokers: address }))
  t.teardown(() => cluster.close())
  const expected = {
    paid: [1, 2, 4],
    holes: [0, 5e9 + 4],
    inside: [2, 3],
    empty: [],
    flags: [0],
    nanoseconds: [0, 1, 2]
  }
  for (const [topic, offsets] of Object.entries(expected)) {
    const { start, end } = kafka.topics.get(topic)!.logs[0]!
    t.same((await cluster.topicWithOffsets(topic, () => [0], 'read-committed')).offsets.get(0), { start, end }, topic)
    const { stdout } = await runHere(t, ['consume', '--topic', topic, '--count', '9', '--json', '--broker', address])
    t.same(Array.from(stdout.matchAll(/"offset": ?(\d+)/g), found => Number(found[1])), offsets, topic)
  }
})

t.test('RingMQ compacts and expires imported logs with their gaps and markers', async t => {
  const { kafka, run, restore } = await openSite(t)
  // A compacted topic with short segments is checked every second instead of twice a minute.
  const eager = {
    'cleanup.policy': 'compact',
    'segment.ms': '1000',
    'min.cleanable.dirty.ratio': '0',
    'delete.retention.ms': '0'
  }
  const expiring = { ...eager, 'cleanup.policy': 'compact,delete', 'retention.ms': '3600000' }
  for (const log of [kafka.create('table', eager), kafka.create('old', expiring)]) {
    log.write('a1 b1 c1').skip(5e9).elect().transact(1, 'a2').transact(2, 'b2').finish(1, 'commit').finish(2, 'abort')
      .write('', { records: [{ key: 'c' }] }).transact(1, 'd1').finish(1, 'commit').skip(2)
  }
  const [{ id }, end] = [await run('--final'), 5e9 + 12]
  await (await restore(id)).close()
  const client = await openClient(t, await restore(id, true))
  for (const topic of kafka.topics.keys()) await whenLed(client, topic)
  await until(async () => (await messagesOf(client, 'table')).length === 3)
  t.same(await messagesOf(client, 'table'), [[1, 'b1'], [5e9 + 3, 'a2'], [5e9 + 8, 'd1']])
  t.equal((await offsetAt(client, 'table', -1)).offset, end)
  await until(async () => (await offsetAt(client, 'old', -2)).offset >= end)
  t.same(await messagesOf(client, 'old'), [])
  for (const topic of kafka.topics.keys()) {
    const batch = buildBatch({ records: [{ key: 'e', value: 'e1' }], timestamp: Date.now() })
    t.ok((await append(client, topic, 0, batch)).baseOffset >= end, 'no offset is used again')
  }
})

t.test('messages keep their times if Kafka keeps tombstones forever', async t => {
  const { kafka, run, batches } = await openSite(t)
  // Tombstones of `a` and `b`, whose times lie 2^63 - 1 and 2^63 - 2 before the horizon, which has overflowed.
  const payload = Buffer.from('2000fdffffffffffffffff0100026101002000fbffffffffffffffff010202620100', 'hex')
  const records = [{ key: 'a', timestampDelta: -1 }, { key: 'b' }]
  const [log, codecs] = [kafka.create('table'), Object.values(Codec)]
  for (const codec of codecs) {
    const batch = Buffer.from(frameBatch({ records, timestamp, attributes: 0x40 | codec }, compress(codec, payload)))
    batch.writeBigUInt64BE(BigInt(timestamp) + 2n ** 63n - 2n, 27)
    batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
    log.append(batch)
  }
  await run()
  const expected = codecs.map((attributes, index) => {
    const input = { records, timestamp, attributes, baseOffset: 2 * index, term: 1 }
    return Buffer.from(frameBatch(input, compress(attributes, encodeRecords(records))))
  })
  t.same(await batches('table'), expected)
})

t.test('batches may exceed a fetch, and an aborted transaction may span several', async t => {
  const { kafka, run, stored } = await openSite(t)
  kafka.create('orders', {}, 3)
  for (const log of kafka.topics.get('orders')!.logs) {
    log.transact(1, large('no')).write('a').transact(1, large('no')).write(large('b')).finish(1, 'abort')
  }
  await run()
  for (const partition of [0, 1, 2]) t.equal(await stored('orders', partition), '0:gap 1:a 2:gap 3:b 4:marker')
})

t.test('partitions share their requests', async t => {
  const { kafka, run, stored } = await openSite(t)
  kafka.create('wide', {}, 200)
  for (const log of kafka.topics.get('wide')!.logs) log.write('a').elect().write('b')
  let widest = 0
  kafka.intercept = (api, request) => {
    if (api === 'fetch') widest = Math.max(widest, request.topics[0].partitions.length)
  }
  await run()
  t.equal(await stored('wide', 199), '0:a 1:b')
  t.ok(kafka.requests.filter(api => /offset/i.test(api)).length < 50)
  t.ok(widest > 1)
})

t.test('old formats, damage and an old Kafka are refused', async t => {
  const { kafka, refuses } = await openSite(t)
  const second = (): Uint8Array => kafka.create('orders').write('a').write('b').write('c').batches[1]!
  for (const format of [0, 1]) {
    second()[16] = format
    await refuses(new RegExp(`partition 0 of orders has message format ${format} at offset 1`))
  }
  second()[65]! ^= 1
  await refuses(/partition 0 of orders has a damaged batch at offset 1/)
  stamp(second(), 0, 2 ** 40, 0)
  await refuses(/damaged batch at offset 1/)
  kafka.versions.metadata = 11
  await refuses(/Kafka 3.1 or later/)
})

t.test('batches that Kafka commits during a fetch lie beyond its high watermark, and are no damage', async t => {
  const { kafka, run, stored } = await openSite(t)
  const log = kafka.create('orders').write('a')
  const { topicId } = kafka.topics.get('orders')!
  kafka.intercept = api => {
    if (api !== 'fetch' || log.batches.length > 1) return undefined
    const records = Buffer.concat(log.write('b').write('c').batches)
    return { topics: [{ topicId, partitions: [{ index: 0, errorCode: 0, highWatermark: 1, records }] }] }
  }
  await run()
  await run()
  t.equal(await stored('orders'), '0:a 1:b 2:c')
})

t.test('a throttled, tiered or failed fetch returns nothing: it is repeated, and proves no hole', async t => {
  const { kafka, run, refuses, stored } = await openSite(t)
  const log = kafka.create('orders').write('a').write('b')
  const { topicId } = kafka.topics.get('orders')!
  const throttled = { throttleTimeMs: 1, topics: [] }
  const tiered = { topics: [{ topicId, partitions: [{ index: 0, errorCode: 0, highWatermark: 2 }] }] }
  const failed = { topics: [{ topicId, partitions: [{ index: 0, errorCode: -1, highWatermark: -1 }] }] }
  const responses = [failed, throttled, tiered, throttled, tiered]
  kafka.intercept = api => api === 'fetch' ? responses.shift() : undefined
  await run()
  t.equal(await stored('orders'), '0:a 1:b')
  override(t, kafkaWaits, { outageMs: 20 })
  log.skip(2)
  await refuses(/partition 0 of orders.* none of the offsets 2 to 3/)
  log.transact(1, 'open')
  await run()
  t.equal(await stored('orders'), '0:a 1:b 2:gap')
  kafka.intercept = api => api === 'fetch' ? throttled : undefined
  await refuses(/consumer_byte_rate/)
})

t.test('a compacted log may end in a hole', async t => {
  const { kafka, run, refuses, stored, restore } = await openSite(t)
  override(t, kafkaWaits, { outageMs: 20 })
  const create = (name: string) =>
    kafka.create(name, { 'cleanup.policy': 'compact', 'delete.retention.ms': '86400000' })
  const log = create('table').write('a')
  const partitions = [{ index: 0, errorCode: 0, highWatermark: 1, lastStableOffset: 1 }]
  const stalled = { topics: [{ topicId: kafka.topics.get('table')!.topicId, partitions }] }
  kafka.intercept = api => api === 'fetch' ? stalled : undefined
  await refuses(/none of the offsets 0 to 0/)
  kafka.intercept = () => {}
  log.skip(3)
  create('bare').skip(5).start = 2
  const inside = create('inside').write('a b c')
  await run()
  log.write('b').skip(1)
  inside.compact(0).start = 2
  const { address } = await restore((await run('--final')).id)
  t.same([await stored('table'), await stored('bare')], ['0:a 1:gap 3:marker 4:b 5:marker', '2:gap 4:marker'])
  const compare = [
    'backup',
    'compare',
    '--broker',
    address,
    '--kafka',
    `127.0.0.1:${kafka.port}`,
    '--exclude',
    'inside'
  ]
  override(t, kafkaWaits, { outageMs: 60_000 })
  const { code, stdout } = await runHere(t, compare)
  t.same([code, /end offset/.test(stdout)], [0, false])
  kafka.intercept = api => {
    if (api === 'fetch') kafka.topics.delete('table')
  }
  t.match((await runHere(t, compare)).stderr, /table was deleted during the comparison/)
})

for (const flags of [[], ['--final']]) {
  t.test(`retention overtakes a read ${flags.join()}`, async t => {
    const { kafka, run, stored, copyOf } = await openSite(t)
    const log = kafka.create('orders').write(large('a')).write(large('b')).write('c d')
    kafka.beforeFetch(1, () => (log.start = 3))
    await run(...flags)
    t.equal(await stored('orders'), '2:c,d')
    t.has(await copyOf('orders'), { firstOffset: 2, logStart: 3 })
  })
}

t.test('an unclean election rewrites offsets during a run', async t => {
  const { kafka, run, stored } = await openSite(t)
  const log = kafka.create('orders').write(large('a')).write(large('b')).write(large('c'))
  kafka.beforeFetch(2, () => log.truncate(1).elect().write('x y z'))
  await run()
  t.equal(await stored('orders'), '0:a 1:x,y,z')
})

t.test('a lost connection or a missing leader is awaited, but not forever', async t => {
  const { kafka, run, refuses, stored } = await openSite(t)
  const log = kafka.create('orders').write(large('a')).write(large('b'))
  kafka.beforeFetch(1, () => {
    let count = 0
    log.hasLeader = false
    kafka.intercept = () => {
      if (++count === 20) log.elect().hasLeader = true
      return count < 10 ? 'end' : undefined
    }
  })
  await run('--final')
  t.equal(await stored('orders'), '0:a 1:b')
  override(t, kafkaWaits, { outageMs: 20 })
  log.hasLeader = false
  await refuses(/cannot read partition 0 of orders, even after/)
})

t.test('a topic that is deleted during a run is left out, but not one that becomes hidden', async t => {
  const { kafka, store, run, refuses } = await openSite(t)
  const deleteMeanwhile = (): void => {
    kafka.create('orders').write('a')
    kafka.beforeFetch(0, () => kafka.topics.delete('orders'))
  }
  deleteMeanwhile()
  await run()
  t.notOk((await readManifest(store)).partitions.some(({ topic }) => topic === 'orders'))
  deleteMeanwhile()
  await refuses(/orders was deleted during the run/, '--final')
  const log = kafka.create('secret').write('a')
  kafka.beforeFetch(0, () => {
    log.elect()
    kafka.topics.get('secret')!.isHidden = true
  })
  await refuses(/may not read partition 0 of secret: it needs Read/)
  await refuses(/may not see the topic secret/)
})

t.test('a final import refuses a writer', async t => {
  const { kafka, refuses } = await openSite(t)
  const log = kafka.create('orders').write('a')
  kafka.beforeFetch(0, () => log.write('b'))
  await refuses(/written during the run \(orders-0\)/, '--final')
  await refuses(/--final cannot be used with --every/, '--final', '--every', '1h')
})

t.test('a managed Kafka may keep its sizes to itself, and have any id', async t => {
  const { kafka, store, run, stored } = await openSite(t)
  delete kafka.versions.describeLogDirs
  kafka.clusterId = 'eu/prod 1'
  kafka.create('orders').write('a')
  await run()
  t.equal(await stored('orders'), '0:a')
  t.has(await readManifest(store), { origin: 'kafka', isFinal: false, clusterId: 'eu_prod_1' })
})
