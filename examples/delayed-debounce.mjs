// Sends one notification when the comments have paused. Needs a broker on 127.0.0.1:9092: `node delayed-debounce.mjs`
import { RingMQ } from 'ringmq'

const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })
const producer = client.producer()
const topic = 'notifications'

// Each comment replaces the waiting notification, and so restarts its delay. A forum would wait '5m'.
for (const count of [1, 2, 3]) {
  const value = `anna has ${count} new comments`
  await producer.send({ topic, value, delay: '3s', delayName: 'comments-anna', replace: true })
}

const done = new AbortController()
await client.consumer({ group: 'notifier', topics: [topic] }).forEach(({ value }) => {
  console.log(String(value))
  done.abort()
}, { signal: done.signal })
await client.close()
