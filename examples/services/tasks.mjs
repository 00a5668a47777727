// A service that packs parcels until it is told to stop, and puts a job to print the label of each.
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from 'ringmq'
import { Task } from 'ringmq/jobs'

const brokers = process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'
const client = new RingMQ({ brokers })
const queue = client.jobs()

// close() lets the running handlers finish and put. Jobs that outlast its timeout go back without using up a retry.
// Choose a timeout above your slowest job, and below the time after which your platform kills the process.
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => client.close({ timeout: '55s' }))
console.log('ready')

new Task(queue, {
  topic: 'parcels',
  concurrency: 10,
  handler: async ({ id, workMs, failures = 0 }, { job, cutoff }) => {
    await sleep(workMs, undefined, { signal: cutoff }) // your work
    if (job.attempts <= failures) throw new Error('the box is missing')
    // With an idempotency key the put is repeated if the brokers fail over, and it stores one job.
    await queue.put('labels', String(id), { idempotencyKey: String(id), keep: '1h' })
    console.log(`done ${id}`)
  }
}).start()
