/** A producer of kafkajs with its default settings: PROGRAM BROKERS TOPIC RATE. See producers.ts. */
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from '../../../support/kafkajs.ts'

const [brokers, topic, rate] = process.argv.slice(2) as [string, string, string]
const producer = new kafkajs.Kafka({ brokers: brokers.split(',') }).producer()
await producer.connect()
for (let number = 0;; number++) {
  const value = `kafkajs-${number}`
  producer.send({ topic, messages: [{ value }] }).then(
    () => console.log('acknowledged', value),
    (error: unknown) => console.log('error', String(error))
  )
  await sleep(1000 / Number(rate))
}
