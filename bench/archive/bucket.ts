/**
 * `npm run bench bucket -- [--base COMMIT|FOLDER] [--rounds N] [--delay MS] [--size MB] [--servers base|ringmq]`: the
 * archive on SeaweedFS, where each request waits 65 ms, beside an earlier version. Each broker sees 512 MiB of memory.
 *
 * One consumer reads 80 small segments, whose folder has over 1,000 objects. One partition then uploads 256 MB. At
 * last, three partitions upload beside a reader of the archive, which takes the most memory.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { offsetQuery } from '../../src/actors/partition/messages.ts'
import { forEach } from '../../src/base/overlap.ts'
import { seededRandom } from '../../src/base/prng.ts'
import { RingMQ } from '../../src/client/index.ts'
import { objectName } from '../../src/protocol/domain/archive.ts'
import { nextOffsetOf } from '../../src/protocol/record/record-batch.ts'
import { batchesOf } from '../../src/storage/objects/batches.ts'
import { openStore } from '../../src/storage/objects/open-store.ts'
import { startSeaweed } from '../../test/backup/seaweed.ts'
import { append, createTopic, fetchFrom, offsetAt } from '../../test/broker/requests.ts'
import { checkOut } from '../../test/support/earlier-commit.ts'
import { projectRoot } from '../../test/support/folders.ts'
import { memoryOfProcess } from '../../test/support/process-stats.ts'
import { startRingmq } from '../../test/support/programs/subjects.ts'
import { RawClient } from '../../test/support/raw-client.ts'
import { until } from '../../test/support/until.ts'
import { recordBatch } from '../../test/support/wire/wire.ts'
import { benchOptions, figure, median, seed, takeCount, takeOption, wants } from '../harness.ts'
import { recordRound } from '../published/rounds.ts'

const base = takeOption('--base') ?? 'b8a61d40'
const delayMs = takeCount('--delay') ?? 65
const rounds = takeCount('--rounds') ?? 1
const size = takeCount('--size') ?? 256
const { servers, smoke } = benchOptions()
const [MiB, dayMs] = [1 << 20, 86_400_000]
const [smallSegments, leftovers, largeBatches] = smoke ? [4, 4, 16] : [80, 900, size]
const random = seededRandom(seed)
const batchOf = (count: number, timestamp: number) =>
  recordBatch({ count, valueBytes: 1000, timestamp, random: () => random.next() })
const large = batchOf(1000, Date.now())

interface Request {
  readonly path: string
  readonly beganMs: number
  readonly endedMs: number
}

const seaweed = await startSeaweed()
/** The requests are in the order of their ends. */
const link = { delayMs: 0, requests: [] as Request[] }
const proxy = createServer(async (incoming, response) => {
  const [{ method, url: path = '', headers }, beganMs] = [incoming, performance.now()]
  response.on('finish', () => link.requests.push({ path, beganMs, endedMs: performance.now() }))
  await sleep(link.delayMs)
  const forwarded = request({ host: '127.0.0.1', port: seaweed.port, method, path, headers }, upstream => {
    upstream.pipe(response.writeHead(upstream.statusCode!, upstream.headers))
  })
  incoming.pipe(forwarded).on('error', () => response.destroy())
}).listen(0, '127.0.0.1')
await once(proxy, 'listening')

/** Returns the longest series of requests for a topic's objects that do not overlap, and the time of them all. */
async function observe (topicId: string, work: () => Promise<void>) {
  Object.assign(link, { delayMs, requests: [] })
  await work()
  const all = link.requests.filter(({ path }) => path.split('?')[0]!.includes(topicId) && !path.includes('/notes/'))
  // An upload ends with the check of its last write. Later requests belong to local retention.
  const lastWrite = all.findLastIndex(({ path }) => path.includes('PutObject'))
  const requests = lastWrite < 0 ? all : all.slice(0, lastWrite + 2)
  let [inRow, lastMs] = [0, 0]
  for (const { beganMs, endedMs } of requests) if (beganMs >= lastMs) [inRow, lastMs] = [inRow + 1, endedMs]
  return { inRow, ms: requests.at(-1)!.endedMs - Math.min(...requests.map(({ beganMs }) => beganMs)) }
}

/** Fills the folder of the latest chunk with objects like those that interrupted uploads leave. */
async function addLeftovers (): Promise<void> {
  const { path } = link.requests.findLast(({ path }) => path.includes('.log?'))!
  const store = await openStore(`s3:/${path.slice(0, path.lastIndexOf('/'))}`, { env: seaweed.env })
  const names = Array.from({ length: leftovers }, (_, at) => objectName(0, 1, String(at).padStart(16, '0'), 'log'))
  await forEach(names, 8, name => store.put(name, [Buffer.alloc(1)])).finally(() => store.close())
}

