/** Short turns of plain jobs and delayed messages. */
import { setTimeout as sleep } from 'node:timers/promises'
import { BrokerStorage, JobQueue } from '../../src/jobs/index.ts'
import { DelayedBatch } from '../delayed/ringmq-wire.ts'
import { produceRequest } from '../../test/support/wire/wire.ts'
import { Client } from '../../test/support/wire/client.ts'
import { type JobWork, runJobs } from '../loads/jobs.ts'
import { observe } from '../loads/observe.ts'
import type { Target, Turn } from './case.ts'

const valueBytes = 100

/** Puts jobs one by one over 64 connections to the jobs port. A `cycle` also reserves and deletes them. */
export async function jobsTurn ({ pids, jobsPort }: Target, work: JobWork, jobs: number): Promise<Turn> {
  return {
    ...await runJobs({ port: jobsPort!, serverPid: pids[0]!, work, connections: 64, jobs, valueBytes }),
    count: jobs
  }
}

/** A cycle in batches of 100, through the job library. The queue's own work then outweighs that of the sockets. */
export async function jobBatchesTurn ({ port, pids }: Target): Promise<Turn> {
  const [batches, count] = [40, 100]
  await using queue = await new JobQueue({ storage: new BrokerStorage({ brokers: `127.0.0.1:${port}` }) }).start()
  const jobs = Array.from({ length: count }, () => ({ topic: 'batches', body: Buffer.alloc(valueBytes) }))
  const observed = await observe(pids[0]!, async () => {
    for (let i = 0; i < batches; i++) {
      await queue.putBatch(jobs)
      await queue.deleteBatch(await queue.reserveBatch('batches', count))
    }
  })
  return { ...observed, count: batches * count }
}

/** Stores messages in batches of 500, and waits until they are delivered. */
export async function delayedTurn ({ port, pids }: Target): Promise<Turn> {
  const [topic, batches, count] = ['delayed', 20, 500]
  const client = await Client.connect(port)
  await client.createTopic(topic, 1, { 'ringmq.delay': 'true' })
  const endOffset = async (): Promise<number> => (await client.offsets(topic, 1, -1))[0]!
  // A message takes one offset when it is stored, and one when it is delivered.
  const lastOffset = await endOffset() + 2 * batches * count
  const batch = new DelayedBatch(count, valueBytes)
  const observed = await observe(pids[0]!, async () => {
    const dues = new Float64Array(count).fill(Date.now() + 50)
    for (let i = 0; i < batches; i++) {
      await client.call(produceRequest(topic, [{ partition: 0, batch: batch.fill(0, dues) }]))
    }
    for (let left = 1000; await endOffset() < lastOffset; await sleep(20)) {
      if (--left === 0) throw new Error('the messages are not delivered')
    }
  })
  client.close()
  return { ...observed, count: batches * count }
}
