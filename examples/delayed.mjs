// Sends delayed messages, then finds, moves and cancels them. Needs a broker on 127.0.0.1:9092: `node delayed.mjs`
import { RingMQ } from 'ringmq'

const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })
const producer = client.producer()
const delayed = client.delayedProducer()

const reminder = await producer.send({ topic: 'reminders', key: 'anna', value: 'call the dentist', delay: '30m' })
const birthday = await producer.send({
  topic: 'reminders',
  key: 'anna',
  value: 'buy flowers',
  delay: '20d',
  delayName: 'flowers'
})

for await (const { id, state, due } of delayed.list({ topic: 'reminders' })) {
  console.log(id, state, due.toISOString())
}

const moved = await delayed.reschedule(reminder.id, Date.now() + 3_600_000)
console.log('moved to', moved.due.toISOString())

const { state } = await delayed.cancelNamed({ topic: 'reminders', delayName: 'flowers' })
console.log(birthday.id, state)

await delayed.cancel(reminder.id)
await client.close()
