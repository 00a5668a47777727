// A service that writes exactly one invoice for each order, until it is told to stop.
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from 'ringmq'

const client = new RingMQ({ brokers: process.env.RINGMQ_BROKER ?? '127.0.0.1:9092' })

// close() lets the open transaction finish and commit, so that the next process need not wait for its timeout.
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => client.close())
console.log('ready')

await client.transactionalConsumer({ group: 'billing', topics: ['orders'] }).run(async (orders, tx, { cutoff }) => {
  // All of them together must take less than the transaction's timeout, which is a minute by default.
  await Promise.all(orders.map(async ({ key, value }) => {
    const { id, workMs } = JSON.parse(value)
    await sleep(workMs, undefined, { signal: cutoff }) // your work
    await tx.send({ topic: 'invoices', key, value: String(id) })
    console.log(`done ${id}`)
  }))
})
