/**
 * The same work with BullMQ's own client: all its queue's commands go over one connection, and its worker has many jobs
 * at a time.
 */
import { loadBullmq } from '../delayed/bullmq.ts'
import type { JobLoad } from './jobs.ts'
import { type Observed, observe } from './observe.ts'

export async function runBullmqJobs (
  { port, serverPid, work, connections, jobs, valueBytes }: JobLoad
): Promise<Observed> {
  const { Queue, Worker } = await loadBullmq()
  const options = {
    connection: { host: '127.0.0.1', port, maxRetriesPerRequest: null },
    defaultJobOptions: { removeOnComplete: true }
  }
  const queue = new Queue('jobs', options)
  const filler = 'a'.repeat(valueBytes - '{"mark":12345,"filler":""}'.length)
  let left = jobs
  const put = async (): Promise<void> => {
    while (left > 0) await queue.add('m', { mark: left--, filler })
  }
  const taken = new Set<number>()
  const take = async (): Promise<void> => {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const worker = new Worker('jobs', async ({ data: { mark } }) => {
      if (taken.has(mark)) reject(new Error(`job ${mark} came twice`))
      taken.add(mark)
    }, { ...options, concurrency: connections })
    worker.on('error', reject)
    // A job is done when its worker has said so.
    worker.on('completed', () => {
      if (taken.size === jobs) resolve()
    })
    await promise
    await worker.close()
  }
  try {
    return await observe(serverPid, async () => {
      await Promise.all([
        ...work === 'take' ? [] : Array.from({ length: connections }, put),
        ...work === 'put' ? [] : [take()]
      ])
    })
  } finally {
    await queue.close()
  }
}
