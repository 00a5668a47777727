/**
 * `npm run bench cluster [-- --rows R,… --servers S,… --rounds N --threads N --again --smoke --root DIR]`: three
 * servers on one machine, RingMQ beside Kafka and, for throughput, NATS. Servers are measured one after the other, each
 * warmed first; figures of the others are kept for the machine (bench/cluster/figures.ts). `--partitions N` and
 * `--seconds N` size the cases `thousands` and `distant-…`, and `--failures N` the cases `failover-…`.
 */
import { fileURLToPath } from 'node:url'
import { enterNamespaces, isInside } from '../../test/support/namespaces.ts'
import { benchOptions, type Settings, takeCount, takeOption, wants } from '../harness.ts'
import type { Flush } from '../../test/support/programs/subjects.ts'
import { delayed, distant } from './distant.ts'
import { electionStorm, type Failure, failOver } from './failover.ts'
import { Figures, markdownTable, type ServerName, type Values } from './figures.ts'
import { groupFailover, idleGroups, rebalance } from './groups.ts'
import { startKafkaCluster } from './kafka-cluster.ts'
import { idle, steady } from './many-partitions.ts'
import { startNatsCluster } from './nats-cluster.ts'
import { produceOnce } from './produce.ts'
import { type ClusterSubject, type RingmqClusterOptions, startRingmqCluster } from './subject.ts'
import { thousands } from './thousands.ts'

interface Contestant {
  readonly server: ServerName
  readonly flush: Flush
}

interface BenchCase {
  readonly name: string
  readonly contestants: readonly Contestant[]
  readonly settings: Settings
  readonly rounds: number
  /** Needs packets that can be dropped. */
  readonly inNamespaces?: boolean
  readonly shape?: RingmqClusterOptions['shape']
  /** Once for each cluster, before the first round. */
  warm?(subject: ClusterSubject): Promise<unknown>
  run(subject: ClusterSubject): Promise<Values>
}

const given = process.argv.slice(1)
const root = takeOption('--root')
/** Without the option, each broker has its default threads. */
const threads = takeCount('--threads')
const partitions = takeCount('--partitions')
const seconds = takeCount('--seconds')
const failures = takeCount('--failures')
const options = benchOptions()
const { smoke } = options
const size = (real: number, tiny: number): number => smoke ? tiny : real

const ours: Contestant = { server: 'ringmq', flush: 'always' }
const oursAndKafka: readonly Contestant[] = [ours, { server: 'kafka', flush: 'os' }]
const roundsOf = (count: number): number => smoke ? 1 : process.argv.includes('--rounds') ? options.rounds : count

function failoverCase (failure: Failure, contestants: readonly Contestant[]): BenchCase {
  const times = failures ?? size(20, 1)
  return {
    name: `failover-${failure}`,
    contestants,
    settings: { times },
    rounds: 1,
    ...failure === 'drop' ? { inNamespaces: true } : {},
    run: async subject => await failOver(subject, failure, times)
  }
}

function distantCase (roundTripMs: number): BenchCase {
  const settings = { roundTripMs, seconds: seconds ?? size(600, 1) }
  return {
    name: `distant-${roundTripMs}`,
    contestants: [ours],
    settings,
    rounds: 1,
    shape: async network => await delayed(network, roundTripMs),
    run: async subject => await distant(subject, settings.seconds)
  }
}

