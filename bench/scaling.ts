/**
 * `npm run bench scaling`: what more cores than this machine has would do with one-record requests. It measures what
 * each step of a request costs here, and simulates up to 64 threads with these costs.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { countedAfterMs, countersOf } from '../test/support/programs/broker-metrics.ts'
import {
  benchOptions,
  figure,
  median,
  type Measurement,
  type Result,
  Results,
  seed,
  settleDisk,
  total,
  warmMemory
} from './harness.ts'
import { runLoad } from './raw-loader.ts'
import { simulate } from './scaling/arrivals.ts'
import { type CostLoad, costLoads, type Costs, costsOf, type Sample, type Samples } from './scaling/costs.ts'
import { dataFolder, startRingmq, type Subject } from '../test/support/programs/subjects.ts'

type Counts = Omit<Sample, 'cpuUs'>

const options = benchOptions()
/** With fewer, a partition of a single broker would move to the thread of its connections. */
const connectionsPerPartition = 8
const threadCounts = [1, 2, 4, 8, 16, 64]
const results = new Results('scaling', options)

const costs = costsOf(await measureAll())
console.log(
  `| ${Object.keys(costs).map(name => `${name} µs`).join(' | ')} |\n|${'---|'.repeat(Object.keys(costs).length)}\n| ${
    Object.values(costs).map(figure).join(' | ')
  } |`
)
for (const connectionsPerThread of [8, 64]) console.log(`\n${predictions(connectionsPerThread, costs)}`)
process.exit(0)

/** All brokers run at once, so that the loads take turns within each round. */
async function measureAll (): Promise<Samples> {
  const brokers = new Map<number, Subject>()
  const lines = new Map<string, Array<Result & Counts>>()
  try {
    for (let round = 0; round < options.rounds; round++) {
      for (const [name, wanted] of Object.entries(costLoads)) {
        const load = options.smoke
          ? { ...wanted, threads: Math.min(wanted.threads, 3), partitions: Math.min(wanted.partitions, 8) }
          : wanted
        const line = await results.measure('scaling', { load: name, ...load }, async () => {
          if (!brokers.has(load.threads)) brokers.set(load.threads, await start(load))
          return await measure(brokers.get(load.threads)!, name, load, round === 0)
        }, round)
        lines.set(name, [...lines.get(name) ?? [], line as Result & Counts])
      }
    }
  } finally {
    for (const broker of brokers.values()) await broker.stop()
  }
  return Object.fromEntries(Array.from(lines, ([name, rounds]) => {
    const of = (value: (line: Result & Counts) => number): number => median(rounds.map(value))
    return [name, {
      cpuUs: of(line => total(line.cpuPerMillion)!),
      writes: of(line => line.writes),
      hops: of(line => line.hops),
      bells: of(line => line.bells),
      links: rounds[0]!.links
    }]
  })) as Samples
}

async function start ({ threads, addresses }: CostLoad): Promise<Subject> {
  return await startRingmq({
    flush: 'os',
    threads,
    threadAddresses: addresses,
    flags: ['--thread-placement', 'spread'],
    dataDir: dataFolder(`scaling-${threads}`)
  })
}

/** The topic stays, and with it the thread whose compiler has seen this load. */
async function measure (
  broker: Subject,
  topic: string,
  { threads, addresses, connections, partitions }: CostLoad,
  isFirst: boolean
): Promise<Measurement & Counts> {
  const requests = options.smoke ? 1000 : connections === 1 ? 25_000 : 100_000
  const warmupRequests = isFirst ? requests : requests / 10
  if (!options.smoke) {
    settleDisk()
    warmMemory((warmupRequests + requests) * 1200)
  }
  const before = await countersOf(broker)
  const measured = await runLoad({
    load: 'produce',
    port: broker.port,
    serverPid: broker.server.pid,
    topic,
    keepTopic: true,
    partitions,
    valueBytes: 1024,
    connections,
    inFlight: 1,
    warmupRequests,
    requests,
    secondsMax: 10
  })
  if (threads > 1 && !addresses) await sleep(countedAfterMs)
  const after = await countersOf(broker)
  const grown = (name: string): number => after(name) - before(name)
  const each = (name: string): number => grown(name) / grown('appended_batches_total')
  return {
    ...measured,
    writes: each('group_commit_bytes_count'),
    hops: each('ring_messages_total') / 2,
    bells: each('doorbell_rings_total'),
    links: threads - 1
  }
}

function predictions (connectionsPerThread: number, costs: Costs): string {
  const predict = (threads: number, addresses: boolean): ReturnType<typeof simulate> =>
    simulate({
      threads,
      addresses,
      connectionsPerThread,
      partitionsPerThread: connectionsPerThread / connectionsPerPartition,
      roundTripUs: 100,
      requestsPerThread: options.smoke ? 200 : 10_000,
      seed
    }, costs)
  const one = predict(1, false)
  const rows = threadCounts.map(threads => [
    threads,
    ...[false, true].flatMap(addresses => {
      const { requestsPerSecond, cpuUs } = predict(threads, addresses)
      return [requestsPerSecond, requestsPerSecond / one.requestsPerSecond, cpuUs].map(figure)
    })
  ])
  const head = [
    `threads, ${connectionsPerThread} connections each`,
    'requests/s',
    "÷ one thread's",
    'CPU µs',
    'with addresses: requests/s',
    "÷ one thread's",
    'CPU µs'
  ]
  return [`| ${head.join(' | ')} |`, `|${'---|'.repeat(head.length)}`, ...rows.map(row => `| ${row.join(' | ')} |`)]
    .join('\n')
}
