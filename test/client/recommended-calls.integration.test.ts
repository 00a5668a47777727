/** The calls that the manual recommends, where other tests reach the same code through its other names. */
import t from 'tap'
import { type DelayedOutcome, RingMQ, startBroker } from '../../src/index.ts'
import { resetWarnings } from '../support/warnings.ts'

resetWarnings(t)

const broker = await startBroker({ dataDir: 'memory', port: 0, clock: 'manual' })
const client = new RingMQ({ brokers: broker.address, timeout: '1m' })
t.teardown(async () => {
  await client.close()
  await broker.close()
})
const producer = client.producer()
const delayed = client.delayedProducer()

async function valuesIn (topic: string, partition = 0): Promise<string[]> {
  const { messages } = await client.reader({ topic }).fetch({ partition, offset: 0 })
  return messages.map(({ value }) => String(value))
}

t.test('a delayed message has a name, and can wait until a date', async t => {
  await client.admin().ensureTopic({ name: 'keyed', partitions: 8 })
  const name = { topic: 'keyed', delayName: 'order-17' }
  const { id } = await producer.send({ ...name, value: 'first', delay: '1h' })
  t.match(await delayed.queryNamed(name), { id, state: 'waiting', ownId: 'order-17' })
  await t.rejects(producer.send({ ...name, value: 'again', delay: '1h' }), { code: 'DUPLICATE_RESOURCE' })
  const due = new Date(Date.now() + 7_200_000)
  await producer.sendBatch([{ ...name, value: 'second', delay: due, replace: true }])
  t.match(await delayed.queryNamed(name), { due, value: Buffer.from('second') })
  t.match(await delayed.cancelNamed(name), { state: 'cancelled' })
})

t.test('messages hold, release and cancel each other', async t => {
  const topic = 'chain'
  await producer.send({ topic, value: 'shipped', delay: '1m', hold: '1d', delayName: 'ship' })
  await producer.send({ topic, value: 'expired', delay: '30m', delayName: 'expire' })
  await producer.send({ topic, value: 'paid', delay: 0, cancel: 'expire' })
  await producer.send({ topic, value: 'packed', delay: '1m', release: 'ship' })
  await broker.clock.advance('10m')
  await broker.clock.advance('1h')
  t.same(await valuesIn(topic), ['paid', 'packed', 'shipped'])
})

t.test('an invalid field is rejected by its name', async t => {
  const message = { topic: 'invalid', value: 'x' }
  await t.rejects(producer.send({ ...message, delay: new Date(NaN) }), { message: /^delay: / })
  await t.rejects(producer.send({ ...message, idempotencyKey: '' }), { message: /^idempotencyKey: / })
  await t.rejects(producer.send({ ...message, delay: 1, idempotencyKey: 'a' }), { message: /use delayName/ })
  await t.rejects(producer.send({ ...message, delay: 1, replace: true }), { message: /needs a delayName/ })
  await t.rejects(delayed.send(message), { message: /^delay: / })
  t.throws(() => new RingMQ({ brokers: broker.address, timeout: 0 }), { message: /^timeout: / })
})

t.test('without a delay, an idempotency key deduplicates, even a message without a key', async t => {
  await client.admin().ensureTopic({ name: 'once', partitions: 8, config: { 'ringmq.dedup': 'id' } })
  const { partition } = await producer.send({ topic: 'once', value: 'first', idempotencyKey: 'a' })
  t.match(await producer.send({ topic: 'once', value: 'again', idempotencyKey: 'a' }), { partition })
  t.same(await valuesIn('once', partition), ['first'])
})

t.test('the delayed producer reports the outcome of send', async t => {
  const { promise, resolve } = Promise.withResolvers<DelayedOutcome>()
  const { id } = await client.delayedProducer({ onOutcome: resolve }).send({ topic: 'told', value: 'x', delay: 0 })
  t.match(await promise, { id, state: 'delivered' })
})

t.test('ordered sends keep the order of their calls', async t => {
  const values = Array.from({ length: 50 }, (_, i) => String(i))
  await Promise.all(values.map(value => client.orderedProducer().send({ topic: 'steps', messageGroup: 'a', value })))
  t.same(await valuesIn('steps'), values)
})

t.test('a retrying consumer has forEach and retries', async t => {
  await producer.sendBatch(['bad', 'good'].map(value => ({ topic: 'mails', value })))
  const retry = { mode: 'wait', initialDelay: 1 } as const
  const done = new AbortController()
  const seen: string[] = []
  await client.retryingConsumer({ group: 'mailer', topics: ['mails'], retries: 1, retry }).forEach(({ value }) => {
    seen.push(String(value))
    if (String(value) === 'bad') throw new Error('refused')
    done.abort()
  }, { signal: done.signal })
  t.same(seen, ['bad', 'bad', 'good'])
})

t.test('forEach of a transactional consumer stores each output once, although a handler fails', async t => {
  await producer.sendBatch(['a', 'b'].map(value => ({ topic: 'orders', value })))
  const done = new AbortController()
  let calls = 0
  const consumer = client.transactionalConsumer({ group: 'billing', topics: ['orders'], onError: () => {} })
  await consumer.forEach(async ({ value }, tx) => {
    await tx.send({ topic: 'invoices', value })
    if (++calls === 2) throw new Error('failed')
    if (String(value) === 'b') done.abort()
  }, { signal: done.signal })
  await producer.send({ topic: 'invoices', value: 'end' })
  const seen: string[] = []
  for await (const { value } of client.reader({ topic: 'invoices' })) if (seen.push(String(value)) === 3) break
  t.same(seen, ['a', 'b', 'end'])
})
