/**
 * `npm run bench jobs`: what a job costs in the queue, and how many go through it when each step is synced, beside
 * beanstalkd and BullMQ. `--share 0.5` halves the measured jobs.
 */
import {
  benchOptions,
  figuresOf,
  printResults,
  type Result,
  Results,
  settleDisk,
  summary,
  takeShare,
  wants
} from './harness.ts'
import { startJobs } from './job-subjects.ts'
import type { JobWork } from './loads/jobs.ts'
import { startBeanstalkd } from './peers/beanstalkd.ts'
import { startRedis } from './peers/redis.ts'
import { recordRound } from './published/rounds.ts'
import { runLoad } from './raw-loader.ts'
import type { Flush, Subject } from '../test/support/programs/subjects.ts'

const share = takeShare()
const options = benchOptions()
const connections = 64
const valueBytes = 100
/** A server that syncs for each command needs long. */
const cycleSecondsMax = 15 * share

interface BenchCase {
  readonly flush: Flush
  readonly jobs: number
  /** Not measured: it warms the server up, or puts what is taken. */
  readonly before: ReadonlyArray<{ readonly work: JobWork, readonly jobs: number }>
}

const warmUp = { work: 'cycle', jobs: 20_000 } as const
const cases: Record<JobWork, BenchCase> = {
  put: { flush: 'os', jobs: 100_000, before: [warmUp] },
  take: { flush: 'os', jobs: 100_000, before: [warmUp, { work: 'put', jobs: Math.ceil(100_000 * share) }] },
  cycle: { flush: 'always', jobs: 50_000, before: [warmUp] }
}

const starters: Record<string, (flush: Flush) => Promise<Subject>> = {
  beanstalkd: startBeanstalkd,
  bullmq: startRedis,
  ringmq: async flush => await startJobs({ flush })
}

const results = new Results('jobs', options)
const medians: Result[] = []
for (const work of Object.keys(cases) as JobWork[]) {
  if (!wants(options.rows, work)) continue
  const { flush, jobs, before } = cases[work]
  const lines: Result[] = []
  for (let round = 0; round < options.rounds; round++) {
    for (const [server, start] of Object.entries(starters)) {
      if (!wants(options.servers, server)) continue
      const line = await results.measure(work, { server, flush, connections, valueBytes, share }, async () => {
        if (!options.smoke) settleDisk()
        const subject = await start(flush)
        const run = async (work: JobWork, jobs: number): ReturnType<typeof runLoad> =>
          await runLoad({
            load: server === 'bullmq' ? 'bullmq-jobs' : 'jobs',
            port: subject.port,
            serverPid: subject.server.pid,
            work,
            connections,
            valueBytes,
            jobs: options.smoke ? connections : jobs,
            ...work === 'cycle' ? { secondsMax: cycleSecondsMax } : {}
          })
        try {
          // The other servers have no compiler that must warm up.
          for (const step of before) await run(step.work, step === warmUp && server !== 'ringmq' ? 1000 : step.jobs)
          return await run(work, Math.ceil(jobs * share))
        } finally {
          await subject.stop()
        }
      }, round)
      recordRound(work, server, { ...figuresOf(line), 'peak MiB': line.peakRssBytes! / 2 ** 20 })
      lines.push(line)
    }
  }
  medians.push(...Map.groupBy(lines, ({ settings }) => settings.server).values().map(summary))
}
printResults(medians)
process.exit(0)
