/** The check that no kill of a worker separates a completed job from the puts that its handler did not await. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { BrokerStorage, JobQueue } from '../../src/jobs/index.ts'
import { openProxiedBroker } from '../client/outage-kit.ts'

const followUpsPerJob = 8
const jobsPerWorker = 3

export async function checkFollowUps (t: Test, kills: number): Promise<void> {
  const { proxy, proxy: { address } } = await openProxiedBroker(t)
  await using queue = await new JobQueue({ storage: new BrokerStorage({ brokers: address }) }).start()
  const completed: number[] = []
  const followUps = new Map<number, number>()
  for (let kill = 0; kill < kills; kill++) {
    const numbers = Array.from({ length: jobsPerWorker }, (_, index) => kill * jobsPerWorker + index)
    const options = { topic: 'first', keep: '1h', ttr: '1h' } as const
    const ids = await queue.putBatch(numbers.map(number => ({ ...options, body: String(number) })))
    // The puts are slow, so that an outcome which does not wait for them arrives first.
    proxy.onRequest = bytes => bytes.includes('next') ? sleep(30) : undefined
    const worker = spawn(process.execPath, [join(import.meta.dirname, 'follow-up-worker.ts'), address], {
      stdio: 'inherit',
      env: { ...process.env, NODE_OPTIONS: '' },
      timeout: 120_000
    })
    const [, signal] = await once(worker, 'exit')
    proxy.onRequest = undefined
    if (signal !== 'SIGKILL') throw new Error('the worker has completed no job')
    for (const [index, id] of ids.entries()) {
      // A job that is cancelled here can neither complete later nor run again.
      if (!await queue.cancel(id)) completed.push(numbers[index]!)
    }
    for (let job; (job = await queue.reserve('next', { timeout: 0 })) !== undefined; await queue.delete(job)) {
      followUps.set(Number(job.key), (followUps.get(Number(job.key)) ?? 0) + 1)
    }
  }
  t.comment(`${kills} kills, ${completed.length} of ${kills * jobsPerWorker} jobs completed`)
  t.ok(completed.length >= kills, 'each worker has completed a job')
  t.same(completed.filter(number => followUps.get(number) !== followUpsPerJob), [], 'none lacks a follow-up')
}
