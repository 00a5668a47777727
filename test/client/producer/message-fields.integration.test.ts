/** Tests the fields of a message in each send method, and producers with serializers. */
import t, { type Test } from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { PartitionChoice } from '../../../src/client/producer/partitioner.ts'
import { messagesIn, readBatches } from '../../../src/client/reader/topic-reader.ts'
import { parseAddress } from '../../../src/base/address.ts'
import { type Broker, type ConsumedMessage, RingMQ } from '../../../src/index.ts'
import { openNumbers } from '../consumer-kit.ts'

const topic = 'numbers'
const listener = { executeLocalTransaction: () => 'commit' as const, checkLocalTransaction: () => 'commit' as const }

async function read (client: RingMQ, count: number, name = topic): Promise<ConsumedMessage[]> {
  const messages: ConsumedMessage[] = []
  for await (const message of client.reader({ topic: name })) if (messages.push(message) === count) break
  return messages
}

/** The headers of the first messages of partition 0, as they are stored. */
async function storedHeaders (t: Test, broker: Broker, count: number): Promise<string[]> {
  const cluster = new Cluster({ brokers: [parseAddress(broker.address)!], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  const found: string[] = []
  const ranges = [{ partition: 0, offset: 0, end: Infinity }]
  for await (const batches of readBatches(cluster, topic, ranges, new AbortController().signal)) {
    for (const { headers } of messagesIn(batches)) {
      const own = headers.filter(({ key }) => !key.startsWith('ringmq'))
      found.push(own.map(({ key, value }) => `${key}=${value === null ? null : Buffer.from(value)}`).join(' '))
    }
    if (found.length >= count) break
  }
  return found
}

t.test('messages without a key start at a random partition, and each topic has its own rotation', async t => {
  const topicOf = (length: number): Parameters<PartitionChoice['choose']>[0] => ({
    partitions: Array.from({ length }, (_, index) => ({
      index,
      leader: 1,
      leaderEpoch: 0,
      replicas: [],
      inSync: [],
      offline: []
    }))
  })
  const [orders, mails] = [topicOf(4), topicOf(4)]
  t.equal(new Set(Array.from({ length: 300 }, () => new PartitionChoice().choose(orders, null))).size, 4)
  const choice = new PartitionChoice()
  const used = new Set<number>()
  for (let turn = 0; turn < 8; turn++) {
    if (turn % 2 === 0) used.add(choice.choose(orders, null)).add(choice.choose(orders, null))
    else choice.choose(mails, null)
    if (turn === 0) t.equal(used.size, 1, 'one partition in a turn')
    await new Promise(setImmediate)
  }
  t.equal(used.size, 4)
})

t.test('delayed and half messages go to the partition that they name', async t => {
  const { client } = await openNumbers(t, 4)
  const delayed = client.delayedProducer()
  const half = client.transactionProducer({ group: 'shop', topics: [topic], listener })
  const partitionOf = async (id: string): Promise<number | null> => (await delayed.query(id)).partition
  for (const partition of [0, 1, 2, 3]) {
    const message = { topic, partition, key: 'same', value: 'x' }
    t.equal(await partitionOf((await delayed.produceDelayed(message, '1h')).id), partition)
    t.equal(await partitionOf((await half.sendTransactional(message)).messageId), partition)
  }
  const rejection = {
    code: 'INVALID_ARGUMENT',
    message: /partition: 4 is not allowed; allowed: 0 to 3 in topic numbers/
  }
  await t.rejects(delayed.produceDelayed({ topic, partition: 4, value: 'x' }, '1h'), rejection)
  await t.rejects(delayed.produceDelayed({ topic, partition: -1, value: 'x' }, '1h'), { code: 'INVALID_ARGUMENT' })
  await client.admin().addPartitions(topic, 5, { force: true })
  t.equal(await partitionOf((await delayed.produceDelayed({ topic, partition: 4, value: 'x' }, '1h')).id), 4)
})

t.test('a message with a delay waits, in send, in a batch and in an ordered producer', async t => {
  const { client } = await openNumbers(t, 2)
  const producer = client.producer()
  const delayed = client.delayedProducer()
  const sent = await producer.send({ topic, partition: 1, value: 'later', delay: '30 minutes' })
  t.match(sent, { topic, partition: 1, offset: -1 })
  t.match(await delayed.query(sent.id!), { state: 'waiting', partition: 1 })
  const batch = await producer.sendBatch([{ topic, value: 'later', delay: '1h 30m' }, { topic, value: 'now' }])
  t.same(batch.map(({ id }) => id !== undefined), [true, false])
  const ordered = await client.orderedProducer().sendMessageGroupBatch(topic, 'anna', [
    { value: 'now' },
    { value: 'later', delay: '1h' }
  ])
  t.equal(ordered[1]!.partition, ordered[0]!.partition)
  const unawaited = producer.send({ topic, value: 'soon', delay: 1 })
  await producer.flush()
  t.not(await Promise.race([unawaited, new Promise(setImmediate)]), undefined, 'flush waits for it')
  t.same((await read(client, 3)).map(({ value }) => String(value)).sort(), ['now', 'now', 'soon'])
  await t.rejects(producer.send({ topic, value: 'x', delay: -1 }), { code: 'INVALID_ARGUMENT', message: /^delay: / })

  await delayed.cancel(sent.id!)
  const counts = { total: 4, pending: 2, delivered: 1, cancelled: 1, failed: 0, nextDue: Date }
  t.match(await delayed.stats({ topic }), counts)
  t.match(await delayed.stats(), counts)
  await t.rejects(delayed.stats({ topic: 'missing' }), { code: 'UNKNOWN_TOPIC_OR_PARTITION', message: /missing/ })
})

t.test('a transaction delays messages in a default topic', async t => {
  const { client } = await openNumbers(t)
  await client.admin().createTopic({ name: 'later' })
  await client.producer().transaction(tx => {
    tx.send({ topic: 'later', value: 'x', delay: '1h' })
  })
  t.match(await client.delayedProducer().stats({ topic: 'later' }), { delivered: 0 })
  await client.producer().send({ topic: 'later', value: 'now' })
  t.equal(String((await read(client, 1, 'later'))[0]!.value), 'now')
})

t.test('headers and settings can be in a Map', async t => {
  const { client, broker } = await openNumbers(t)
  const message = { topic, value: 'x', headers: new Map([['tenant', 'a']]) as never }
  await client.producer().send(message)
  await client.producer().transaction(tx => tx.send(message))
  await client.orderedProducer().send({ ...message, messageGroup: 'anna' })
  await client.halfMessageProducer({ group: 'shop', topics: [topic], listener }).sendTransactional(message)
  await client.delayedProducer().produceDelayedAfter(message, 0)
  t.same(await storedHeaders(t, broker, 5), Array(5).fill('tenant=a'))
  await client.admin().createTopic({ name: 'kept', config: new Map([['retention.bytes', '-1']]) as never })
  await client.admin().alterTopic('kept', new Map([['retention.ms', '-1']]) as never)
  t.same((await client.admin().getTopicInfo('kept')).config, { 'retention.bytes': '-1', 'retention.ms': '-1' })
})

t.test('a consumed message can be sent on as it is, also through map', async t => {
  const { client } = await openNumbers(t)
  const producer = client.producer()
  await producer.send({ topic, value: 'x' })
  const retried = { ...(await read(client, 1))[0]!, attempt: 2, firstFailure: new Date() }
  t.match(await Promise.all([retried].map(producer.send, producer)), [{ offset: 1 }])
})

t.test('a list repeats a header, and a message that is passed on keeps its repeated headers', async t => {
  const { client, broker } = await openNumbers(t)
  const message = { topic, value: 'x', headers: { via: ['a', Buffer.from('b'), null], none: [], one: 'c' } }
  const last = Buffer.from('b')
  const consumed = {
    topic,
    value: 'x',
    offset: 0,
    headers: { via: last },
    repeatedHeaders: { via: [Buffer.from('a'), last] }
  }
  await client.producer().sendBatch([message, consumed, { ...consumed, headers: { via: 'new' } }])
  await client.delayedProducer().produceDelayedAfter(message, 0)
  t.same(await storedHeaders(t, broker, 4), [
    'via=a via=b via=null one=c',
    'via=a via=b',
    'via=new',
    'via=a via=b via=null one=c'
  ])
  await t.rejects(client.producer().send({ topic, value: 'x', headers: { via: [1 as never] } }), {
    code: 'INVALID_ARGUMENT'
  })
})

t.test('serializers give producers their types, and keep the order with the plain producer', async t => {
  const { client } = await openNumbers(t)
  const serializers = { key: (id: number) => `k${id}`, value: (order: { item: string }) => JSON.stringify(order) }
  const plain = client.producer()
  await plain.send({ topic, value: 'first' })
  const typed = client.producer({ serializers })
  await Promise.all([typed.send({ topic, key: 1, value: { item: 'a' } }), plain.send({ topic, value: 'plain' })])
  await typed.sendBatch([{ topic, key: 0, value: null }])
  await typed.transaction(tx => {
    tx.send({ topic, value: { item: 'b' } })
  })
  await client.orderedProducer({ serializers }).sendMessageGroupBatch(topic, 'anna', [{ value: { item: 'c' } }])
  await client.delayedProducer({ serializers }).produceDelayedAfter({ topic, key: 2, value: { item: 'd' } }, 0)
  t.same((await read(client, 7)).map(({ key, value }) => `${key} ${value}`), [
    'null first',
    'k1 {"item":"a"}',
    'null plain',
    'k0 null',
    'null {"item":"b"}',
    'anna {"item":"c"}',
    'k2 {"item":"d"}'
  ])
  // @ts-expect-error the value is not an order
  await t.rejects(typed.send({ topic, value: 1n }), { code: 'INVALID_ARGUMENT', cause: TypeError })
  // @ts-expect-error without serializers a value is text or bytes
  await t.rejects(plain.send({ topic, value: { item: 'a' } }), { code: 'INVALID_ARGUMENT' })
  t.throws(() => client.producer({ serializers: { value: 'json' as never } }), { code: 'INVALID_ARGUMENT' })
})

t.test('errors name their topic and hide passwords; settings and options take units', async t => {
  const { client } = await openNumbers(t)
  const admin = client.admin()
  await t.rejects(client.producer().send({ topic: 'my orders', value: 'x' }), {
    code: 'INVALID_TOPIC_EXCEPTION',
    message: /my orders/
  })
  await t.rejects(admin.getTopicInfo('missing'), { message: /missing/ })
  await t.rejects(admin.deleteTopic('missing'), { message: /missing/ })
  await t.rejects(admin.addPartitions(topic, 1, { force: true }), { message: /numbers/ })
  t.throws(() => new RingMQ({ brokers: 'kafka://user:s3,cret@host:9092' }), {
    message: /"kafka:\/\/\*\*\*@host:9092"/
  })
  t.doesNotThrow(() => new RingMQ({ brokers: 'host', timeout: '2 minutes' }))
  await admin.createTopic({ name: 'kept', config: { 'retention.ms': '7d' } })
  await admin.alterTopic('kept', { 'max.message.bytes': '10MB' })
  t.same((await admin.getTopicInfo('kept')).config, { 'retention.ms': '604800000', 'max.message.bytes': '10000000' })
})

t.test('brokers know a program by its clientId', async t => {
  const { broker, client } = await openNumbers(t)
  const named = new RingMQ({ brokers: broker.address, clientId: 'billing-7' })
  const assigned = Promise.withResolvers<void>()
  const running = named.consumer({ group: 'billing', topics: [topic], onAssigned: () => assigned.resolve() }).run(
    () => {}
  )
  await assigned.promise
  t.match((await client.admin().getGroupInfo('billing'))!.members, [{ clientId: 'billing-7' }])
  await Promise.all([named.close(), running])
  t.throws(() => new RingMQ({ brokers: 'host', clientId: '' }), { code: 'INVALID_ARGUMENT' })
})
