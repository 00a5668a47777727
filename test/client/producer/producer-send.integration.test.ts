/** Tests non-transactional sends against a running broker. */
import t, { type Test } from 'tap'
import {
  type Broker,
  type MessageToSend,
  type Producer,
  type ProducerOptions,
  RingMQ,
  SendBatchError
} from '../../../src/index.ts'
import { keyPartition } from '../../../src/base/encoding/murmur2.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { createTopic } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'
import { codecsIn, recordsIn, valuesIn } from '../transaction-kit.ts'

const anHourAgoMs = Date.now() - 3_600_000

interface Opened {
  readonly broker: Broker
  readonly client: RingMQ
  readonly producer: Producer
}

async function open (t: Test, options?: ProducerOptions, partitions = 3): Promise<Opened> {
  const broker = await openBroker(t)
  if (partitions > 0) await createTopic(await openClient(t, broker), 'orders', partitions)
  const client = new RingMQ({ brokers: broker.address })
  t.teardown(async () => await client.close())
  return { broker, client, producer: client.producer(options) }
}

const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

t.test('a message is where the producer says', async t => {
  const { broker, producer } = await open(t)
  const message = {
    topic: 'orders',
    key: 'anna',
    value: 'a lamp',
    headers: { source: 'web', empty: null },
    timestamp: anHourAgoMs
  }
  const sent = await producer.send(message)
  t.same(sent, { topic: 'orders', partition: keyPartition(Buffer.from('anna'), 3), offset: 0 })
  t.match(await recordsIn(broker.address, 'orders'), [{
    partition: sent.partition,
    timestamp: anHourAgoMs,
    key: 'anna',
    value: 'a lamp',
    headers: { source: 'web', empty: null }
  }])
  t.same(await producer.send({ topic: 'orders', value: null, partition: 2 }), {
    topic: 'orders',
    partition: 2,
    offset: sent.partition === 2 ? 1 : 0
  })
  t.same(await producer.send({ topic: 'made by the broker'.replaceAll(' ', '-'), value: 'a' }), {
    topic: 'made-by-the-broker',
    partition: 0,
    offset: 0
  })
})

t.test('batches for several topics and partitions, in order for each key', async t => {
  const { broker, producer } = await open(t)
  const messages = numbers(5000).map(i => ({
    topic: i % 5 === 0 ? 'payments' : 'orders',
    key: `k${i % 7}`,
    value: `${i}`
  }))
  const [first, second] = await Promise.all([
    producer.sendBatch(messages.slice(0, 3000)),
    producer.sendBatch(messages.slice(3000))
  ])
  const all = [...first, ...second]
  t.same(all.map(({ topic }) => topic), messages.map(({ topic }) => topic))
  for (const topic of ['orders', 'payments']) {
    const records = await recordsIn(broker.address, topic)
    const places = new Map(records.map(({ partition, offset, value }) => [value, `${partition}/${offset}`]))
    t.equal(places.size, messages.filter(message => message.topic === topic).length)
    for (const [i, { partition, offset }] of all.entries()) {
      if (all[i]!.topic === topic) t.equal(places.get(`${i}`), `${partition}/${offset}`)
    }
    for (let key = 0; key < 7; key++) {
      const ofKey = records.filter(record => record.key === `k${key}`).map(({ value }) => Number(value))
      t.same(ofKey, ofKey.toSorted((a, b) => a - b))
    }
  }
  t.same(await producer.sendBatch([]), [])
})

t.test('every way to choose a partition', async t => {
  const { client } = await open(t)
  const used = async (
    partitioner: ProducerOptions['partitioner'],
    message: Partial<MessageToSend>
  ): Promise<number[]> => {
    const sent = await client.producer({ partitioner }).sendBatch(
      numbers(60).map(i => ({ topic: 'orders', key: 'anna', value: `${i}`, ...message }))
    )
    return [0, 1, 2].map(partition => sent.filter(place => place.partition === partition).length)
  }
  t.same(await used('round-robin', {}), [20, 20, 20])
  t.ok((await used('random', {})).every(count => count > 0))
  t.same((await used('key', {})).toSorted(), [0, 0, 60])
  t.same(
    (await used('key', { key: null })).toSorted(),
    [0, 0, 60],
    'what is sent at once without keys travels together'
  )
  t.same(await used('manual', { partition: 1 }), [0, 60, 0])
  t.same(await used('round-robin', { partition: 1 }), [0, 60, 0], 'a partition that is named counts')
  await t.rejects(used('manual', {}), { code: 'INVALID_ARGUMENT', message: /partitioner is manual/ })
  await t.rejects(used('key', { partition: 3 }), {
    code: 'INVALID_ARGUMENT',
    message: 'partition: 3 is not allowed; allowed: 0 to 2 in topic orders'
  })
})

