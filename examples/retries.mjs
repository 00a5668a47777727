// Sends a mail for each order, and tries again what fails. Needs a broker on 127.0.0.1:9092: `node retries.mjs`
import { RingMQ } from 'ringmq'

const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })
const shop = client.producer({ transactionalId: 'mail-shop' })
await shop.transaction(tx => {
  for (const name of ['anna', 'nobody', 'ben']) {
    tx.send({ topic: 'mail-orders', key: name, value: `a lamp for ${name}` })
  }
})

const givenUp = Promise.withResolvers()
const consumer = client.retryingConsumer({
  group: 'mails',
  topics: ['mail-orders'],
  retries: 2,
  backOff: '100ms',
  onGiveUp: givenUp.resolve
})
const done = new AbortController()
let isKnown = false
const running = consumer.forEach(({ key, value, attempt }) => {
  if (String(key) === 'nobody' && !isKnown) {
    console.log(`attempt ${attempt} for ${key} failed`)
    throw new Error('unknown address')
  }
  console.log(`sent: ${value}`)
  if (isKnown) done.abort()
}, { signal: done.signal })

// After the last attempt the message is a dead letter. Somebody looks why, mends it, and has the group try again.
const deadLetters = client.deadLetters({ group: 'mails', topic: 'mail-orders' })
await givenUp.promise
const letters = await Array.fromAsync(deadLetters.list())
for (const { key, attempts, error } of letters) console.log(`gave up ${key} after ${attempts} attempts: ${error}`)
isKnown = true
await deadLetters.redrive({ all: true })
await running
await client.close()
