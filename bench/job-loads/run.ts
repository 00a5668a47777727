/**
 * `npm run bench job-loads`: each feature of jobs beside BullMQ, through the libraries and with default settings. The
 * servers stay up for all rows. After a warm-up they take turns, and a ratio is the median over these rounds. The CPU
 * time is that of the server and the program together.
 *
 *   --servers A,B   of those below; the ratios are to the first, and the default is bullmq,ringmq,redis
 *   --base COMMIT   the commit of the server `earlier`
 *   --replicas 3    gives each version of RingMQ three brokers
 *   --sync-ms N     makes each sync of RingMQ's brokers take this much longer
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { checkOut } from '../../test/support/earlier-commit.ts'
import { projectRoot } from '../../test/support/folders.ts'
import { adopt } from '../../test/support/process-stats.ts'
import { dataFolder, startRingmq, type Subject } from '../../test/support/programs/subjects.ts'
import { pidsOf, startRingmqCluster } from '../cluster/subject.ts'
import { benchOptions, figure, median, settleDisk, takeCount, takeOption, takeShare, wants } from '../harness.ts'
import { startRedis } from '../peers/redis.ts'
import { recordRound } from '../published/rounds.ts'
import type { TurnRequest, TurnResult } from './client.ts'
import type { Target } from './libraries.ts'
import { loads } from './loads.ts'

type Server = Pick<TurnRequest, 'target' | 'serverPids'> & { readonly stop: () => Promise<void> }

const [share, base, replicas, syncMs] = [
  takeShare(),
  takeOption('--base'),
  takeCount('--replicas'),
  takeCount('--sync-ms')
]
const { smoke, rounds, rows, servers } = benchOptions()
const warmUps = smoke ? 0 : 2
/** V8 needs some 20,000 requests to compile their path, which the short turns of one row would not give it. */
const firstWarmUp = ['clients', 'put-64', 'clients', 'drain-1', 'put-serial', 'clients', 'drain-1', 'put-serial']

const serverOf = (library: Target['library'], { port, server, stop }: Subject, root = projectRoot): Server => ({
  target: { library, port, root },
  serverPids: [server.pid],
  stop
})

async function startBrokers (name: string, root: string): Promise<Server> {
  const folder = dataFolder(name)
  const env = syncMs === undefined ? {} : slowDisk(folder, syncMs)
  const flush = 'always'
  if (replicas !== 3) return serverOf('broker', await startRingmq({ flush, root, env, dataDir: folder }), root)
  const cluster = await startRingmqCluster({ flush, root, env, folder, network: 'plain', threads: undefined })
  const port = Number(cluster.addresses[0]!.split(':')[1])
  return { target: { library: 'broker', port, root }, serverPids: pidsOf(cluster), stop: cluster.close }
}

function slowDisk (folder: string, ms: number): Record<string, string> {
  mkdirSync(dirname(folder), { recursive: true })
  writeFileSync(`${folder}.control`, `${folder}\n${ms}`)
  return { SLOW_FS_CONTROL: `${folder}.control`, NODE_OPTIONS: `--import=${join(projectRoot, 'bench/slow-fs.ts')}` }
}

const starters: Readonly<Record<string, (name: string) => Promise<Server>>> = {
  bullmq: async name => serverOf('bullmq', await startRedis('always', { name })),
  'bullmq-everysec': async name => serverOf('bullmq', await startRedis('everysec', { name })),
  ringmq: async name => await startBrokers(name, projectRoot),
  redis: async name => serverOf('redis', await startRedis('always', { name })),
  earlier: async name => await startBrokers(name, checkOut(base ?? 'HEAD'))
}

async function startContestant (
  name: string
): Promise<{ turn(row: string): Promise<TurnResult> } & Pick<Server, 'stop'>> {
  const { stop, ...server } = await starters[name]!(name)
  const child = adopt(fork(join(import.meta.dirname, 'client.ts')))
  const failed = once(child, 'exit').then(() => Promise.reject(new Error(`the program of ${name} has failed`)))
  failed.catch(() => {})
  return {
    turn: async row => {
      if (!smoke) settleDisk()
      child.send({ ...server, row, count: smoke ? 40 : Math.ceil(loads[row]!.count * share) } satisfies TurnRequest)
      return (await Promise.race([once(child, 'message'), failed]))[0]
    },
    stop: async () => {
      child.disconnect()
      await stop()
    }
  }
}

const rateOf = ({ jobs, seconds }: TurnResult): number => jobs / seconds
const clientOf = ({ jobs, clientSeconds }: TurnResult): number => 1e6 * clientSeconds / jobs
const cpuOf = (turn: TurnResult): number => clientOf(turn) + 1e6 * turn.serverSeconds / turn.jobs

const names = servers.length > 0 ? servers : ['bullmq', 'ringmq', 'redis']
for (const name of names) if (!(name in starters)) throw new Error(`${name} is none of ${Object.keys(starters)}`)
const contestants = []
for (const name of names) contestants.push({ name, server: await startContestant(name) })
for (const { server } of contestants) for (const row of smoke ? [] : firstWarmUp) await server.turn(row)
console.log('| row | server | jobs/s | CPU µs per job | of which the program | ratio of rates | ratio of CPU |')
for (const row of Object.keys(loads).filter(row => wants(rows, row))) {
  const sides = contestants.filter(({ name }) => name !== 'redis' || loads[row]!.needsLimits !== true)
    .map(contestant => ({ ...contestant, turns: [] as TurnResult[] }))
  for (let round = -warmUps; round < rounds; round++) {
    for (const { server, turns } of round % 2 === 0 ? sides : sides.toReversed()) {
      const turn = await server.turn(row)
      if (round >= 0) turns.push(turn)
    }
  }
  const reference = sides[0]!
  for (const { name, turns } of sides) {
    const ratiosOf = (of: typeof rateOf): number[] => turns.map((turn, round) => of(turn) / of(reference.turns[round]!))
    const [rates, cpus] = [ratiosOf(rateOf), ratiosOf(cpuOf)]
    for (const [round, turn] of turns.entries()) {
      const ratios = { 'ratio of rates': rates[round], 'ratio of CPU': cpus[round] }
      recordRound(`${row} beside ${reference.name}`, name, { rate: rateOf(turn), cpu: cpuOf(turn), ...ratios })
    }
    const figures = [rateOf, cpuOf, clientOf].map(of => figure(median(turns.map(of))))
    console.log(`| ${[row, name, ...figures, median(rates).toFixed(2), median(cpus).toFixed(2)].join(' | ')} |`)
  }
}
for (const { server } of contestants) await server.stop()
process.exit(0)