t.test('a message that was consumed can be passed on as it is', async t => {
  const { broker, client, producer } = await open(t)
  await producer.send({ topic: 'orders', partition: 2, key: 'anna', value: 'a lamp', timestamp: anHourAgoMs })
  const stop = new AbortController()
  await client.consumer({ group: 'copies', topics: ['orders'] }).run(async messages => {
    for (const message of messages) await producer.send({ ...message, topic: 'copies' })
    stop.abort()
  }, { signal: stop.signal })
  const [copy] = await recordsIn(broker.address, 'copies')
  t.match(copy, { partition: 0, key: 'anna', value: 'a lamp' })
  t.ok(copy!.timestamp > anHourAgoMs)
})

t.test('each codec, and small batches as they are', async t => {
  const { broker, client } = await open(t, undefined, 1)
  for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
    const producer = client.producer({ compression, compressionThreshold: 500 })
    await producer.sendBatch(numbers(100).map(i => ({ topic: 'orders', value: `${compression} ${i}` })))
    await producer.send({ topic: 'orders', value: `${compression} 100` })
  }
  t.same(
    await valuesIn(broker.address, 'orders'),
    ['none', 'gzip', 'snappy', 'lz4', 'zstd'].flatMap(name => numbers(101).map(i => `${name} ${i}`))
  )
  t.same(await codecsIn(broker.address, 'orders'), [0, 0, 1, 0, 2, 0, 3, 0, 4, 0])
})

t.test('acks of the leader alone, and of nobody', async t => {
  const { broker, client } = await open(t, undefined, 1)
  t.same(await client.producer({ acks: 'leader' }).send({ topic: 'orders', value: 'a' }), {
    topic: 'orders',
    partition: 0,
    offset: 0
  })
  t.same(await client.producer({ acks: 'none' }).send({ topic: 'orders', value: 'b' }), {
    topic: 'orders',
    partition: 0,
    offset: -1
  })
  await until(async () => (await valuesIn(broker.address, 'orders')).length === 2)
})

t.test('what lingers leaves with a flush, and when the client is closed', async t => {
  const { broker, client, producer } = await open(t, { linger: '1m' }, 1)
  const first = producer.sendBatch([{ topic: 'orders', value: 'a' }, { topic: 'orders', value: 'b' }])
  const second = producer.send({ topic: 'orders', value: 'c' })
  await producer.flush()
  t.match([...await first, await second], [{ offset: 0 }, { offset: 1 }, { offset: 2 }])
  const last = producer.send({ topic: 'orders', value: 'd' })
  await client.close()
  t.match(await last, { offset: 3 })
  t.same(await valuesIn(broker.address, 'orders'), ['a', 'b', 'c', 'd'])
  await t.rejects(producer.send({ topic: 'orders', value: 'e' }), { code: 'CLOSED' })
})

t.test('a full batch does not linger', async t => {
  const { producer } = await open(t, { linger: '1m', batchBytes: 1000 }, 1)
  const sends = numbers(10).map(async () => await producer.send({ topic: 'orders', value: 'x'.repeat(600) }))
  t.match(await Promise.all(sends.slice(0, 9)), numbers(9).map(offset => ({ offset })))
  await producer.flush()
  t.match(await sends[9], { offset: 9 })
})

t.test('headers delay a message in topics that have it', async t => {
  const { broker, client, producer } = await open(t, undefined, 0)
  await createTopic(await openClient(t, broker), 'later', 1, { 'ringmq.delay': 'true' })
  await producer.send({ topic: 'later', value: 'b', headers: { 'ringmq-delay-ms': '3600000' } })
  await producer.send({ topic: 'later', value: 'a' })
  t.same(await valuesIn(broker.address, 'later'), ['a'])
  const waiting = await Array.fromAsync(client.delayedProducer().list({ topic: 'later' }))
  t.equal(waiting.length, 1)
})

t.test('a transaction without an id, with the same settings', async t => {
  const { broker, producer } = await open(t, { partitioner: 'manual', compression: 'zstd', compressionThreshold: 0 })
  const sent = await producer.transaction(async tx => await tx.send({ topic: 'orders', partition: 1, value: 'a' }))
  t.same(sent, { topic: 'orders', partition: 1, offset: 0 })
  await t.rejects(producer.transaction(async tx => await tx.send({ topic: 'orders', value: 'b' })), {
    code: 'INVALID_ARGUMENT'
  })
  t.same(await valuesIn(broker.address, 'orders'), ['a'])
  t.same(await codecsIn(broker.address, 'orders'), [4])
})

