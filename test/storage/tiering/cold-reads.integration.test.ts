/** Fetches, searches and share groups on a single broker whose messages are only in the archive. */
import { existsSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { coldLimits } from '../../../src/actors/partition/archive/cold-cache.ts'
import { offsetQuery } from '../../../src/actors/partition/messages.ts'
import { startBroker } from '../../../src/broker/broker.ts'
import { readLag } from '../../../src/client/admin/group-lag.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { RingMQ } from '../../../src/client/index.ts'
import { coldFolderOf } from '../../../src/storage/disk/data-directory.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { openClient, temporaryFolder } from '../../broker/kit.ts'
import {
  append,
  batchOf,
  createTopic,
  deleteTopic,
  fetchFrom,
  offsetAt,
  openFetchSession,
  partitionsOf,
  recordsIn,
  whenLed
} from '../../broker/requests.ts'
import { runHere } from '../../cli/in-process.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { fetchOne, openHelper, untilLocalStart, valuesFrom } from './cold-kit.ts'
import { connect, fill, kcatNumbers, numbers, objectsIn, openTieredBroker, tiered, untilCold } from './kit.ts'

const cacheBytes = 1 << 20
const texts = (count: number, first = 0): string[] => numbers(count, first).map(String)
const sum = (values: number[]): number => values.reduce((a, b) => a + b, 0)
const sizesIn = (dataDir: string): number[] =>
  globSync('*', { cwd: coldFolderOf(dataDir) })
    .map(name => statSync(join(coldFolderOf(dataDir), name), { throwIfNoEntry: false })?.size ?? 0)

t.test('one thread', async t => {
  const helper = await openHelper(t, 20_000)
  override(t, coldLimits, { searchMs: 25_000, datingMs: 25_000, deletionMs: 25_000 })
  const dataDir = await temporaryFolder(t)
  const options = { dataDir, port: 0, threads: 1, loggingLevel: 'fatal', archiveCacheBytes: cacheBytes } as const
  const broker = await startBroker(options, { runsHere: true })
  t.teardown(() => broker.close())
  const [client, raw, other] = [connect(t, broker.address), await openClient(t, broker), await openClient(t, broker)]
  const plain = ['slow', 'session', 'evicted', 'damaged', 'lost', 'full', 'deleted', 'glanced', 'disabled']
  const ids = new Map<string, string>()
  const config = { ...tiered, 'retention.ms': '-1', 'max.message.bytes': '4000000' }
  for (const name of [...plain, 'times', 'lagging', 'aborts', 'huge', 'shared']) {
    ids.set(name, await createTopic(raw, name, 1, config))
  }
  await createTopic(raw, 'live', 1, { 'retention.ms': '-1' })
  for (const name of plain) await fill(client, name, 200)

  // The timestamps are out of order. The largest one is in the archive twice, and a smaller peak follows it.
  const peaks = new Map([[11, 9000], [61, 9000], [90, 8000]])
  const timed: Array<{ offset: number, timestamp: number }> = []
  for (const batch of numbers(50)) {
    const timestamps = numbers(4, 4 * batch).map(n => peaks.get(n) ?? 1000 + 10 * n + n * 7919 % 300)
    const records = timestamps.map(timestamp => ({ value: ' '.repeat(1000), timestampDelta: timestamp - 1000 }))
    const { baseOffset } = await append(raw, 'times', 0, buildBatch({ records, timestamp: 1000 }))
    await append(raw, 'lagging', 0, buildBatch({ records, timestamp: 1000 }))
    timed.push(...timestamps.map((timestamp, i) => ({ offset: baseOffset + i, timestamp })))
  }

  const sent: string[] = []
  const producer = client.producer({ transactionalId: 'aborts' })
  for (const [index, count] of [1, 30, 2, 1, 12, 3, 1, 40].entries()) {
    await producer.transaction(async transaction => {
      for (const n of numbers(count)) {
        sent.push(`${index % 2 === 0 ? 'kept' : 'aborted'} ${index} ${n}`)
        await transaction.send({ topic: 'aborts', value: sent.at(-1)!.padEnd(4000) })
      }
      if (index % 2 === 1) throw new RangeError()
    }).catch(error => t.type(error, RangeError))
  }

  for (const value of texts(3)) await append(raw, 'huge', 0, batchOf([value.padEnd(2 * cacheBytes)]))
  for (const n of numbers(100)) {
    const records = [{ key: `${n % 5}`, value: `${n}`.padEnd(3000) }]
    await append(raw, 'shared', 0, buildBatch({ records, timestamp: Date.now() }))
  }
  for (const name of ids.keys()) await untilLocalStart(raw, name, { huge: 2, aborts: 70, shared: 70 }[name] ?? 120)

  const untilDownload = (topic: string) => until(() => downloadsOf(topic).length > 0)
  const downloadsOf = (topic: string) => helper.downloads.filter(({ folder }) => folder.startsWith(ids.get(topic)!))
  const offsetOf = async (topic: string, timestamp: number) =>
    (await offsetAt(raw, topic, timestamp, { version: 11 })).offset

  await t.test('a fetch waits for a slow download beyond its own limit, unless a live message arrives', async t => {
    const release = helper.hold()
    const mixed = fetchFrom(raw, [{ topic: 'slow' }, { topic: 'live' }], { minBytes: 1e6 })
    await untilDownload('slow')
    await append(other, 'live', 0, batchOf(['now']))
    t.same(
      [...partitionsOf(await mixed).values()].map(({ errorCode, records }) => [errorCode, recordsIn(records).length]),
      [[0, 0], [0, 1]]
    )
    const cold = fetchOne(raw, { topic: 'slow' })
    await offsetAt(other, 'live', offsetQuery.latest)
    release()
    t.equal(recordsIn((await cold).records)[0]?.offset, 0)
  })

  await t.test('the end of a download wakes a fetch session', async t => {
    const next = await openFetchSession(raw, [{ topic: 'live', offset: 1 }])
    const release = helper.hold()
    t.match(await next([{ topic: 'session' }]), [{ errorCode: 0, logStartOffset: 0, records: { length: 0 } }])
    const woken = next([], { maxWaitMs: 300_000 })
    await untilDownload('session')
    release()
    t.equal(recordsIn((await woken)[0]!.records)[0]?.offset, 0)
  })

  await t.test("a group's lag needs no download, unless its age must be exact", async t => {
    const cluster = new Cluster({ brokers: [broker], timeoutMs: 60_000 })
    t.teardown(() => cluster.close())
    const [nowMs, { offset, timestamp }] = [10_000, timed[10]!]
    const lagOf = async (exactAges: boolean) =>
      (await readLag(cluster, [{ topic: 'lagging', partition: 0, committed: offset }], nowMs, exactAges)).partitions[0]!
    t.has(await lagOf(false), { lagSeconds: (nowMs - peaks.get(11)!) / 1000, isAgeEstimated: true })
    t.equal(downloadsOf('lagging').length, 0)
    t.equal((await lagOf(true)).lagSeconds, (nowMs - timestamp) / 1000)
  })

  await t.test('a look at one message downloads one chunk', async t => {
    t.equal(recordsIn((await fetchOne(raw, { topic: 'glanced', bytes: 4096 })).records)[0]?.offset, 0)
    t.equal(downloadsOf('glanced').length, 1)
  })

  await t.test('a search in a hung store asks for a retry, and the SDK reports no end', async t => {
    override(t, coldLimits, { searchMs: 100 })
    const release = helper.hold()
    const fetched = client.reader({ topic: 'times' }).fetch({ partition: 0, offset: 0 })
    t.match(await offsetAt(raw, 'times', 0), { errorCode: ErrorCode.OFFSET_NOT_AVAILABLE })
    // This fetch begins after the SDK's, so that one comes back empty too.
    await untilDownload('times')
    t.match(await fetchOne(raw, { topic: 'times' }), { errorCode: 0, records: { length: 0 } })
    release()
    t.equal((await fetched).messages[0]?.offset, 0)
  })

  await t.test('a cold file that is gone between plan and read is downloaded again', async t => {
    override(t, coldLimits, { ageMsMax: 200 })
    override(t, helper, { onDownloaded: ({ path }) => path === downloadsOf('evicted')[0]!.path && rmSync(path) })
    t.same(await valuesFrom(raw, { topic: 'evicted' }), texts(200))
  })

  await t.test('a local file that is deleted between plan and read is replaced by its chunk', async t => {
    const id = await createTopic(raw, 'leaving', 1, config)
    await append(raw, 'leaving', 0, batchOf(['0']))
    const fetched = fetchFrom(other, [{ topic: 'leaving' }, { topic: 'live', offset: 1 }], {
      minBytes: 50_000,
      maxWaitMs: 300_000
    })
    await client.admin().alterTopic('leaving', { 'local.retention.ms': '1' })
    await untilCold([dataDir], id, 0)
    await append(raw, 'live', 0, batchOf([' '.repeat(50_000)]))
    t.match(partitionsOf(await fetched).get('leaving/0'), { errorCode: 0, logStartOffset: 0 })
    t.same(await valuesFrom(other, { topic: 'leaving' }), ['0'])
  })

  await t.test('a damaged or missing chunk is an error until it is back, and is never skipped', async t => {
    override(t, coldLimits, { retry: { firstMs: 1, msMax: 1 } })
    const path = objectsIn(helper.folder).find(path => path.includes(ids.get('damaged')!))!
    const intact = readFileSync(path)
    for (const damage of [() => writeFileSync(path, intact.with(100, 1)), () => rmSync(path)]) {
      damage()
      t.match(await offsetAt(raw, 'damaged', 0), { errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
      t.match(await fetchOne(raw, { topic: 'damaged' }), { errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
    }
    t.same(await valuesFrom(raw, { topic: 'damaged', offset: 40 }), texts(160, 40), 'the other chunks are served')
    writeFileSync(path, intact)
    t.same(await kcatNumbers(broker.address, 'damaged'), numbers(200))
  })

  await t.test('the CLI and the SDK name a chunk that stays missing, despite empty responses between its errors', async t => {
    override(t, coldLimits, { retry: { firstMs: 1200, msMax: 1200 } })
    rmSync(objectsIn(helper.folder).find(path => path.includes(ids.get('lost')!))!)
    const message = /cannot read offset 0 in partition 0 of lost from its disk or archive; see the log of broker \d/
    const args = [
      'consume',
      'lost',
      '--from',
      'earliest',
      '--count',
      '1',
      '--timeout',
      '4s',
      '--broker',
      broker.address
    ]
    const impatient = new RingMQ({ brokers: broker.address, timeout: 4000 })
    t.teardown(() => impatient.close())
    t.match((await runHere(t, args)).stderr, message)
    const { promise: reported, resolve: onError } = Promise.withResolvers<unknown>()
    Array.fromAsync(impatient.reader({ topic: 'lost', onError })).catch(onError)
    t.match(await reported, { code: 'KAFKA_STORAGE_ERROR', message })
  })

  await t.test('aborted transactions that span chunks, or end in the local log, reach no committed reader', async t => {
    for (const bytes of [1 << 20, 1]) {
      t.same(
        await valuesFrom(raw, { topic: 'aborts', bytes }, { isolationLevel: 1 }),
        sent.filter(one => one.startsWith('kept'))
      )
      t.same(await valuesFrom(raw, { topic: 'aborts', bytes }), sent)
    }
  })

  await t.test('a search finds the first remaining message after the start has moved into an archived batch', async t => {
    for (const deleted of [0, 13, 62, 91]) {
      await client.admin().deleteRecords('times', { 0: timed[deleted]!.offset })
      const left = timed.slice(deleted)
      const newest = Math.max(...left.map(({ timestamp }) => timestamp))
      const times = [0, ...numbers(25).map(n => 1000 + 97 * n), 8500, 9001, offsetQuery.maxTimestamp]
      t.match(
        await Promise.all(times.map(time => offsetAt(raw, 'times', time))),
        times.map(time => ({
          errorCode: 0,
          offset: -1,
          ...left.find(one => one.timestamp >= (time < 0 ? newest : time))
        }))
      )
    }
  })

  await t.test('a search that waits for a chunk returns no offset that is deleted meanwhile', async t => {
    override(t, coldLimits, { deletionMs: 0 })
    const release = helper.hold()
    const found = offsetAt(raw, 'deleted', 0)
    await untilDownload('deleted')
    const fetched = fetchOne(other, { topic: 'deleted' }, { maxWaitMs: 300_000 })
    await client.admin().deleteRecords('deleted', { 0: 45 })
    t.match(await fetched, { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE, logStartOffset: 45 })
    release()
    t.match(await found, { errorCode: 0, offset: 45 })
  })

  await t.test('ListOffsets names the local start, the last archived offset and the next one', async t => {
    const { earliest, earliestLocal, latestTiered, earliestPendingUpload } = offsetQuery
    const offsetsOf = (topic: string) =>
      Promise.all([earliest, earliestLocal, latestTiered, earliestPendingUpload].map(query => offsetOf(topic, query)))
    await createTopic(raw, 'new', 1, tiered)
    t.same(await offsetsOf('live'), [0, 0, -1, -1])
    t.same(await offsetsOf('new'), [0, 0, -1, 0])
    await until(async () => {
      const [start, local, last, next] = await offsetsOf('disabled')
      return start === 0 && local === next && last === next! - 1
    })
    const local = await offsetOf('disabled', earliestLocal)
    await valuesFrom(raw, { topic: 'disabled' })
    await client.admin().alterTopic('disabled', {
      'remote.storage.enable': 'false',
      'remote.log.delete.on.disable': 'true'
    })
    await until(async () => await offsetOf('disabled', earliest) > 0)
    t.same(await offsetsOf('disabled'), [local, local, -1, -1])
    t.match(
      await fetchOne(raw, { topic: 'disabled' }),
      { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE },
      'although it is downloaded'
    )
  })

  await t.test('a share group keeps the order of each key, repeats a failure and writes a dead letter', async t => {
    const handled: number[] = []
    const settings = { orderBy: 'key', start: 'earliest', retries: 1, backOff: '10ms', onError: () => {} } as const
    const consumer = client.shareConsumer({ group: 'workers', topics: ['shared'], ...settings })
    const running = consumer.forEach(({ value, attempt }) => {
      const n = Number(String(value))
      if (n === 7 || (n === 3 && attempt === 1)) throw new Error('failed')
      handled.push(n)
    }, { concurrency: 5 })
    await until(() => handled.length >= 99)
    await consumer.close()
    await running
    const byKey = (all: number[]) => all.toSorted((a, b) => a % 5 - b % 5)
    t.same(byKey(handled), byKey(numbers(100).filter(n => n !== 7)))
    const { name } = (await client.admin().listTopics()).find(({ name }) => name.includes('dlq'))!
    t.same(await valuesFrom(raw, { topic: name }), ['7'])
  })

  await t.test('batches larger than the cache are served one at a time, even beside a stalled reader', async t => {
    override(t, coldLimits, { stayMs: 600 })
    await fetchOne(other, { topic: 'slow', bytes: 17_000 })
    const counts = new Set<number>()
    override(t, helper, {
      onDownloaded: ({ chunk }) => chunk.bytes > cacheBytes && counts.add(sizesIn(dataDir).length)
    })
    t.same(await valuesFrom(raw, { topic: 'huge' }), texts(3))
    t.same([...counts], [1])
  })

  await t.test('two readers at different places share one chunk of space on a nearly full disk', async t => {
    override(t, coldLimits, { freeBytesMin: Infinity, stayMs: 600 })
    await fetchOne(raw, { topic: 'full' })
    const counts = new Set<number>()
    override(t, helper, { onDownloaded: () => counts.add(sizesIn(dataDir).length) })
    const read = await Promise.all([
      valuesFrom(raw, { topic: 'full' }),
      valuesFrom(other, { topic: 'full', offset: 50 })
    ])
    t.same(read, [texts(200), texts(150, 50)])
    t.same([...counts], [1])
  })

  await t.test('a topic that is deleted during a download leaves no file', async t => {
    const release = helper.hold()
    helper.downloads.length = 0
    const fetched = fetchOne(other, { topic: 'slow' }, { maxWaitMs: 300_000 })
    await untilDownload('slow')
    await deleteTopic(raw, 'slow')
    t.not((await fetched).errorCode, 0)
    const written = new Promise(resolve => override(t, helper, { onDownloaded: resolve }))
    release()
    await written
    await until(() => !existsSync(downloadsOf('slow')[0]!.path))
  })
})

t.test('two threads', async t => {
  const helper = await openHelper(t, 128 * 1024)
  const options = { threads: 2, archiveCacheBytes: cacheBytes }
  const { broker, dataDir } = await openTieredBroker(t, options)
  const raw = await openClient(t, broker)
  const partitions = numbers(16)
  await createTopic(raw, 'wide', partitions.length, { ...tiered, 'segment.bytes': '330000', 'retention.ms': '-1' })
  await createTopic(raw, 'live', 1, { 'retention.ms': '-1' })
  for (const value of texts(9)) {
    await Promise.all(partitions.map(partition => append(raw, 'wide', partition, batchOf([value.padEnd(40_000)]))))
  }
  for (const partition of partitions) await untilLocalStart(raw, 'wide', 8, partition)

  await t.test('one consumer reads a live partition and more archived ones than fit into the cache', async t => {
    const read = partitions.map((): string[] => [])
    const from = () =>
      partitions.map(partition => ({ topic: 'wide', partition, offset: read[partition]!.length, bytes: 90_000 }))
    const release = helper.hold()
    for (const offset of numbers(3)) {
      await append(raw, 'live', 0, batchOf(['now']))
      const response = await fetchFrom(raw, [...from(), { topic: 'live', offset }], { maxWaitMs: 300_000 })
      t.same(recordsIn(partitionsOf(response).get('live/0')!.records), [{ offset, value: 'now' }])
    }
    const sizes: number[] = []
    helper.onDownloaded = () => sizes.push(sum(sizesIn(dataDir)))
    release()
    while (read.some(values => values.length < 9)) {
      for (const { index, records } of partitionsOf(await fetchFrom(raw, from(), { maxBytes: 200_000 })).values()) {
        read[index]!.push(...recordsIn(records).map(({ value }) => value.trim()))
      }
    }
    t.same(read, partitions.map(() => texts(9)))
    t.ok(Math.max(...sizes) <= cacheBytes, 'the files of both threads fit into the cache')
    t.ok(helper.downloads.length <= 1.1 * objectsIn(helper.folder).length, 'hardly any chunk is downloaded twice')
  })

  await t.test('a start removes the files of a crash, and serves the archive from its first response on', async t => {
    await broker.close()
    t.same(sizesIn(dataDir), [])
    writeFileSync(helper.downloads[0]!.path, 'left over')
    const next = await openClient(t, (await openTieredBroker(t, { ...options, dataDir })).broker)
    t.same(sizesIn(dataDir), [])
    await whenLed(next, 'wide')
    t.match(await offsetAt(next, 'wide', offsetQuery.earliest), { errorCode: 0, offset: 0 })
    t.same(await valuesFrom(next, { topic: 'wide', offset: 3 }), texts(6, 3))
  })
})
