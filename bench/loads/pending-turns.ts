/** Short turns of plain jobs and delayed messages, for `compare.ts`. Each returns the broker's CPU µs for one of them. */
import { setTimeout as sleep } from 'node:timers/promises'
import { BrokerStorage, JobQueue } from '../../src/jobs/index.ts'
import { DelayedBatch } from '../delayed/ringmq-wire.ts'
import type { Subject } from '../subjects.ts'
import { produceRequest } from '../wire.ts'
import { Client } from './client.ts'
import { runJobs } from './jobs.ts'
import { observe } from './observe.ts'

const valueBytes = 100

/** Puts, reserves and deletes jobs one by one, over 64 connections to the jobs port. */
export async function jobsTurn ({ server }: Subject, jobsPort: number): Promise<number> {
  const jobs = 1000
  const load = { port: jobsPort, serverPid: server.pid, work: 'cycle', connections: 64, jobs, valueBytes } as const
  return (await runJobs(load)).ranSeconds / jobs * 1e6
}

/** The same in batches of 100, through the job library. The queue's own work then outweighs that of the sockets. */
export async function jobBatchesTurn ({ port, server }: Subject): Promise<number> {
  const [batches, count] = [40, 100]
  await using queue = await new JobQueue({ storage: new BrokerStorage({ brokers: `127.0.0.1:${port}` }) }).start()
  const jobs = Array.from({ length: count }, () => ({ topic: 'batches', body: Buffer.alloc(valueBytes) }))
  const { ranSeconds } = await observe(server.pid, async () => {
    for (let i = 0; i < batches; i++) {
      await queue.putBatch(jobs)
      await queue.deleteBatch(await queue.reserveBatch('batches', count))
    }
  })
  return ranSeconds / (batches * count) * 1e6
}

/** Stores messages in batches of 500, and waits until they are delivered. */
export async function delayedTurn ({ port, server }: Subject): Promise<number> {
  const [topic, batches, count] = ['delayed', 20, 500]
  const client = await Client.connect(port)
  await client.createTopic(topic, 1, { 'ringmq.delay': 'true' })
  const endOffset = async (): Promise<number> => (await client.offsets(topic, 1, -1))[0]!
  // A message takes one offset when it is stored, and one when it is delivered.
  const lastOffset = await endOffset() + 2 * batches * count
  const batch = new DelayedBatch(count, valueBytes)
  const { ranSeconds } = await observe(server.pid, async () => {
    const dues = new Float64Array(count).fill(Date.now() + 50)
    for (let i = 0; i < batches; i++) {
      await client.call(produceRequest(topic, [{ partition: 0, batch: batch.fill(0, dues) }]))
    }
    for (let left = 1000; await endOffset() < lastOffset; await sleep(20)) {
      if (--left === 0) throw new Error('the messages are not delivered')
    }
  })
  client.close()
  return ranSeconds / (batches * count) * 1e6
}
