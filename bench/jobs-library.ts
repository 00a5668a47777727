/**
 * `npm run bench jobs-library`: how many jobs one program puts, reserves and deletes with the job library, in each
 * of its storages, and the CPU time of the program and the storage's server together. Each step waits until a power
 * loss cannot take it any more, except in memory.
 */
import { type Job, JobQueue } from '../src/jobs/index.ts'
import {
  benchOptions,
  Checksum,
  type Measurement,
  printResults,
  type Result,
  Results,
  settleDisk,
  summary,
  wants
} from './harness.ts'
import { starters } from './job-storages.ts'
import { type Cpu, cpuOfProcess, cpuSince } from '../test/support/process-stats.ts'

const options = benchOptions()
const valueBytes = 100
const workersOf = { 'one by one': 64, 'in batches of 100': 4 } as const
type Work = keyof typeof workersOf
const jobsOf: Record<Work, number> = { 'one by one': 5000, 'in batches of 100': 20_000 }

/** All workers put a job, take the next one and delete it, until there were so many. */
async function run (queue: JobQueue, pid: number | undefined, work: Work, count: number): Promise<Measurement> {
  const batch = work === 'one by one' ? 1 : 100
  const taken = new Uint8Array(count)
  let begun = 0
  const take = (jobs: readonly Job[]): void => {
    for (const { body } of jobs) {
      const number = body.readUInt32LE()
      if (taken[number] !== 0) throw new Error(`job ${number} came twice`)
      taken[number] = 1
    }
  }
  const bodyOf = (number: number): Buffer => {
    const body = Buffer.alloc(valueBytes)
    body.writeUInt32LE(number)
    return body
  }
  const workOn = async (): Promise<void> => {
    while (begun < count) {
      const first = begun
      begun += batch
      if (batch === 1) {
        await queue.put('a', bodyOf(first))
        const job = await queue.reserve('a') as Job
        take([job])
        await queue.delete(job)
      } else {
        await queue.putBatch(Array.from({ length: batch }, (_, index) => ({ topic: 'a', body: bodyOf(first + index) })))
        for (let left = batch; left > 0;) {
          const jobs = await queue.reserveBatch('a', left)
          take(jobs)
          await queue.deleteBatch(jobs)
          left -= jobs.length
        }
      }
    }
  }
  const cpuNow = (): Cpu[] => [process.pid, ...pid === undefined ? [] : [pid]].map(cpuOfProcess)
  const before = cpuNow()
  const start = process.hrtime.bigint()
  await Promise.all(Array.from({ length: workersOf[work] }, workOn))
  const seconds = Number(process.hrtime.bigint() - start) / 1e9
  const cpu = cpuNow().map((after, index) => cpuSince(before[index]!, after)).reduce((a, b) => ({
    user: a.user + b.user,
    system: a.system + b.system
  }))
  return {
    messages: count,
    bytes: count * valueBytes,
    seconds,
    cpu,
    checksum: new Checksum().add(taken.reduce((sum, isTaken) => sum + isTaken, 0)).toString()
  }
}

const results = new Results('jobs-library', options)
const servers = Object.keys(starters).filter(name => wants(options.servers, name))
const medians: Result[] = []
for (const work of Object.keys(workersOf) as Work[]) {
  const lines: Result[] = []
  // One storage after the other in each round: what else the machine does concerns all of them.
  for (let round = 0; round < options.rounds; round++) {
    for (const server of servers) {
      lines.push(
        await results.measure(work, { server, workers: workersOf[work], valueBytes }, async () => {
          if (!options.smoke) settleDisk()
          const { connect, pid, stop } = await starters[server]!()
          const queue = await new JobQueue({ storage: connect() }).start()
          try {
            const jobs = options.smoke ? 400 : jobsOf[work]
            if (!options.smoke) await run(queue, pid, work, jobs / 5)
            return await run(queue, pid, work, jobs)
          } finally {
            await queue.stop()
            await stop()
          }
        }, round)
      )
    }
  }
  for (const server of servers) medians.push(summary(lines.filter(({ settings }) => settings.server === server)))
}
printResults(medians)
process.exit(0)
