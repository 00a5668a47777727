// Sends messages and reads them. Needs a broker on 127.0.0.1:9092: `node basic.mjs`
import { RingMQ } from 'ringmq'

const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })
const producer = client.producer()

const { topic, partition, offset } = await producer.send({
  topic: 'greetings',
  value: 'hello',
  headers: { from: 'anna' }
})
console.log(`stored in ${topic}, partition ${partition}, offset ${offset}`)
await producer.send({ topic: 'greetings', key: 'anna', value: 'how are you?' })

const done = new AbortController()
await client.consumer({ group: 'readers', topics: ['greetings'] }).forEach(({ value }) => {
  console.log(String(value))
  if (String(value) === 'how are you?') done.abort()
}, { signal: done.signal })
await client.close()
