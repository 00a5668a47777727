/**
 * `npm run bench mechanisms -- [--rows R,… --rounds N --smoke]`: the CPU of a broker with one of its Linux mechanisms,
 * divided by that of a broker without it. Both take turns under the load that suits the mechanism best.
 *
 * A `local` client uses the loopback, and shares all cores with the broker. A `remote` one has a core of its own, and
 * reaches the broker's network namespace through veth pairs. The row `control` compares two equal brokers.
 */
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { type BenchFlags, benchOptions as loadOptions } from '../../src/cli/bench/options.ts'
import { measure, reach } from '../../src/cli/bench/round.ts'
import { projectRoot } from '../../test/support/folders.ts'
import { enterNamespaces, isInside, NamespaceNetwork } from '../../test/support/namespaces.ts'
import { freePort } from '../../test/support/ports.ts'
import { Server } from '../../test/support/process-stats.ts'
import { dataFolder } from '../../test/support/programs/subjects.ts'
import { startCommand } from '../../test/support/start-command.ts'
import { benchOptions, figure, median, wants, warmMemory } from '../harness.ts'
import { recordRound } from '../published/rounds.ts'
import { untilIdle, watchUsage } from '../usage.ts'

interface Mechanism {
  /** What without.cjs takes away. */
  readonly lacks: string
  readonly work: 'saturate' | 'consume'
  readonly flags: BenchFlags
  readonly threads?: number
}

const small = { batch: '1', connections: '64', inFlight: '1', partitions: '8' }
const bulk = { size: '1KiB', batch: '16', partitions: '1' }
const mechanisms: Readonly<Record<string, Mechanism>> = {
  io_uring: { lacks: 'syscall', work: 'saturate', flags: small },
  SCHED_BATCH: { lacks: 'sched_setscheduler', work: 'saturate', flags: bulk },
  Reno: { lacks: 'reno', work: 'consume', flags: bulk },
  moves: { lacks: 'fcntl', work: 'saturate', flags: small, threads: 2 },
  sendfile: { lacks: 'sendfile', work: 'consume', flags: { ...bulk, partitions: '8' } },
  control: { lacks: 'nothing', work: 'saturate', flags: small }
}

if (!isInside()) {
  const result = await enterNamespaces(process.argv.slice(1))
  if (typeof result === 'string') throw new Error(`namespaces are not permitted here: ${result}`)
  process.exit(result)
}
const { rows, rounds, smoke } = benchOptions()
const network = await NamespaceNetwork.open(2)
const lastCore = availableParallelism() - 1
const pinClient = (cores: string): void => {
  execFileSync('taskset', ['--all-tasks', '--pid', '--cpu-list', cores, String(process.pid)])
}

async function start ({ lacks, work, flags, threads = 1 }: Mechanism, isRemote: boolean, index: number) {
  const [host, port] = [isRemote ? network.places[index]!.host : '127.0.0.1', await freePort()]
  const folder = dataFolder(`mechanisms-${index}`)
  const [node, ...words] = startCommand(projectRoot)
  const [command, ...args] = [
    ...isRemote ? [...network.wrapper(index), 'taskset', '--cpu-list', '0'] : [],
    ...[node!, '--require', join(import.meta.dirname, 'without.cjs'), ...words],
    ...`--bind-addr ${host} --bind-port ${port} --jobs-port 0 --log-flush os --thread-placement spread`.split(' '),
    ...['--threads', String(threads), '--data-dir', folder, '--security', 'off']
  ]
  const target = { brokers: [{ host, port }], credentials: {}, targetFlags: '' }
  const parsed = loadOptions('produce', { ...flags, duration: '1s', warmUp: threads > 1 ? '2s' : '400ms' }, 30_000)
  const options = {
    ...parsed,
    load: { ...parsed.load, work },
    messagesMax: flags === bulk && work !== 'consume' ? 6e5 : Infinity
  }
  const env = { ...process.env, BENCH_LACKS: index === 0 ? 'nothing' : lacks }
  const server = await Server.start(
    { name: 'ringmq', command: command!, args, env, logFile: `${folder}.log` },
    async () => await reach(target, options).then(() => true, () => false)
  )
  return {
    turn: async (): Promise<{ cpu: number, rate: number }> => {
      if (options.messagesMax < Infinity) warmMemory(1300 * options.messagesMax)
      let [used, cpuSeconds] = [watchUsage([server.pid]), 0]
      const observer = { start: () => (used = watchUsage([server.pid])), end: () => (cpuSeconds = used().ranSeconds) }
      const round = await measure(target, { ...options, observer }, () => {}, new AbortController().signal)
      // Deleting the topic must not disturb the next turn.
      await untilIdle([server.pid])
      const rate = round.measured.messagesPerSecond
      return { cpu: 1e9 * cpuSeconds / round.measuredMs / rate, rate }
    },
    stop: async () => await server.stop('SIGKILL').then(() => rmSync(folder, { recursive: true }))
  }
}

console.log('| mechanism | client | CPU with ÷ without | extremes | rate with ÷ without |\n|---|---|---|---|---|')
for (const [name, mechanism] of Object.entries(mechanisms).filter(([name]) => wants(rows, name))) {
  for (const client of ['local', 'remote']) {
    pinClient(`${client === 'local' ? 0 : lastCore}-${lastCore}`)
    const brokers = await Array.fromAsync([0, 1], async index => await start(mechanism, client === 'remote', index))
    const ratios: Array<{ cpu: number, rate: number }> = []
    // The first round lets V8 compile.
    for (let round = smoke ? 0 : -1; round < rounds; round++) {
      const turns = []
      for (const index of [0, 1]) turns[index] = await brokers[index]!.turn()
      if (round < 0) continue
      ratios.push({ cpu: turns[0]!.cpu / turns[1]!.cpu, rate: turns[0]!.rate / turns[1]!.rate })
      recordRound(name, client, ratios.at(-1)!)
    }
    for (const broker of brokers) await broker.stop()
    const cpus = ratios.map(({ cpu }) => cpu)
    const extremes = `${figure(Math.min(...cpus))}–${figure(Math.max(...cpus))}`
    const rate = figure(median(ratios.map(({ rate }) => rate)))
    console.log(`| ${name} | ${client} | ${figure(median(cpus))} | ${extremes} | ${rate} |`)
  }
}
process.exit()
