/**
 * `npm run bench cold-reads -- [cpu] [partitions] [latency] [hung] [--rounds N] [--flush os|always] [--threads N]`:
 * what reads of archived messages cost, and what they do to live messages. Each part takes under three minutes.
 *
 * - `cpu` reads 1 GiB from a folder store and from local files, in alternating rounds.
 * - `partitions` reads 200 partitions of 10 MiB in one consumer, and counts the downloaded bytes.
 * - `latency` sends 1,000 live messages a second alone, and beside 50 MB/s of local and of cold reads.
 * - `hung` sends them alone, and while readers wait for an S3 server that never responds.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { offsetQuery } from '../src/actors/partition/messages.ts'
import { seededRandom } from '../src/base/prng.ts'
import { batchBytesOf, nextOffsetOf, recordCountOf } from '../src/protocol/record/record-batch.ts'
import { append, createTopic, fetchFrom, offsetAt, whenLed } from '../test/broker/requests.ts'
import { RawClient } from '../test/support/raw-client.ts'
import { until } from '../test/support/until.ts'
import { countersOf } from '../test/support/programs/broker-metrics.ts'
import {
  benchOptions,
  figure,
  median,
  seed,
  settleDisk,
  takeCount,
  takeOption,
  total,
  wants,
  warmMemory
} from './harness.ts'
import { Fetcher, forRecords } from './loads/fetch.ts'
import { cpuOfProcess, cpuOfThreads, memoryOfProcess } from '../test/support/process-stats.ts'
import { recordRound } from './published/rounds.ts'
import { runLoad } from './raw-loader.ts'
import { type Flush, type RingmqOptions, startRingmq, type Subject } from '../test/support/programs/subjects.ts'
import { fetchRequest, recordBatch } from '../test/support/wire/wire.ts'

const flush = (takeOption('--flush') ?? 'os') as Flush
const threads = takeCount('--threads') ?? 1
const { names, rounds, smoke } = benchOptions()
const MiB = 1 << 20
const random = seededRandom(seed)
const batchRecords = 128
const batch = recordBatch({ count: batchRecords, valueBytes: 1000, timestamp: Date.now(), random: () => random.next() })

interface Topic {
  readonly name: string
  readonly ends: readonly number[]
  readonly batches: number
}

const print = (name: string, ...values: number[]): void =>
  console.log(`| ${name} | ${values.map(figure).join(' | ')} |`)
const connect = ({ port }: Subject): Promise<RawClient> => RawClient.connect(`127.0.0.1:${port}`)
const downloaded = async (broker: Subject): Promise<number> =>
  (await countersOf(broker))('archive_received_bytes_total')

async function withBroker<Result> (work: (broker: Subject) => Promise<Result>, more?: Partial<RingmqOptions>) {
  const broker = await startRingmq({ flush, threads, ...more })
  return await work(broker).finally(() => broker.stop())
}

/** Fills a topic. If it is named `cold`, this waits until only the archive has its messages. */
async function fill (broker: Subject, name: 'cold' | 'local', partitions: number, bytes: number): Promise<Topic> {
  const client = await connect(broker)
  const batches = Math.ceil((smoke ? 2 * MiB : bytes) / batch.length)
  const tiered = { 'remote.storage.enable': 'true', 'local.retention.bytes': '1' }
  await createTopic(client, name, partitions, {
    'segment.bytes': `${batches * batch.length + 4096}`,
    ...name === 'cold' && tiered
  })
  const ends: number[] = []
  for (let partition = 0; partition < partitions; partition++) {
    // One further batch closes the segment.
    for (let sent = 0; sent <= batches; sent++) {
      const { errorCode, baseOffset } = await append(client, name, partition, batch)
      assert.equal(errorCode, 0)
      if (sent < batches) ends[partition] = baseOffset + batchRecords
    }
  }
  for (const [partition, end] of name === 'cold' ? ends.entries() : []) {
    await until(async () => (await offsetAt(client, name, offsetQuery.earliestLocal, { partition })).offset >= end)
  }
  client.close()
  settleDisk()
  return { name, ends, batches: partitions * batches }
}

/** Reads all partitions once, and yields the size of each response. */
async function* responsesOf ({ port }: Subject, { name, ends, batches }: Topic): AsyncGenerator<number> {
  const fetcher = await Fetcher.connect(port)
  const positions = new Map(ends.map((_, partition) => [partition, 0]))
  let messages = 0
  while (positions.size > 0) {
    const parts = Array.from(positions, ([partition, offset]) => ({ partition, offset }))
    const response = await fetcher.fetch(fetchRequest(name, parts, MiB, 500))
    forRecords(response, (partition, records) => {
      for (let at = 0; at < records.length; at += batchBytesOf(records, at)) {
        messages += recordCountOf(records, at)
        // As in Kafka's clients, a partition that was served comes last in the next request.
        positions.delete(partition)
        if (nextOffsetOf(records, at) < ends[partition]!) positions.set(partition, nextOffsetOf(records, at))
      }
    })
    yield response.length
  }
  fetcher.close()
  assert.equal(messages, batches * batchRecords)
}

/** Returns the CPU seconds per GB of the partitions' threads and of the whole broker, and the speed in MB/s. */
async function measureRead (broker: Subject, topic: Topic): Promise<number[]> {
  const { pid } = broker.server
  const used = (): number[] => [
    [...cpuOfThreads(pid)].reduce((sum, [name, cpu]) => sum + (name.includes('reactor') ? total(cpu)! : 0), 0),
    total(cpuOfProcess(pid))!
  ]
  const [before, startedAt, bytes] = [used(), performance.now(), topic.batches * batch.length]
  await Array.fromAsync(responsesOf(broker, topic))
  return [
    ...used().map((after, i) => (after - before[i]!) * 1e9 / bytes),
    bytes / 1000 / (performance.now() - startedAt)
  ]
}

