import { type JobQueue, Task } from '../../../src/jobs/index.ts'
import { until } from '../../support/until.ts'

export const concurrency = 8
const rate = 100

/**
 * Leaves stalled jobs in a tube with a daily rate, as a killed worker does, and lets a task finish them and as many
 * others. Returns how much of the rate went to jobs that no worker has started.
 */
export async function recoverFromKill (queue: JobQueue, topic = 'rated'): Promise<number> {
  const put = async (length: number, ttr: '1s' | '1h'): Promise<unknown> =>
    await queue.putBatch(Array.from({ length }, () => ({ topic, body: '1', ttr })))
  await queue.setLimits(topic, { rate, per: '1d' })
  await put(concurrency, '1s')
  await queue.reserveBatch(topic, concurrency)
  await put(concurrency, '1h')
  await until(async () => (await queue.stats(topic)).reserved === 0)
  // The attempts include any further expiry that a busy machine causes.
  const attempts = new Map<number, number>()
  const task = new Task(queue, { topic, concurrency, handler: (_, { job }) => attempts.set(job.id, job.attempts) })
  task.start()
  await until(async () => Object.values(await queue.stats(topic)).every(count => count === 0))
  await task.close()
  await put(rate, '1h')
  const unused = await queue.reserveBatch(topic, rate, { timeout: 0 })
  return attempts.values().reduce((left, count) => left - count, rate - unused.length)
}
