/**
 * `npm run bench jobs`: what a job costs in the queue, and how many go through it when each step is synced, beside
 * beanstalkd and BullMQ.
 */
import { benchOptions, printResults, type Result, Results, settleDisk, summary, wants } from './harness.ts'
import { startJobs } from './job-subjects.ts'
import type { JobWork } from './loads/jobs.ts'
import { startBeanstalkd } from './peers/beanstalkd.ts'
import { startRedis } from './peers/redis.ts'
import { runLoad } from './raw-loader.ts'
import type { Flush, Subject } from './subjects.ts'

const options = benchOptions()
const connections = 64
const valueBytes = 100
/** A server that syncs for each command needs long. */
const cycleSecondsMax = 15

interface Row {
  readonly flush: Flush
  readonly jobs: number
  /** Not measured: it warms the server up, or puts what is taken. */
  readonly before: ReadonlyArray<{ readonly work: JobWork, readonly jobs: number }>
}

const warmUp = { work: 'cycle', jobs: 20_000 } as const
const rows: Record<JobWork, Row> = {
  put: { flush: 'os', jobs: 100_000, before: [warmUp] },
  take: { flush: 'os', jobs: 100_000, before: [warmUp, { work: 'put', jobs: 100_000 }] },
  cycle: { flush: 'always', jobs: 50_000, before: [warmUp] }
}

const starters: Record<string, (flush: Flush) => Promise<Subject>> = {
  beanstalkd: startBeanstalkd,
  bullmq: startRedis,
  ringmq: async flush => await startJobs({ flush })
}

const results = new Results('jobs', options)
const medians: Result[] = []
for (const work of Object.keys(rows) as JobWork[]) {
  if (!wants(options.rows, work)) continue
  const { flush, jobs, before } = rows[work]
  for (const [server, start] of Object.entries(starters)) {
    if (!wants(options.servers, server)) continue
    const lines: Result[] = []
    for (let round = 0; round < options.rounds; round++) {
      lines.push(
        await results.measure(work, { server, flush, connections, valueBytes }, async () => {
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
            for (const step of before) await run(step.work, step.jobs)
            return await run(work, jobs)
          } finally {
            await subject.stop()
          }
        }, round)
      )
    }
    medians.push(summary(lines))
  }
}
printResults(medians)
process.exit(0)
