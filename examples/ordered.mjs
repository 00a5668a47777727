// Events of an order stay in the order in which they happened, and orders are spread over all partitions. Needs a
// broker on 127.0.0.1:9092: `node ordered.mjs`
import { RingMQ } from 'ringmq'

const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })

// All events of an order are one message group.
const producer = client.orderedProducer()
for (const event of ['created', 'paid', 'shipped']) {
  await producer.send({ topic: 'order-events', messageGroup: 'order-1', value: event })
  await producer.send({ topic: 'order-events', messageGroup: 'order-2', value: event })
}

const seen = { 'order-1': [], 'order-2': [] }
const read = new AbortController()
await client.consumer({ group: 'shipping', topics: ['order-events'] }).forEach(({ key, value }) => {
  seen[key].push(String(value))
  if (seen['order-1'].length + seen['order-2'].length === 6) read.abort()
}, { signal: read.signal })
for (const [order, events] of Object.entries(seen)) console.log(`${order}: ${events.join(', ')}`)
await client.close()
