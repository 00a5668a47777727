/**
 * `npm run bench security [-- --rows R,… --rounds N --servers kafka,ringmq --again --smoke]`: the CPU that RingMQ and
 * Apache Kafka need with TLS, a SCRAM login and ACLs. Both use the same certificate and cipher, their default threads,
 * and no fsync. The client is an ordinary user. The servers take turns within each round, and each figure is the
 * median of the rounds.
 */
import { loadavg } from 'node:os'
import { initSecurity } from '../src/cli/security/security-folder.ts'
import { type Acl, RingMQ } from '../src/client/index.ts'
import { SecurityFolder } from '../test/security/kit.ts'
import { until } from '../test/support/until.ts'
import { benchOptions, figure, type Result, Results, settleDisk, wants, warmMemory } from './harness.ts'
import { Client } from '../test/support/wire/client.ts'
import { cipher, type Login, mechanism } from '../test/support/wire/login.ts'
import { type Metric, metrics } from './peers/rows.ts'
import { startSecuredKafka } from '../test/support/programs/secured-kafka.ts'
import { type AppendOptions, type FetchOptions, runLoad } from './raw-loader.ts'
import { answersKafka, dataFolder, startRingmq, type Subject } from '../test/support/programs/subjects.ts'

type Load<Options> = Omit<Options, 'port' | 'serverPid' | 'topic' | 'valueBytes'>

interface Case {
  readonly row: string
  readonly title: string
  readonly metric: Metric
  /** The most CPU that RingMQ should need, as a multiple of Kafka's. */
  readonly goal: number
  readonly load: Load<AppendOptions> | Load<FetchOptions>
}

const options = benchOptions()
const size = (count: number): number => options.smoke ? Math.ceil(count / 500) : count
const valueBytes = 1024
/** The unmeasured runs of each case, in which both JIT compilers finish their work. */
const warmUpRuns = options.smoke ? 0 : 3

const produce = (recordsPerBatch: number, connections: number, inFlight: number, requests: number): Case['load'] => ({
  load: 'produce',
  recordsPerBatch,
  connections,
  inFlight,
  warmupRequests: size(requests / 10),
  requests: size(requests)
})
const batches = (records: number, requests: number): Case => ({
  row: 'batches',
  title: `produce ${records} × 1 KiB a request, 8 connections`,
  metric: metrics.cpuPerGB,
  goal: 0.8,
  load: produce(records, 8, 1, requests)
})
const oneRecord = (connections: number, inFlight: number, requests: number): Case => ({
  row: 'one-record',
  title: `produce 1 KiB a request, ${connections} connections × ${inFlight} in flight`,
  metric: metrics.cpuPerMessage,
  goal: 0.6,
  load: produce(1, connections, inFlight, requests)
})
const fetches = (maxBytes: number): Case => ({
  row: 'fetches',
  title: `fetch ${maxBytes / 1024} KiB a response, 1 connection`,
  metric: metrics.cpuPerGB,
  goal: 1,
  load: { load: 'fetch', keepTopic: true, partitions: 1, connections: 1, maxBytes, messages: size(100_000), passes: 4 }
})
const cases = [
  oneRecord(64, 5, 50_000),
  oneRecord(8, 1, 30_000),
  batches(15, 15_000),
  batches(250, 1500),
  fetches(2 ** 16),
  fetches(2 ** 20)
].filter(({ row: benchCase }) => wants(options.rows, benchCase))
if (cases.length === 0) throw new Error('the rows are one-record, batches and fetches')

await initSecurity(dataFolder('security'), ['127.0.0.1'])
const folder = new SecurityFolder(dataFolder('security'))
const login: Login = { ca: folder.ca, user: 'bench', password: crypto.randomUUID() }
/** The user shares the cluster with 100 others, each with the rights to its own prefix. */
const acls = [login.user, ...Array.from({ length: 100 }, (_, index) => `team${index}`)].flatMap(name =>
  (['Create', 'Delete', 'Read', 'Write'] as const).map((operation): Acl => ({
    principal: `User:${name}`,
    operation,
    resourceType: 'Topic',
    resourceName: `${name}-`,
    patternType: 'prefixed'
  }))
)

