// A service that ships orders until it is told to stop. Start as many as you like: they share the partitions.
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from 'ringmq'

const client = new RingMQ({ brokers: process.env.RINGMQ_BROKER ?? '127.0.0.1:9092' })

// close() lets the running handlers finish and send, commits their offsets, and leaves the group. Then the process
// ends.
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => client.close())
console.log('ready')

await client.consumer({ group: 'shipping', topics: ['orders'] }).forEach(async ({ key, value }, { cutoff }) => {
  const { id, workMs } = JSON.parse(value)
  await sleep(workMs, undefined, { signal: cutoff }) // your work
  await client.producer().send({ topic: 'shipments', key, value: String(id) })
  console.log(`done ${id}`)
}, { concurrency: 10, orderBy: 'key' })
