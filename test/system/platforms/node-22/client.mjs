// Runs in a project that has installed the package, against the broker at RINGMQ_BROKER.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, test } from 'node:test'
import zlib from 'node:zlib'
import { RingMQ, TransactionState } from 'ringmq/client'

const client = new RingMQ({ brokers: process.env.RINGMQ_BROKER })
after(() => client.close())

async function read (topic, count) {
  const values = []
  for await (const { value } of client.reader({ topic, from: 'earliest' })) {
    if (values.push(String(value)) === count) break
  }
  return values
}

test('require and import give the same module', () => {
  assert.equal(createRequire(import.meta.url)('ringmq/client').RingMQ, RingMQ)
})

test('all frames of a zstd batch are read', async t => {
  // The producer writes two frames, as a streaming compressor may.
  const { zstdCompressSync } = zlib
  const inFrames = bytes =>
    Buffer.concat([zstdCompressSync(bytes.subarray(0, 99)), zstdCompressSync(bytes.subarray(99))])
  const { mock } = t.mock.method(zlib, 'zstdCompressSync', inFrames)
  const value = 'a lamp '.repeat(1000)
  await client.producer({ compression: 'zstd' }).send({ topic: 'frames', value })
  assert.deepEqual([mock.callCount(), await read('frames', 1)], [1, [value]])
})

test('a group continues where its last member has stopped', async () => {
  const seen = []
  for (const value of ['first', 'second']) {
    await client.producer().send({ topic: 'letters', value })
    const stop = new AbortController()
    const consumer = client.consumer({ group: 'post', topics: ['letters'], onRevoked: () => seen.push('revoked') })
    await consumer.forEach(({ value }) => {
      seen.push(String(value))
      stop.abort()
    }, { signal: stop.signal })
    await consumer.close()
  }
  assert.deepEqual(seen, ['first', 'revoked', 'second', 'revoked'])
})

test('a share consumer retries a message before the next one with its key', async () => {
  await client.producer().sendBatch(['a', 'b'].map(value => ({ topic: 'parcels', key: 'anna', value })))
  const seen = []
  const stop = new AbortController()
  const consumer = client.shareConsumer({ group: 'packers', topics: ['parcels'], orderBy: 'key', onError: () => {} })
  await consumer.forEach(({ value, attempt }) => {
    if (seen.push(`${value}/${attempt}`) === 1) throw new Error('not yet')
    if (seen.length === 3) stop.abort()
  }, { signal: stop.signal, concurrency: 2 })
  assert.deepEqual(seen, ['a/1', 'a/2', 'b/1'])
})

test('a transactional consumer copies only what was committed', async () => {
  const shop = client.producer({ transactionalId: 'shop' })
  const nesting = shop.transaction(async tx => {
    await tx.send({ topic: 'orders', value: 'aborted' })
    await shop.transaction(() => {})
  })
  await assert.rejects(nesting, /cannot nest/)
  await shop.transaction(tx => tx.send({ topic: 'orders', value: 'committed' }))

  const stop = new AbortController()
  const billing = client.transactionalConsumer({ group: 'billing', topics: ['orders'], transactionalId: 'billing' })
  await billing.run(async (orders, tx) => {
    for (const { value } of orders) await tx.send({ topic: 'invoices', value })
    stop.abort()
  }, { signal: stop.signal })
  assert.deepEqual(await read('invoices', 1), ['committed'])
})

test('ordered, half and delayed messages arrive', async () => {
  const topic = 'events'
  const commit = () => TransactionState.Commit
  const listener = { executeLocalTransaction: commit, checkLocalTransaction: commit }
  await client.orderedProducer().sendOrderedMessages(topic, [{ messageGroup: 'anna', value: 'ordered' }])
  await client.transactionProducer({ group: 'shop', topics: [topic], listener })
    .sendTransactional({ topic, value: 'half' })
  await client.delayedProducer().produceDelayedAfter({ topic, value: 'delayed' }, '10ms')
  assert.deepEqual((await read(topic, 3)).sort(), ['delayed', 'half', 'ordered'])
})

test('a table reads its own write', async () => {
  await client.admin().createTopic({ name: 'prices', config: { 'cleanup.policy': 'compact' } })
  const prices = client.table({ topic: 'prices', deserializers: { value: Number } })
  await prices.ready()
  await prices.set('lamp', '20')
  assert.equal(prices.get('lamp'), 20)
})
