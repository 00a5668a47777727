// Tests a delay of 40 days in a moment: the broker runs in this process, and its date moves when the test says so.
// `node delayed-test.mjs`
import assert from 'node:assert/strict'
import { RingMQ, startBroker } from 'ringmq'

const broker = await startBroker({ dataDir: 'memory', port: 0, clock: 'manual' })
const client = new RingMQ({ brokers: [broker.address] })
const delayed = client.delayedProducer()

const { id } = await client.producer().send({ topic: 'invoices', value: 'last reminder', delay: '40d' })
await broker.clock.advance('39d')
assert.equal((await delayed.query(id)).state, 'waiting')
await broker.clock.advance('1d')
assert.equal((await delayed.query(id)).state, 'delivered')
console.log('delivered after 40 days')
await client.close()
await broker.close()
