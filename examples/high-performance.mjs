// Sends messages as fast as the broker takes them, in bounded memory. Needs a broker on 127.0.0.1:9092: `node
// high-performance.mjs`
import { RingMQ } from 'ringmq'

const count = Number(process.env.COUNT ?? 200_000)
const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })
const producer = client.producer({ compression: 'lz4' })

let next = 0
// Each of them waits for its batch while the others go on.
async function send () {
  while (next < count) {
    const messages = Array.from({ length: Math.min(1000, count - next) }, () => ({
      topic: 'clicks',
      value: `click ${next++}`
    }))
    await producer.sendBatch(messages)
  }
}

const started = performance.now()
await Promise.all(Array.from({ length: 8 }, send))
const seconds = (performance.now() - started) / 1000
console.log(`${count} messages in ${seconds.toFixed(2)} s: ${Math.round(count / seconds)} a second`)
await client.close()
