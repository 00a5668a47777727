// Any Kafka client can delay messages with headers. This one is kafkajs (`npm install kafkajs`).
// Needs a broker on 127.0.0.1:9092: `node delayed-headers.mjs`
import { Kafka, logLevel } from 'kafkajs'

const kafka = new Kafka({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'], logLevel: logLevel.ERROR })
const topic = 'alarms'

const admin = kafka.admin()
await admin.connect()
await admin.createTopics({ topics: [{ topic }] })
await admin.disconnect()

const producer = kafka.producer()
await producer.connect()
await producer.send({
  topic,
  messages: [
    { value: 'in two seconds', headers: { 'ringmq-delay-ms': '2000' } },
    { value: 'in one second', headers: { 'ringmq-delay-level': '1' } },
    { value: 'now' }
  ]
})
await producer.disconnect()

const consumer = kafka.consumer({ groupId: `alarms-${Date.now()}` })
await consumer.connect()
await consumer.subscribe({ topic, fromBeginning: true })
let left = 3
await new Promise(resolve => consumer.run({
  eachMessage: async ({ message }) => {
    console.log(message.value.toString())
    if (--left === 0) resolve()
  }
}))
await consumer.disconnect()
