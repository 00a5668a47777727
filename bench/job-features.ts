/**
 * `npm run bench job-features`: jobs with results, flows and schedules, through the job library beside BullMQ on
 * Redis. Both servers sync before they respond. The CPU time is that of the server and this process together.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import {
  benchOptions,
  Checksum,
  figure,
  type Measurement,
  printResults,
  type Result,
  Results,
  settleDisk,
  summary,
  wants
} from './harness.ts'
import { childCount, type FeatureQueue, openBullmq, openRingmq, workers } from './loads/feature-queues.ts'
import { cpuOfProcess, cpuSince } from '../test/support/process-stats.ts'

const options = benchOptions()
const queues = { bullmq: openBullmq, ringmq: openRingmq }
const scheduleCount = options.smoke ? 2 : 1000

/** Each returns how many jobs ran. The warm-up has a `share` below 1. */
const works: Record<string, (queue: FeatureQueue, share: number) => Promise<number>> = {
  results: async (queue, share) =>
    await callers(20_000 * share, async number => {
      if (await queue.call(number) !== number) throw new Error(`job ${number} has a wrong result`)
    }),
  flows: async (queue, share) =>
    (childCount + 1) * await callers(4000 * share, async number => {
      if (await queue.flow(number) !== childCount * number) throw new Error(`flow ${number} has a wrong result`)
    }),
  schedules: async (queue, share) => {
    if (queue.ticks === 0) {
      await callers(scheduleCount, async number => await queue.scheduleEachSecond(number))
    }
    const before = queue.ticks
    await sleep(15_000 * share)
    while (queue.ticks === before) await sleep(10)
    return queue.ticks - before
  }
}

/** Makes about `count` calls, with one in flight for each worker. Returns their number. */
async function callers (count: number, call: (number: number) => Promise<void>): Promise<number> {
  let next = 0
  await Promise.all(Array.from({ length: workers }, async () => {
    while (next < count) await call(++next)
  }))
  return next
}

async function measure (open: () => Promise<FeatureQueue>, work: typeof works[string]): Promise<Measurement> {
  if (!options.smoke) settleDisk()
  await using queue = await open()
  if (!options.smoke) await work(queue, 0.4)
  const pids = [process.pid, queue.serverPid]
  const before = pids.map(cpuOfProcess)
  const startMs = performance.now()
  const messages = await work(queue, options.smoke ? 0.005 : 1)
  const cpu = pids.map((pid, index) => cpuSince(before[index]!, cpuOfProcess(pid)))
  return {
    messages,
    bytes: 0,
    seconds: (performance.now() - startMs) / 1000,
    cpu: { user: cpu[0]!.user + cpu[1]!.user, system: cpu[0]!.system + cpu[1]!.system },
    checksum: new Checksum().add(messages).toString()
  }
}

const jobsPerCpuSecond = ({ messages, cpu }: Result): number => messages / (cpu!.user + cpu!.system)

const results = new Results('job-features', options)
const servers = Object.entries(queues).filter(([server]) => wants(options.servers, server))
const medians: Result[] = []
for (const [name, work] of Object.entries(works).filter(([name]) => wants(options.rows, name))) {
  const lines: Result[] = []
  for (let round = 0; round < options.rounds; round++) {
    for (const [server, open] of servers) {
      lines.push(await results.measure(name, { server, workers }, async () => await measure(open, work), round))
    }
    const rates = lines.slice(-servers.length).map(line => `${line.settings.server} ${figure(jobsPerCpuSecond(line))}`)
    console.log(`round ${round + 1}, ${name}: ${rates.join(', ')} jobs per CPU-second`)
  }
  for (const [server] of servers) medians.push(summary(lines.filter(({ settings }) => settings.server === server)))
}
printResults(medians)
process.exit(0)
