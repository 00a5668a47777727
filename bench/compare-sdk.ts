/**
 * `npx node bench/compare-sdk.ts [COMMIT --rounds N --rows send,run]`: the CPU that a message costs a program with this
 * checkout's SDK, divided by its cost with an earlier commit's. The method is that of `compare.ts`. A second process of
 * the earlier commit is the control: it shows how much identical code differs.
 */
import { RingMQ } from '../src/index.ts'
import { checkOut } from './earlier-commit.ts'
import { benchOptions, figure, median, projectRoot, wants } from './harness.ts'
import type { SdkTurns, TurnCost } from './loads/sdk-turns.ts'
import { startRingmq } from './subjects.ts'
import { startTurns } from './turn-process.ts'

const options = benchOptions()
const [revision = 'HEAD'] = options.names
const earlier = checkOut(revision)
const roots = [earlier, earlier, projectRoot]
const works = (['send', 'sendBatch', 'keyed', 'run', 'forEach', 'loop'] as const).filter(work =>
  wants(options.rows, work)
)
const valueBytes = 100
const messages = 20_000
const warmupTurns = options.smoke ? 0 : 10
/** A keyed turn takes several times as long as the others, so fewer of them cover the same time. */
const turnsOf = (work: SdkTurns['work']): number => options.smoke ? 1 : work === 'keyed' ? 6 : 30
const topicOf = (work: SdkTurns['work']): string =>
  work.startsWith('send') ? 'written' : work === 'keyed' ? 'keyed' : 'read'

const measures = {
  // A consumer fetches ahead, so its cheapest turns are those whose fetches fell into another one.
  'CPU in the median turn': (costs: TurnCost[]) => median(costs.map(({ inTurn }) => inTurn)),
  // The median leaves out rare costs, and work that one commit does within its turns and the other between them.
  'CPU in all turns and pauses': (costs: TurnCost[]) =>
    costs.reduce((sum, { withPause }) => sum + withPause, 0) / costs.length,
  'elapsed time of the median turn': (costs: TurnCost[]) => median(costs.map(({ elapsed }) => elapsed))
}

/** Returns the costs of each process's turns. */
async function runRound (broker: string, work: SdkTurns['work'], round: number): Promise<TurnCost[][]> {
  const children = await Promise.all(roots.map(async root => {
    const load: SdkTurns = { root, broker, work, topic: topicOf(work), messages, valueBytes }
    return await startTurns<TurnCost>('sdk-turns.ts', load)
  }))
  const costs = roots.map((): TurnCost[] => [])
  for (let turn = 0; turn < warmupTurns + turnsOf(work); turn++) {
    for (const place of roots.keys()) {
      const index = (place + turn + round) % roots.length
      const cost = await children[index]!.turn()
      if (turn >= warmupTurns) costs[index]!.push(cost)
    }
  }
  for (const child of children) child.stop()
  return costs
}

const { port, stop } = await startRingmq({ flush: 'os', threads: 1 })
const broker = `127.0.0.1:${port}`
try {
  await using client = new RingMQ({ brokers: broker })
  if (works.includes('keyed')) await client.admin().createTopic({ name: 'keyed', partitions: 64 })
  const batch = Array(1000).fill({ topic: 'read', value: Buffer.alloc(valueBytes, 'ringmq ') })
  if (works.some(work => topicOf(work) === 'read')) {
    for (let sent = 0; sent <= (warmupTurns + turnsOf('run')) * messages; sent += batch.length) {
      await client.producer().sendBatch(batch)
    }
  }
  for (const work of works) {
    const runs: TurnCost[][][] = []
    for (let round = 0; round < options.rounds; round++) runs.push(await runRound(broker, work, round))
    for (const [name, measure] of Object.entries(measures)) {
      const rounds = runs.map(processes => processes.map(measure))
      const ratios = (index: number): string => {
        const all = rounds.map(costs => costs[index]! / costs[0]!)
        return `${median(all).toFixed(3)} (${all.map(ratio => ratio.toFixed(3)).join(' ')})`
      }
      console.log(
        `${work}: ${figure(median(rounds.map(([cost]) => cost!)))} µs a message with ${revision}, ${name}`
      )
      console.log(`  control        ${ratios(1)}\n  this checkout  ${ratios(2)}`)
    }
  }
} finally {
  await stop()
}
process.exit(0)
