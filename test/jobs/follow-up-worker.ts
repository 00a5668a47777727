/** A worker that leaves its follow-up puts unawaited, and is killed as soon as a job has completed. */
import { BrokerStorage, JobQueue, Task } from '../../src/jobs/index.ts'

const queue = await new JobQueue({ storage: new BrokerStorage({ brokers: process.argv[2]! }) }).start()
const next = new Task<number>(queue, { topic: 'next' })

/** Puts eight jobs, each with the number as its key. */
function handler (number: number): void {
  const key = String(number)
  const job = { topic: 'next', body: '', key }
  queue.put('next', '', { key })
  queue.putBatch([job, job])
  queue.putFlow({ ...job, children: [job] })
  queue.add('next', '', { key, idempotencyKey: crypto.randomUUID(), keep: 0 })
  queue.put('next', '', { key, debounceId: crypto.randomUUID() })
  next.put(number, { key })
}

new Task(queue, { topic: 'first', handler, concurrency: 3 })
  .on('completed', () => process.kill(process.pid, 'SIGKILL'))
  .start()
