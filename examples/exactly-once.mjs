// Reads orders and writes invoices, exactly one for each order, also if it fails in between. Needs a broker on
// 127.0.0.1:9092: `node exactly-once.mjs`
import { RingMQ } from 'ringmq'

const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })

// Orders and the till's entry for them: consumers see both or neither.
const shop = client.producer({ transactionalId: 'shop-1' })
await shop.transaction(tx => {
  for (const item of ['lamp', 'book', 'chair']) tx.send({ topic: 'orders', key: 'anna', value: item })
  tx.send({ topic: 'till', key: 'anna', value: '3 items' })
})

// Each order becomes an invoice. The first attempt fails when one invoice is already sent.
const billing = client.transactionalConsumer({
  group: 'billing',
  topics: ['orders'],
  transactionalId: 'billing-1',
  onError: ({ message }) => console.log(`${message}: again`)
})
const done = new AbortController()
let attempts = 0
await billing.run(async (orders, tx) => {
  attempts++
  for (const { key, value } of orders) {
    await tx.send({ topic: 'invoices', key, value: `invoice for a ${value}` })
    if (attempts === 1) throw new Error('the printer is on fire')
  }
  done.abort()
}, { signal: done.signal })

// Whoever reads the invoices gets each of them once.
const read = new AbortController()
let left = 3
await client.consumer({ group: 'mails', topics: ['invoices'] }).forEach(({ value }) => {
  console.log(String(value))
  if (--left === 0) read.abort()
}, { signal: read.signal })
await client.close()
