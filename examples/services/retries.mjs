// A service that mails a receipt for each order until it is told to stop. What fails is retried, then a dead letter.
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from 'ringmq'

const client = new RingMQ({ brokers: process.env.RINGMQ_BROKER ?? '127.0.0.1:9092' })

// A stop is no failure: it uses up no retry of the messages that are being worked on.
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => client.close())
console.log('ready')

await client.retryingConsumer({ group: 'mailing', topics: ['orders'] }).forEach(
  async ({ key, value, attempt }, { cutoff }) => {
    const { id, workMs, failures = 0 } = JSON.parse(value)
    await sleep(workMs, undefined, { signal: cutoff }) // your work
    if (attempt <= failures) throw new Error('the mail server refused it')
    await client.producer().send({ topic: 'receipts', key, value: String(id) })
    console.log(`done ${id}`)
  },
  { concurrency: 10 }
)
