// An unpaid order expires, unless "paid" arrives first. Needs a broker on 127.0.0.1:9092:
// `node delayed-order-expiry.mjs`
import { RingMQ } from 'ringmq'

const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })
const producer = client.producer()
const topic = 'payment-events'

// A shop would wait '30m'.
for (const order of ['order-1', 'order-2']) {
  await producer.send({ topic, key: order, value: 'expired', delay: '3s', delayName: order })
}

// One message reports the payment and cancels the expiry, so consumers never get "expired" after "paid".
await producer.send({ topic, key: 'order-1', value: 'paid', cancelDelayed: { topic, delayName: 'order-1' } })

const done = new AbortController()
await client.consumer({ group: 'payments', topics: [topic] }).forEach(({ key, value }) => {
  console.log(`${key}: ${value}`)
  if (String(key) === 'order-2') done.abort()
}, { signal: done.signal })
await client.close()