const thousandsSettings = { partitions: partitions ?? size(3000, 20), seconds: seconds ?? size(300, 1) }
const warmMessages = { ringmq: 3_000_000, kafka: 10_000_000, nats: 300_000 }
const produceSettings = { partitions: 6, valueBytes: 1024, messages: size(1_000_000, 2000) }
const cases: readonly BenchCase[] = [
  {
    name: 'produce',
    contestants: [
      { server: 'ringmq', flush: 'os' },
      ours,
      { server: 'kafka', flush: 'os' },
      { server: 'nats', flush: 'os' }
    ],
    settings: produceSettings,
    rounds: roundsOf(5),
    // V8 and Java compile what runs often, on threads of their own: both are given the time to finish, which takes Java
    // far longer.
    warm: async subject =>
      await produceOnce(subject, { ...produceSettings, messages: size(warmMessages[subject.name], 2000) }, false),
    run: async subject => await produceOnce(subject, produceSettings, !smoke)
  },
  failoverCase('kill', oursAndKafka),
  failoverCase('pause', oursAndKafka),
  failoverCase('drop', oursAndKafka),
  failoverCase('graceful', oursAndKafka),
  {
    name: 'idle',
    contestants: oursAndKafka,
    settings: { partitions: size(1000, 10), seconds: size(60, 2) },
    rounds: 1,
    run: async subject => await idle(subject, size(1000, 10), size(30, 1), size(60, 2))
  },
  {
    name: 'storm',
    contestants: oursAndKafka,
    settings: { partitions: size(900, 9) },
    rounds: roundsOf(3),
    run: async subject => await electionStorm(subject, size(900, 9))
  },
  {
    name: 'thousands',
    contestants: oursAndKafka,
    settings: thousandsSettings,
    rounds: 1,
    run: async subject => await thousands(subject, thousandsSettings.partitions, thousandsSettings.seconds)
  },
  distantCase(2),
  distantCase(60),
  {
    name: 'steady',
    contestants: [ours],
    settings: { minutes: 10 },
    rounds: 1,
    run: async subject => await steady(subject, 6, smoke ? 0.01 : 10)
  },
  {
    name: 'group-failover',
    contestants: [ours],
    settings: { times: size(20, 1) },
    rounds: 1,
    run: async subject => await groupFailover(subject, size(20, 1))
  },
  {
    name: 'rebalance',
    contestants: [ours],
    settings: { partitions: 64, times: size(20, 1) },
    rounds: 1,
    run: async subject => await rebalance(subject, 64, size(20, 1))
  },
  {
    name: 'idle-groups',
    contestants: [ours],
    settings: { groups: size(2000, 50), seconds: size(60, 2) },
    rounds: 1,
    run: async subject => await idleGroups(subject, size(2000, 50), size(60, 2))
  }
]
for (const name of options.rows) {
  if (!cases.some(benchCase => benchCase.name === name)) {
    throw new Error(`row ${name} is none of ${cases.map(({ name }) => name).join(', ')}`)
  }
}

const figures = new Figures(options)

const network = isInside() ? 'namespaces' : 'plain'

async function start ({ server, flush }: Contestant, { shape }: BenchCase): Promise<ClusterSubject> {
  switch (server) {
    case 'ringmq':
      return await startRingmqCluster({ flush, network, root, threads, shape })
    case 'kafka':
      return await startKafkaCluster(network)
    case 'nats':
      return await startNatsCluster()
  }
}

/** All rounds of one case on one kind of cluster, which is started only if something is to be measured. */
async function measure (benchCase: BenchCase, contestant: Contestant): Promise<void> {
  let subject: ClusterSubject | undefined
  const settings = {
    ...benchCase.settings,
    flush: contestant.flush,
    ...contestant.server === 'ringmq' ? { threads: threads ?? 'default' } : {}
  }
  try {
    for (let round = 0; round < benchCase.rounds; round++) {
      const line = await figures.measure(
        { row: benchCase.name, server: contestant.server, settings, round },
        async () => {
          if (subject === undefined) {
            subject = await start(contestant, benchCase)
            await benchCase.warm?.(subject)
          }
          return await benchCase.run(subject)
        }
      )
      process.stderr.write(
        `${benchCase.name}: ${contestant.server} ${contestant.flush}, round ${round + 1}: ${
          JSON.stringify(line.values)
        }\n`
      )
    }
  } finally {
    await subject?.close()
  }
}

let failed = 0
for (const benchCase of cases) {
  if (!wants(options.rows, benchCase.name) || (isInside() && benchCase.inNamespaces !== true)) continue
  if (benchCase.inNamespaces === true && !isInside()) {
    const result = await enterNamespaces([
      fileURLToPath(import.meta.url),
      ...given.slice(1).filter((_, i, all) => all[i] !== '--rows' && all[i - 1] !== '--rows'),
      '--rows',
      benchCase.name
    ])
    if (typeof result === 'string') {
      process.stderr.write(`${benchCase.name}: left out, namespaces are not permitted here (${result})\n`)
    } else if (result !== 0) failed++
    continue
  }
  for (const contestant of benchCase.contestants) {
    if (!wants(options.servers, contestant.server)) continue
    try {
      await measure(benchCase, contestant)
    } catch (error) {
      failed++
      process.stderr.write(`${benchCase.name}: ${contestant.server} ${contestant.flush}: ${(error as Error).stack}\n`)
    }
  }
}
if (figures.lines.length > 0) console.log(`\n${markdownTable(figures.lines)}`)
process.exit(failed === 0 ? 0 : 1)
