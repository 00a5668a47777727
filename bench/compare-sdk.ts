/**
 * `npm run bench compare-sdk -- [COMMIT --rounds N --turns N --rows send,run]`: the CPU that a message or job costs a
 * program with this checkout's SDK, divided by its cost with an earlier commit's. The method is that of `compare.ts`. A
 * second process of the earlier commit is the control: it shows how much identical code differs.
 *
 * `--bytes N` sets the size of a value, which is 100 by default. `--split N` reports the turns of each round as N
 * rounds. That saves starting and warming processes, but such rounds share the luck of their processes.
 *
 * Each program has a broker of its own commit, whose CPU is measured too. The case `puts` has 100 puts in flight, and
 * `tasks` both puts its jobs and runs them. In `delayed`, every second message has a name.
 */
import { RingMQ } from '../src/index.ts'
import { checkOut } from '../test/support/earlier-commit.ts'
import { projectRoot } from '../test/support/folders.ts'
import { benchOptions, figure, median, takeCount, wants } from './harness.ts'
import type { SdkTurns, TurnCost } from './loads/sdk-turns.ts'
import { ranSeconds } from '../test/support/process-stats.ts'
import { builtCommand } from '../test/support/start-command.ts'
import { dataFolder, startRingmq, type Subject } from '../test/support/programs/subjects.ts'
import { startTurns } from './turn-process.ts'

type Work = SdkTurns['work']
/** `broker` includes the pause before the turn. */
type Cost = TurnCost & { readonly broker: number }

const givenTurns = takeCount('--turns') ?? 30
const valueBytes = takeCount('--bytes') ?? 100
const parts = takeCount('--split') ?? 1
const options = benchOptions()
const [revision = 'HEAD'] = options.names
const earlier = checkOut(revision)
const roots = [earlier, earlier, projectRoot]
const [warmupTurns, turns] = options.smoke ? [0, 1] : [10, givenTurns]
const written = { topic: 'written', messages: 20_000, turns }
const read = { ...written, topic: 'read' }
const cases: Record<Work, typeof written> = {
  send: written,
  sendBatch: written,
  // A keyed turn takes several times as long as the others, so fewer of them cover the same time.
  keyed: { ...written, topic: 'keyed', turns: Math.ceil(turns / 5) },
  delayed: { topic: 'delayed', messages: 4000, turns },
  run: read,
  forEach: read,
  loop: read,
  share: { ...read, messages: 2000 },
  retrying: { ...read, messages: 10_000 },
  tasks: { topic: 'jobs', messages: 300, turns },
  puts: { topic: 'jobs', messages: 1500, turns },
  'single-puts': { topic: 'jobs', messages: 200, turns }
}
const works = (Object.keys(cases) as Work[]).filter(work => wants(options.rows, work))

const mean = (values: number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length
const measures = {
  // A consumer fetches ahead, so its cheapest turns are those whose fetches fell into another one.
  'CPU in the median turn': (costs: Cost[]) => median(costs.map(({ inTurn }) => inTurn)),
  // The median leaves out rare costs, and work that one commit does within its turns and the other between them.
  'CPU in all turns and pauses': (costs: Cost[]) => mean(costs.map(({ withPause }) => withPause)),
  'elapsed time of the median turn': (costs: Cost[]) => median(costs.map(({ elapsed }) => elapsed)),
  "the broker's CPU in all turns and pauses": (costs: Cost[]) => mean(costs.map(({ broker }) => broker)),
  'CPU of both in all turns and pauses': (costs: Cost[]) => mean(costs.map(cost => cost.withPause + cost.broker))
}

async function startBroker (root: string, name: string): Promise<Subject> {
  const flags = ['--log-internal-flush', 'os', '--jobs-port', '0']
  return await startRingmq({ flush: 'os', threads: 1, root, flags, dataDir: dataFolder(name) })
}

/** Returns the costs of each process's turns. */
async function runRound (brokers: readonly Subject[], work: Work, round: number): Promise<Cost[][]> {
  const { topic, messages, turns } = cases[work]
  const children = await Promise.all(roots.map(async (root, index) => {
    const load: SdkTurns = { root, broker: `127.0.0.1:${brokers[index]!.port}`, work, topic, messages, valueBytes }
    return await startTurns<TurnCost>('sdk-turns.ts', load)
  }))
  const costs = roots.map((): Cost[] => [])
  const spentBy = ({ server }: Subject): number => ranSeconds(server.pid) * 1e6 / messages
  const spent = brokers.map(spentBy)
  for (let turn = 0; turn < warmupTurns + turns; turn++) {
    for (const place of roots.keys()) {
      const index = (place + turn + round) % roots.length
      const [before, cost] = [spent[index]!, await children[index]!.turn()]
      spent[index] = spentBy(brokers[index]!)
      if (turn >= warmupTurns) costs[index]!.push({ ...cost, broker: spent[index] - before })
    }
  }
  for (const child of children) child.stop()
  return costs
}

function split (processes: Cost[][]): Cost[][][] {
  const { length } = processes[0]!
  const size = Math.ceil(length / parts)
  const partAt = (start: number): Cost[][] => processes.map(costs => costs.slice(start, start + size))
  return Array.from({ length: Math.ceil(length / size) }, (_, part) => partAt(part * size))
}

async function prepareTopic ({ port }: Subject, { topic, messages }: typeof written): Promise<void> {
  await using client = new RingMQ({ brokers: `127.0.0.1:${port}` })
  if (topic === 'keyed') await client.admin().createTopic({ name: topic, partitions: 64 })
  if (topic !== read.topic) return
  const batch = Array(1000).fill({ topic, value: Buffer.alloc(valueBytes, 'ringmq ') })
  for (let sent = 0; sent <= (warmupTurns + turns) * messages; sent += batch.length) {
    await client.producer().sendBatch(batch)
  }
}

async function runCase (work: Work): Promise<void> {
  const hasJobs = cases[work].topic === 'jobs'
  const brokers = await Promise.all(roots.map(async (root, i) => await startBroker(root, `${work}-${i}`)))
  const runs: Cost[][][] = []
  try {
    await Promise.all(brokers.map(async broker => await prepareTopic(broker, cases[work])))
    for (let round = 0; round < options.rounds; round++) runs.push(...split(await runRound(brokers, work, round)))
  } finally {
    await Promise.all(brokers.map(async broker => await broker.stop('SIGKILL')))
  }
  for (const [name, measure] of Object.entries(measures)) {
    const rounds = runs.map(processes => processes.map(measure))
    const ratios = (index: number): string => {
      const all = rounds.map(costs => costs[index]! / costs[0]!)
      return `${median(all).toFixed(3)} (${all.map(ratio => ratio.toFixed(3)).join(' ')})`
    }
    const cost = figure(median(rounds.map(([cost]) => cost!)))
    console.log(`${work}: ${cost} µs a ${hasJobs ? 'job' : 'message'} with ${revision}, ${name}`)
    console.log(`  control        ${ratios(1)}\n  this checkout  ${ratios(2)}`)
  }
}

// A build blocks this process, so it must not fall into the wait for another broker.
for (const root of roots) builtCommand(root)
for (const work of works) await runCase(work)
process.exit(0)