t.test('wrong messages are refused in words, and none of their batch is sent', async t => {
  const { broker, producer } = await open(t, undefined, 1)
  const good = { topic: 'orders', value: 'a' }
  for (const [wrong, message] of [
    [{ topic: 'orders', value: 7 }, /^value: 7 is not allowed/],
    [{ topic: '', value: 'a' }, /^topic: /],
    [{ ...good, partition: -1 }, /^partition: -1 /],
    [{ ...good, timestamp: 1_700_000_000 }, /^timestamp: .* not seconds/],
    [{ ...good, headers: { a: 1 } }, /^headers\.a: 1 /]
  ] as Array<[any, RegExp]>) {
    await t.rejects(producer.sendBatch([good, wrong]), { code: 'INVALID_ARGUMENT', message })
  }
  await t.rejects(producer.sendBatch(good as never), { code: 'INVALID_ARGUMENT', message: /^messages: / })
  await t.rejects(producer.sendBatch([good, { ...good, value: 'x'.repeat(2_000_000) }]), { code: 'MESSAGE_TOO_LARGE' })
  t.same(await valuesIn(broker.address, 'orders'), [])
})

t.test('a batch that is stored in part says so', async t => {
  const { broker, producer } = await open(t, { batchBytes: 300 }, 0)
  await createTopic(await openClient(t, broker), 'later', 1, { 'ringmq.delay': 'true' })
  const messages = numbers(20).map(i => ({
    topic: 'later',
    value: `${i}`.padStart(50),
    ...i === 3 ? { headers: { 'ringmq-delay-ms': 'soon' } } : {}
  }))
  const error: SendBatchError = await producer.sendBatch(messages).then(() => t.fail(), error => error)
  t.ok(error instanceof SendBatchError)
  t.match(error, {
    code: 'INVALID_RECORD',
    message: /^1 of 20 messages may not be stored: the value of ringmq-deliver-at/,
    results: { 3: { code: 'INVALID_RECORD' }, 19: { partition: 0 } }
  })
  t.equal(
    (await valuesIn(broker.address, 'later')).length,
    error.results.filter(result => !(result instanceof Error)).length
  )
})

t.test('wrong options are refused by name', async t => {
  const client = new RingMQ({ brokers: '127.0.0.1:1' })
  for (const [options, message] of [
    [{ ack: 'all' }, 'there is no option ack; did you mean acks?'],
    [{ acks: 1 }, 'acks: 1 is not allowed; allowed: all, leader, none'],
    [
      { partitioner: 'hash' },
      /^partitioner: "hash" is not allowed; allowed: key, round-robin, random, manual, or a function$/
    ],
    [{ compression: 'zip' }, /^compression: "zip"/],
    [{ linger: '1h' }, /^linger: "1h"/],
    [{ batchBytes: 0 }, /^batchBytes: 0 /],
    [{ compressionThreshold: -1 }, /^compressionThreshold: -1 /],
    [null, /^options: null /]
  ] as Array<[any, string | RegExp]>) {
    t.throws(() => client.producer(options), { code: 'INVALID_ARGUMENT', message })
  }
  // @ts-expect-error  a misspelt option does not compile
  t.throws(() => client.producer({ acknowledgements: 'all' }), { code: 'INVALID_ARGUMENT' })
  // @ts-expect-error  nor does a wrong value
  t.throws(() => client.producer({ compression: 'zip' }), { code: 'INVALID_ARGUMENT' })
  t.equal(client.producer(), client.producer({}))
  t.equal(client.producer({ acks: 'leader' }), client.producer({ acks: 'leader' }))
  t.not(client.producer({ acks: 'leader' }), client.producer())
})

t.test('no message overtakes those that were sent before the client was ready', async t => {
  const { broker, producer } = await open(t, undefined, 1)
  const sent: Array<Promise<unknown>> = []
  // In every microtask from the first call on until the first message is stored: some of them fall into the moment when
  // the client gets ready.
  const progress = { isStored: false }
  const first = producer.send({ topic: 'orders', value: '0' }).then(() => {
    progress.isStored = true
  })
  for (let i = 1; !progress.isStored; i++) {
    if (i < 50_000) sent.push(producer.send({ topic: 'orders', value: String(i) }))
    await (i % 500 === 0 ? new Promise(resolve => setImmediate(resolve)) : undefined)
  }
  await Promise.all([first, ...sent])
  const values = (await valuesIn(broker.address, 'orders')).map(Number)
  t.same(values, values.toSorted((a, b) => a - b))
  t.equal(values.length, sent.length + 1)
})

t.test('messages to a topic that does not exist fail together, and hold up only what was sent with them', async t => {
  const broker = await openBroker(t, { autoCreateTopics: false })
  await createTopic(await openClient(t, broker), 'orders')
  const client = new RingMQ({ brokers: broker.address })
  t.teardown(async () => await client.close())
  const producer = client.producer()
  // One after the other they would take longer than this test may.
  const lost = Promise.allSettled(numbers(1000).map(async i => await producer.send({ topic: 'none', value: `${i}` })))
  const both = producer.sendBatch([{ topic: 'orders', value: '-1' }, { topic: 'none', value: '-1' }])
  const sent = numbers(10).map(async i => await producer.send({ topic: 'orders', value: `${i}` }))
  await t.rejects(both, { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  await Promise.all(sent)
  t.same((await valuesIn(broker.address, 'orders')).map(Number), numbers(10))
  t.ok((await lost).every(({ status }) => status === 'rejected'))
})
