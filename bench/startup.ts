/**
 * `npm run bench startup`: from exec to the first answered ApiVersions and Metadata (second start, so caches are
 * there), memory when idle, and memory after a load of 64 connections and one of large batches.
 * `--rows startup` leaves out those loads.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import {
  benchOptions,
  type BenchOptions,
  figure,
  median,
  type Measurement,
  printResults,
  type Result,
  Results,
  wants
} from './harness.ts'
import { Client } from '../test/support/wire/client.ts'
import { startKafka } from '../test/support/programs/kafka.ts'
import { recordRound } from './published/rounds.ts'
import { runLoad } from './raw-loader.ts'
import { answersKafka, dataFolder, startRingmq, type Subject } from '../test/support/programs/subjects.ts'

/** A thread frees the memory of its start once it has been idle for five seconds. */
const idleMs = 12_000

type Starter = (keepData: boolean) => Promise<Subject>

const starters: Record<string, Starter> = {
  ringmq: async keepData => await startRingmq({ flush: 'os', keepData, dataDir: dataFolder('ringmq-startup') }),
  kafka: async () => {
    const { server, port } = await startKafka(dataFolder('kafka-startup'), { answers: answersKafka })
    return { name: 'kafka', port, server, stop: async () => await server.stop() }
  }
}

/** The first start fills the caches and the data folder. */
async function prepare (start: Starter): Promise<void> {
  const first = await start(false)
  const client = await Client.connect(first.port)
  await client.createTopic('startup', 1)
  client.close()
  await runLoad({
    load: 'produce',
    port: first.port,
    serverPid: first.server.pid,
    topic: 'startup',
    keepTopic: true,
    valueBytes: 1024,
    connections: 1,
    inFlight: 1,
    warmupRequests: 0,
    requests: 100
  })
  await first.stop()
}

/** Starts the servers one after another, and lets them idle together. `bytes` is the memory that is then resident. */
async function measureStarts (names: readonly string[], waitMs: number): Promise<Measurement[]> {
  const subjects: Subject[] = []
  try {
    for (const name of names) subjects.push(await starters[name]!(true))
    // RingMQ starts first, and only it needs the whole wait.
    await sleep(Math.max(0, subjects.slice(1).reduce((leftMs, { server }) => leftMs - server.readyMs, waitMs)))
    return subjects.map(({ server: { memory, readyMs, cpu } }) => ({
      messages: 1,
      bytes: memory.rssBytes,
      seconds: readyMs / 1000,
      cpu,
      peakRssBytes: memory.peakRssBytes,
      checksum: 'ready'
    }))
  } finally {
    for (const subject of subjects) await subject.stop()
  }
}

/** Both loads that fill buffers, then the most memory that was ever resident. */
async function measurePeak (start: Starter, smoke: boolean): Promise<Measurement> {
  const subject = await start(false)
  const target = { port: subject.port, serverPid: subject.server.pid, valueBytes: 1024 } as const
  try {
    await runLoad({
      load: 'produce',
      ...target,
      topic: 'peak-requests',
      connections: 64,
      inFlight: 5,
      warmupRequests: 0,
      requests: smoke ? 320 : 300_000
    })
    await runLoad({
      load: 'produce',
      ...target,
      topic: 'peak-batches',
      connections: 8,
      partitions: 8,
      inFlight: 5,
      recordsPerBatch: 1000,
      warmupRequests: 0,
      requests: smoke ? 8 : 2000
    })
    return await runLoad({
      load: 'fetch',
      ...target,
      topic: 'peak-fetch',
      connections: 1,
      partitions: 8,
      maxBytes: 2 ** 20,
      messages: smoke ? 300 : 500_000,
      passes: 2
    })
  } finally {
    await subject.stop()
  }
}

/** Runs the rounds and returns a markdown table. */
export async function startupTable (
  results: Results,
  options: Pick<BenchOptions, 'smoke' | 'rounds'> & { readonly servers: readonly string[] },
  hasPeak = true
): Promise<string> {
  const lines = ['| server | ready (second start) | idle RSS | peak RSS under load |', '|---|---|---|---|']
  const names = Object.keys(starters).filter(name => options.servers.includes(name))
  for (const name of names) await prepare(starters[name]!)
  const rounds: Measurement[][] = []
  const startsOf = async (round: number): Promise<Measurement[]> => {
    rounds[round] ??= await measureStarts(names, options.smoke ? 10 : idleMs)
    return rounds[round]
  }
  for (const [index, name] of names.entries()) {
    const starts: Result[] = []
    for (let round = 0; round < options.rounds; round++) {
      const line = await results.measure(
        'startup',
        { server: name },
        async () => (await startsOf(round))[index]!,
        round
      )
      recordRound('startup', name, { seconds: line.seconds, 'idle MiB': line.bytes / 2 ** 20 })
      starts.push(line)
    }
    const peak = hasPeak
      ? await results.measure('peak-memory', { server: name }, () => measurePeak(starters[name]!, options.smoke))
      : undefined
    lines.push(
      `| ${name} | ${figure(median(starts.map(line => line.seconds)))} s | ${
        figure(median(starts.map(line => line.bytes)) / 2 ** 20)
      } MiB | ${figure((peak?.peakRssBytes ?? NaN) / 2 ** 20)} MiB |`
    )
  }
  return lines.join('\n')
}

if (import.meta.main) {
  const options = benchOptions()
  const results = new Results('startup', options)
  const servers = options.servers.length > 0 ? options.servers : ['ringmq']
  console.log(await startupTable(results, { ...options, servers }, wants(options.rows, 'peak-memory')))
  printResults(results.lines.filter(line => line.bench === 'peak-memory'))
  process.exit(0)
}
