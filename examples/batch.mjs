// Sends many messages in one call, and says what became of each. Needs a broker on 127.0.0.1:9092: `node batch.mjs`
import { RingMQ, SendBatchError } from 'ringmq'

const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })
const producer = client.producer({ compression: 'zstd' })

const readings = Array.from({ length: 1000 }, (_, minute) => ({
  topic: 'temperatures',
  key: `sensor-${minute % 3}`,
  value: JSON.stringify({ minute, celsius: 20 + minute % 5 })
}))

try {
  const sent = await producer.sendBatch(readings)
  console.log(`${sent.length} stored, the last one at offset ${sent.at(-1).offset}`)
} catch (error) {
  if (!(error instanceof SendBatchError)) throw error
  for (const [i, result] of error.results.entries()) {
    if (result instanceof Error) console.error(readings[i].value, result.message)
  }
}
await client.close()
