// Two consumers of one group send mails: several at once, but those to one person in their order. Needs a broker on
// 127.0.0.1:9092: `node consumer-group.mjs`
import { RingMQ } from 'ringmq'

const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })
const orders = client.producer({ transactionalId: 'mail-shop' })
await orders.transaction(tx => {
  for (const item of ['lamp', 'book', 'chair']) {
    for (const person of ['anna', 'ben']) tx.send({ topic: 'mails', key: person, value: item })
  }
})

const sent = { anna: [], ben: [] }
const done = new AbortController()
const sendMail = async ({ key, value }) => {
  await new Promise(resolve => setTimeout(resolve, 10)) // a slow mail server
  sent[key].push(String(value))
  if (sent.anna.length + sent.ben.length === 6) done.abort()
}

// In a program of your own, each of these would be a process.
const consumers = [1, 2].map(() => client.consumer({ group: 'mailers', topics: ['mails'] }))
await Promise.all(
  consumers.map(consumer => consumer.forEach(sendMail, { concurrency: 10, orderBy: 'key', signal: done.signal }))
)
console.log(`anna: ${sent.anna.join(', ')}`)
console.log(`ben: ${sent.ben.join(', ')}`)

// Another group gets all messages again, here in a loop.
let left = 6
for await (const { key } of client.consumer({ group: 'statistics', topics: ['mails'] })) {
  if (--left === 0) {
    console.log(`the last mail was for ${key}`)
    break
  }
}
await client.close()
