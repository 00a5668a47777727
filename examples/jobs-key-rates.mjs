// A mailer with a rate for each customer. A 429 from the provider holds that customer's mail, and no other's.
// The broker runs in this process on a manual clock, as it would in a test.
// `node jobs-key-rates.mjs`
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ, startBroker } from 'ringmq'
import { Task } from 'ringmq/jobs'

const broker = await startBroker({ dataDir: 'memory', port: 0, clock: 'manual' })
const client = new RingMQ({ brokers: broker.address })

// Stands for the provider, which rejects the first call for an hour.
let calls = 0
async function send ({ customer, text }) {
  console.log(`${customer}: ${text}`)
  return new Response(null, ++calls === 1 ? { status: 429, headers: { 'retry-after': '3600' } } : {})
}

// The header holds seconds or a date, or is missing. A wrong value must not hold the mail for more than a day.
function retryAfter ({ headers }) {
  const text = headers.get('retry-after') ?? ''
  const ms = /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.now()
  return ms > 0 ? `${Math.min(ms, 86_400_000)}ms` : '30s'
}

// In production, set the limits in a setup script, so that a starting worker does not undo an operator's changes.
await client.jobs().setLimits('mail', { keyRate: 100, keyPer: '1m' })
const mailer = new Task(client.jobs(), {
  topic: 'mail',
  concurrency: 10,
  defaultJobOptions: { keep: '1h' },
  handler: async (mail, { postpone }) => {
    const response = await send(mail)
    if (response.status === 429) return postpone(retryAfter(response), { holdKey: true })
    if (!response.ok) throw new Error(`the provider responded with ${response.status}`)
  }
})
mailer.start()

const first = await mailer.put({ customer: 'anna', text: 'first' }, { key: 'anna' })
const second = await mailer.put({ customer: 'anna', text: 'second' }, { key: 'anna' })
// The hour begins when the broker has stored the postponement.
while ((await client.jobs().peek(first))?.state !== 'delayed') await sleep(10)

// Ben's mail goes out while Anna's is held.
await broker.clock.advance('59m')
await mailer.waitFor(await mailer.put({ customer: 'ben', text: 'invoice' }, { key: 'ben' }))
assert.equal(calls, 2)

// The hold ends, and Anna's mail continues at its rate.
await broker.clock.advance('1m')
await mailer.waitFor(first)
await broker.clock.advance('600ms')
await mailer.waitFor(second)

await client.close()
await broker.close()
