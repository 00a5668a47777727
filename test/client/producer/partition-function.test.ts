/** A program's own function chooses partitions. */
import t from 'tap'
import type { MessageToPartition, PartitionFunction } from '../../../src/index.ts'
import { openNumbers } from '../consumer-kit.ts'

const topic = 'numbers'

t.test('every way to send asks the function, unless the message names its partition', async t => {
  const { client } = await openNumbers(t, 4)
  const asked: MessageToPartition[] = []
  const partitioner: PartitionFunction = message => asked.push(message) && Number(message.key)
  const producer = client.producer({ partitioner })
  const keyed = (key: number) => ({ topic, key: String(key), value: 'value' })
  const sent = [
    await producer.send({ ...keyed(3), headers: { a: 'b' } }),
    await producer.send(keyed(2)),
    ...await producer.sendBatch([keyed(1), { ...keyed(0), delay: '1h' }]),
    await producer.transaction(tx => tx.send(keyed(3))),
    await producer.send({ ...keyed(3), partition: 1 })
  ]
  t.strictSame(sent.map(({ partition }) => partition), [3, 2, 1, 0, 3, 1])
  t.equal(asked.length, 5)
  t.strictSame(asked[0], { topic, partitionCount: 4, key: Buffer.from('3'), value: 'value', headers: { a: 'b' } })
  t.equal(client.producer({ partitioner }), producer)
  t.match(await client.producer({ partitioner: () => 2 }).send(keyed(0)), { partition: 2 }, 'another function')
})

t.test('a function that fails is named, and fails only its own call', async t => {
  const { client } = await openNumbers(t, 2)
  const failures = [
    ...[2, -1, 0.5, NaN, '1', null, undefined, {}].map(result => () => result),
    () => Promise.reject(new Error('late')),
    () => JSON.parse('{')
  ]
  const [good, bad] = [{ topic, value: 'good' }, { topic, value: 'bad' }]
  const refused = { code: 'INVALID_ARGUMENT', message: /^the partitioner (returned .+|has failed) for topic numbers/ }
  for (const [offset, fail] of failures.entries()) {
    const producer = client.producer({ partitioner: ({ value }) => value === 'good' ? 0 : fail() })
    const calls: Array<Promise<unknown>> = [
      producer.send(bad),
      producer.send({ ...bad, delay: 0 }),
      producer.sendBatch([good, bad])
    ]
    const [sent] = await Promise.all([producer.send(good), ...calls.map(call => t.rejects(call, refused))])
    t.equal(sent.offset, offset)
  }
})

t.test('partitionBy gets the values before their serializer, and its text is hashed like a key', async t => {
  const { client } = await openNumbers(t, 8)
  const serializers = { value: (order: { customer: string }) => JSON.stringify(order) }
  const producer = client.producer({ serializers, partitionBy: ({ value }) => value!.customer })
  for (const customer of ['anna', 'ben', 'chiara', 'dmitri']) {
    const value = { customer }
    const first = producer.send({ topic, key: 'the same key', value })
    value.customer = 'changed while the first send waits for its topic'
    const message = { topic, value: { customer } }
    const sent = [
      await first,
      ...await producer.sendBatch([message, { ...message, delay: '1h' }]),
      await producer.transaction(tx => tx.send(message)),
      await producer.send({ ...message, delay: '1h', delayName: `expiry-${customer}` }),
      await producer.send({ ...message, delay: 0, cancel: `expiry-${customer}` })
    ]
    const { partition } = await client.producer().send({ topic, key: customer, value: '' })
    t.same(sent.map(one => one.partition), sent.map(() => partition), customer)
  }
  t.match(await producer.send({ topic, partition: 5, value: { customer: 'anna' } }), { partition: 5 })
  await t.rejects(producer.send({ topic, value: null }), {
    code: 'INVALID_ARGUMENT',
    message: /partitionBy has failed/
  })
  await t.rejects(producer.send({ topic, value: {} as never }), { message: /the result of partitionBy: undefined/ })
  t.throws(() => client.producer({ partitionBy: () => '', partitioner: 'key' }), { message: /both choose/ })
  t.throws(() => client.producer({ partitionBy: 'customer' as never }), { message: /allowed: a function/ })
})
