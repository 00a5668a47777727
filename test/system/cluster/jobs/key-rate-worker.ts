/** `node key-rate-worker.ts TUBE BROKER…`: deletes the jobs of a tube, and tells its parent process of each batch. */
import { BrokerStorage, JobQueue } from '../../../../src/jobs/index.ts'

/** The leader has picked the jobs between these two times of the machine's monotonic clock. */
export interface Batch {
  readonly askedMs: number
  readonly gotMs: number
  readonly keys: readonly string[]
}

const [tube, ...brokers] = process.argv.slice(2)
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6
process.once('disconnect', () => process.exit())
const queue = await new JobQueue({ storage: new BrokerStorage({ brokers, timeout: '2m' }) }).start()
for (;;) {
  const askedMs = nowMs()
  // A short wait keeps the two times close together.
  const jobs = await queue.reserveBatch(tube!, 100, { timeout: '100ms' })
  if (jobs.length === 0) continue
  process.send!({ askedMs, gotMs: nowMs(), keys: jobs.map(({ body }) => String(body)) } satisfies Batch)
  await queue.deleteBatch(jobs)
}
