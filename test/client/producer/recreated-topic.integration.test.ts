/** A running producer whose topic is deleted, and created again with another number of partitions. */
import t, { type Test } from 'tap'
import { keyPartition } from '../../../src/base/encoding/murmur2.ts'
import type { RingMQ } from '../../../src/index.ts'
import { connect, numbers, openNumbers } from '../consumer-kit.ts'

const topic = 'numbers'
const key = numbers(20).find(key => keyPartition(Buffer.from(key), 2) === 1)!

/** Returns a client that has sent to the old topic. */
async function recreate (t: Test, partitions: number[], send: (client: RingMQ) => Promise<unknown>): Promise<RingMQ> {
  const { broker, client } = await openNumbers(t, partitions[0])
  await send(client)
  const admin = connect(t, broker).admin()
  await admin.deleteTopic(topic)
  await admin.createTopic({ name: topic, partitions: partitions[1] })
  return client
}

const message = { topic, key, value: 'lamp' }
const sends = {
  plain: (client: RingMQ) => client.producer().send(message),
  delayed: (client: RingMQ) => client.producer().send({ ...message, delay: '1h' }),
  transactional: (client: RingMQ) => client.producer().transaction(tx => tx.send(message))
}

for (const [kind, send] of Object.entries(sends)) {
  t.test(`a ${kind} send to a partition that is gone names the cause, and can be repeated`, async t => {
    const client = await recreate(t, [2, 1], send)
    await t.rejects(send(client), { canRetry: true, message: /created again without partition 1/ })
    t.match(await send(client), { partition: 0 })
  })
}

t.test('after its first send to the new topic, a producer places keys as a new producer would', async t => {
  const client = await recreate(t, [1, 2], sends.plain)
  await sends.plain(client)
  t.match(await sends.plain(client), { partition: 1 })
})