/** Writes batches that fill whole segments to each partition of a new topic, which is not tiered yet. */
async function prepare (raw: RawClient, client: RingMQ, name: string, partitions: number, segments: Uint8Array[][]) {
  const bytes = segments[0]!.length * segments[0]![0]!.length
  const config = { 'segment.bytes': `${Math.max(65536, bytes + 4096)}`, 'retention.ms': `${3650 * dayMs}` }
  const id = await createTopic(raw, name, partitions, config)
  let end = 0
  for (let partition = 0; partition < partitions; partition++) {
    for (const batch of segments.flat()) assert.equal((await append(raw, name, partition, batch)).errorCode, 0)
    end = (await append(raw, name, partition, large)).baseOffset
  }
  const upload = async (): Promise<void> => {
    await client.admin().alterTopic(name, { 'remote.storage.enable': 'true', 'local.retention.bytes': '1' })
    for (let partition = 0; partition < partitions; partition++) {
      await until(async () => {
        await sleep(100)
        return (await offsetAt(raw, name, offsetQuery.earliestLocal, { partition })).offset >= end
      })
    }
  }
  const read = async (): Promise<void> => {
    for (let offset = 0; offset < end;) {
      const { topics } = await fetchFrom(raw, [{ topic: name, offset, bytes: MiB }], { maxWaitMs: 500 })
      const { errorCode, records } = topics[0]!.partitions[0]!
      assert.equal(errorCode, 0)
      for (const batch of batchesOf(records!)) offset = nextOffsetOf(batch, 0)
    }
  }
  return { id, upload, read }
}

async function measure (root: string): Promise<Record<string, number>> {
  link.delayMs = 0
  const broker = await startRingmq({
    root,
    flush: 'os',
    node: [process.execPath, '--require', join(projectRoot, 'test/system/crash/small-container.cjs')],
    flags: ['--archive-store', seaweed.url, '--jobs-port', '0'],
    env: { ...seaweed.env, AWS_ENDPOINT_URL: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` }
  })
  const address = `127.0.0.1:${broker.port}`
  const [raw, client] = [await RawClient.connect(address), new RingMQ({ brokers: address })]
  try {
    // Segments whose dates lie this far apart each get an extent of their own.
    const dates = Array.from({ length: smallSegments }, (_, at) => Date.now() - (smallSegments - at) * 40 * dayMs)
    const quiet = await prepare(raw, client, 'quiet', 1, dates.map(date => [batchOf(40, date)]))
    await quiet.upload()
    await addLeftovers()
    const small = await observe(quiet.id, quiet.read)
    const busy = await prepare(raw, client, 'busy', 1, [Array(largeBatches).fill(large)])
    const wide = await prepare(raw, client, 'wide', 3, [Array(Math.ceil(largeBatches / 4)).fill(large)])
    const peakMiB = (): number => memoryOfProcess(broker.server.pid).peakRssBytes / MiB
    const beforeMiB = peakMiB()
    const [upload, read] = [await observe(busy.id, busy.upload), await observe(busy.id, busy.read)]
    await Promise.all([wide.upload(), busy.read()])
    return {
      'reading small segments, round trips in a row': small.inRow,
      'reading small segments, ms': small.ms,
      'uploading, round trips in a row': upload.inRow,
      'uploading, MB/s': largeBatches * large.length / 1000 / upload.ms,
      'reading, round trips in a row': read.inRow,
      'reading, MB/s': largeBatches * large.length / 1000 / read.ms,
      'peak memory before the large uploads, MiB': beforeMiB,
      'peak memory, MiB': peakMiB()
    }
  } finally {
    raw.close()
    await client.close()
    await broker.stop()
  }
}

try {
  const roots = { base: existsSync(base) ? resolve(base) : checkOut(base), ringmq: projectRoot }
  const sides = Object.entries(roots).filter(([name]) => wants(servers, name)).map(([name, root]) => ({
    name,
    root,
    results: [] as Array<Record<string, number>>
  }))
  for (let round = 0; round < rounds; round++) {
    for (const { name, root, results } of round % 2 === 0 ? sides : sides.toReversed()) {
      results.push(await measure(root))
      console.error(name, results.at(-1))
      recordRound('bucket', name, results.at(-1)!)
    }
  }
  console.log(`| | ${sides.map(({ name }) => name).join(' | ')} | ratio |\n|${'---|'.repeat(sides.length + 2)}`)
  for (const name of Object.keys(sides[0]!.results[0]!)) {
    const values = sides.map(({ results }) => median(results.map(result => result[name]!)))
    console.log(`| ${name} | ${[...values, values.at(-1)! / values[0]!].map(figure).join(' | ')} |`)
  }
} finally {
  await seaweed.close()
}
process.exit(0)