/** Prints the medians of each kind, and those of its ratios to the first kind within a round. */
async function compare (columns: string[], kinds: Record<string, () => Promise<number[]>>): Promise<void> {
  const entries = Object.entries(kinds).map(([name, measure]) => ({ name, measure, results: [] as number[][] }))
  for (let round = 0; round < rounds; round++) {
    for (const { name, measure, results } of round % 2 === 0 ? entries : entries.toReversed()) {
      const values = await measure()
      recordRound('cold-reads', name, Object.fromEntries(columns.map((column, i) => [column, values[i]])))
      results.push(values)
    }
  }
  console.log(`\n| | ${columns.join(' | ')} |\n|${'---|'.repeat(columns.length + 1)}`)
  const [base, ...others] = entries
  for (const { name, results } of entries) print(name, ...columns.map((_, i) => median(results.map(one => one[i]!))))
  for (const { name, results } of others) {
    print(
      `${name} / ${base!.name}`,
      ...columns.map((_, i) => median(results.map((one, at) => one[i]! / base!.results[at]![i]!)))
    )
  }
}

const latencyColumns = ['median, ms', '99th percentile, ms']
let liveTopics = 0

/** Measures live messages in another process, while this one repeats `step`. */
async function measureLive ({ port, server }: Subject, step?: () => Promise<unknown>): Promise<number[]> {
  const ended = new AbortController()
  const counts = smoke ? { warmupMessages: 10, messages: 50 } : { warmupMessages: 1000, messages: 5000 }
  const target = { port, serverPid: server.pid, topic: `live-${liveTopics++}` }
  const live = runLoad({ load: 'latency', ...target, ...counts, valueBytes: 1024, perSecond: 1000 }).finally(() =>
    ended.abort()
  )
  while (!ended.signal.aborted) await (step?.() ?? live)
  const { p50, p99 } = (await live).latencyMs!
  return [p50, p99]
}

/** Returns a measurement beside a reader at 50 MB/s, which continues where it stopped in the previous round. */
function besideReader (broker: Subject, topic: Topic): () => Promise<number[]> {
  let responses = responsesOf(broker, topic)
  return async () => {
    const startedAt = performance.now()
    let dueAt = startedAt
    const result = await measureLive(broker, async () => {
      const { done, value: bytes } = await responses.next()
      if (done === true) responses = responsesOf(broker, topic)
      else await sleep(Math.max(0, (dueAt += bytes / 50_000) - performance.now()))
    })
    return [...result, 50 * (dueAt - startedAt) / (performance.now() - startedAt)]
  }
}

if (wants(names, 'cpu') || wants(names, 'latency')) {
  await withBroker(async broker => {
    // This is twice the size of the cache, so every pass downloads everything again.
    const [local, cold] = [await fill(broker, 'local', 1, 1024 * MiB), await fill(broker, 'cold', 1, 1024 * MiB)]
    if (!smoke) warmMemory(2048 * MiB)
    for (const topic of [local, cold]) await measureRead(broker, topic)
    if (wants(names, 'cpu')) {
      await compare(["CPU s/GB on the partition's thread", 'CPU s/GB in all', 'MB/s'], {
        local: () => measureRead(broker, local),
        cold: () => measureRead(broker, cold)
      })
    }
    if (!wants(names, 'latency')) return
    await measureLive(broker)
    await compare([...latencyColumns, 'MB/s read'], {
      alone: () => measureLive(broker),
      'beside local reads': besideReader(broker, local),
      'beside cold reads': besideReader(broker, cold)
    })
  })
}

if (wants(names, 'partitions')) {
  await withBroker(async broker => {
    const topic = await fill(broker, 'cold', smoke ? 4 : 200, 10 * MiB)
    const before = await downloaded(broker)
    const [, , speed] = await measureRead(broker, topic)
    console.log(`\n| ${topic.ends.length} cold partitions | |\n|---|---|`)
    print('downloaded bytes / size', (await downloaded(broker) - before) / topic.batches / batch.length)
    print('MB/s', speed!)
    print('peak memory, MiB', memoryOfProcess(broker.server.pid).peakRssBytes / MiB)
  })
}

if (wants(names, 'hung')) {
  const { name, ends } = await withBroker(broker => fill(broker, 'cold', smoke ? 4 : 50, MiB))
  const silent = createServer(socket => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1')
  await once(silent, 'listening')
  const AWS_ENDPOINT_URL = `http://127.0.0.1:${(silent.address() as AddressInfo).port}`
  const env = { AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID: 'bench', AWS_SECRET_ACCESS_KEY: 'bench', AWS_REGION: 'us-east-1' }
  // Requests to a hung store outlast their readers, so each measurement has a broker of its own.
  const measure = (hangs: boolean) => () =>
    withBroker(async broker => {
      const client = await connect(broker)
      await whenLed(client, name)
      const read = () => fetchFrom(client, ends.map((_, partition) => ({ topic: name, partition })), { maxWaitMs: 500 })
      await measureLive(broker)
      return await measureLive(broker, hangs ? read : undefined)
    }, { keepData: true, ...hangs && { env, flags: ['--archive-store', 's3://bench/archive'] } })
  await compare(latencyColumns, { alone: measure(false), 'beside a hung store': measure(true) })
}
process.exit(0)
