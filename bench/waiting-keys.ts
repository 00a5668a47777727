/**
 * `npm run bench waiting-keys`: the CPU time of a reserve while 100 fairness keys wait, and while 100,000 do, either
 * for their rate or in a hold. Each waiting key has a ready job that is older than the one to reserve.
 *
 * One round reserves the only job that may start, asks in vain for another, and gives the first back unstarted. That
 * refunds its rate, so the number of waiting keys stays the same. For the broker, only its own process counts.
 */
import { randomUUID } from 'node:crypto'
import { JobQueue, type JobStorage } from '../src/jobs/index.ts'
import { givenBack } from '../src/jobs/stopping.ts'
import { ranSeconds } from '../test/support/process-stats.ts'
import { benchOptions, figure, median, wants } from './harness.ts'
import { starters } from './job-storages.ts'

const options = benchOptions()
const few = 100
/** A broker allows at least 100,000 keys in all its tubes, and each of the two has one that does not wait. */
const many = options.smoke ? 200 : 100_000 - few - 2
const turns = options.smoke ? 1 : 9
const roundsPerTurn = { memory: 5000, SQLite: 150, ringmq: 300 }
const batchJobs = 1000

async function fill (queue: JobQueue, topic: string, keys: number, reason: 'rate' | 'hold'): Promise<void> {
  if (reason === 'rate') await queue.setLimits(topic, { keyRate: 1, keyPer: '1m' })
  const jobs = Array.from({ length: 2 * keys }, (_, i) => ({ topic, key: `customer-${i >> 1}`, body: 'waits' }))
  while (jobs.length > 0) await queue.putBatch(jobs.splice(0, batchJobs))
  for (let left = keys; left > 0;) {
    const first = await queue.reserveBatch(topic, Math.min(left, batchJobs), { timeout: '2m' })
    if (first.length === 0) throw new Error(`${left} keys have started no job`)
    left -= first.length
    if (reason === 'rate') await queue.deleteBatch(first)
    else await Promise.all(first.map(async job => await queue.release(job, { delay: '1h', holdKey: true })))
  }
  await queue.put(topic, 'free', { key: 'free' })
}

/** Returns the microseconds of CPU for a round, in the median turn. */
async function measure (storage: JobStorage, topic: string, rounds: number, pid: number | undefined): Promise<number> {
  // The scheduler's figure lags for a process that is running.
  const usedMicros = (): number =>
    pid === undefined ? Object.values(process.cpuUsage()).reduce((a, b) => a + b) : 1e6 * ranSeconds(pid)
  const costs: number[] = []
  while (costs.length < turns) {
    const before = usedMicros()
    for (let round = 0; round < rounds; round++) {
      const token = randomUUID()
      const jobs = [...await storage.claim([topic], 1, token), ...await storage.claim([topic], 1, randomUUID())]
      if (jobs.map(({ body }) => body).join() !== 'free') throw new Error('the wait of the keys has ended too early')
      await storage.finish(jobs[0]!, token, givenBack)
    }
    costs.push((usedMicros() - before) / rounds)
  }
  return median(costs)
}

console.log(`| storage | keys wait for | µs with ${few} keys | µs with ${many} keys | ratio |\n|---|---|---|---|---|`)
for (const [name, fullRounds] of Object.entries(roundsPerTurn)) {
  if (!wants(options.servers, name)) continue
  const rounds = options.smoke ? 10 : fullRounds
  for (const reason of ['rate', 'hold'] as const) {
    const { connect, pid, stop } = await starters[name]!()
    const storage = connect()
    const queue = await new JobQueue({ storage }).start()
    await fill(queue, 'few', few, reason)
    await measure(storage, 'few', 2 * rounds, pid) // warms up
    const withFew = await measure(storage, 'few', rounds, pid)
    await fill(queue, 'many', many, reason)
    const withMany = await measure(storage, 'many', rounds, pid)
    console.log(
      `| ${name} | ${reason} | ${figure(withFew)} | ${figure(withMany)} | ${(withMany / withFew).toFixed(2)} |`
    )
    await queue.stop()
    await stop()
  }
}
process.exit(0)