const starters: Record<string, () => Promise<Subject>> = {
  kafka: async () => {
    const settings = ['log.segment.delete.delay.ms=1000']
    const { server, port } = await startSecuredKafka(dataFolder('kafka'), folder, { settings })
    return { name: 'kafka', port, server, stop: async () => await server.stop() }
  },
  ringmq: async () =>
    await startRingmq({
      flush: 'os',
      flags: ['--security', 'on', '--security-dir', folder.paths.brokerDir, '--jobs-port', '0'],
      login: { ca: folder.ca, user: 'admin', password: folder.adminPassword }
    })
}

/** Creates the user and the ACLs. @throws unless the server then confines the user to its prefix */
async function admitUser ({ name, port }: Subject): Promise<void> {
  await using ringmq = new RingMQ({ brokers: `127.0.0.1:${port}`, timeout: '2m', ...folder.login() })
  await ringmq.admin().createAcls(acls)
  await ringmq.admin().setUser(login.user, { password: login.password })
  await until(async () => await answersKafka(port, login).catch(() => false))
  const client = await Client.connect(port, login)
  const outcome = await client.createTopic('team0-orders', 1).then(() => 'created', (error: Error) => error.message)
  client.close()
  if (!outcome.includes('error 29')) throw new Error(`${name} did not deny a topic of another user: ${outcome}`)
}

const results = new Results('security', options)
let topics = 0

async function measure (
  { row: benchCase, title, load }: Case,
  { name, port, server }: Subject,
  round: number
): Promise<Result> {
  const run = async (): ReturnType<typeof runLoad> => {
    const topic = `${login.user}-${load.load === 'fetch' ? 'fetched' : topics++}`
    return await runLoad({ ...load, port, serverPid: server.pid, topic, valueBytes, login })
  }
  return await results.measure(benchCase, { title, server: name }, async () => {
    for (let left = round === 0 ? warmUpRuns : 0; left > 0; left--) await run()
    if (!options.smoke && load.load === 'produce') {
      settleDisk()
      warmMemory(load.requests * load.recordsPerBatch! * valueBytes * 1.3)
    }
    return await run()
  }, round)
}

const subjects: Subject[] = []
const lines = ['| work | figure | Kafka | RingMQ | RingMQ ÷ Kafka | goal |', '|---|---|---|---|---|---|']
try {
  for (const [name, start] of Object.entries(starters)) {
    if (!wants(options.servers, name)) continue
    subjects.push(await start())
    await admitUser(subjects.at(-1)!)
  }
  for (const work of cases) {
    const { title, metric, goal } = work
    const measured: Result[] = []
    for (let round = 0; round < options.rounds; round++) {
      for (const subject of subjects) {
        const result = await measure(work, subject, round)
        measured.push(result)
        const load = loadavg()[0]!.toFixed(1)
        console.error(`${title}: ${subject.name}, round ${round + 1}: ${metric.of([result])}, load average ${load}`)
      }
    }
    const of = (name: string): Result[] => measured.filter(({ settings }) => settings.server === name)
    const ratio = metric.value(of('ringmq')) / metric.value(of('kafka'))
    const cells = [
      metric.of(of('kafka')),
      metric.of(of('ringmq')),
      ratio > goal ? `**${figure(ratio)}**` : figure(ratio)
    ]
    lines.push(`| ${[title, metric.name, ...cells, goal].join(' | ')} |`)
  }
} finally {
  for (const subject of subjects) await subject.stop()
}
console.log(`TLS 1.3 with ${cipher}, ${mechanism}, ${acls.length} ACLs\n\n${lines.join('\n')}`)
process.exit(0)
