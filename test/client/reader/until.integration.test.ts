/** Readers that stop at the end of a topic, or at a time. */
import t from 'tap'
import { type Reader, type ReaderOptions, RingMQ } from '../../../src/index.ts'
import { Task } from '../../../src/jobs/index.ts'
import { openNumbers, put, valuesOf } from '../consumer-kit.ts'

const { broker, client, raw } = await openNumbers(t)
const admin = client.admin()
const time = Date.now() - 60_000
const all = async (reader: Reader): Promise<string> => valuesOf(await Array.fromAsync(reader)).sort().join('')
const read = async (options: ReaderOptions): Promise<string> => await all(client.reader({ until: 'end', ...options }))
await put(raw, ['a', 'b', 'c'])

let topics = 0
async function newTopic (partitions = 1) {
  const topic = `topic-${topics++}`
  await admin.createTopic({ name: topic, partitions })
  const send = async (value: string, partition = 0): Promise<void> => await put(raw, [value], partition, topic)
  return { topic, send, reader: client.reader({ topic, until: 'end' }) }
}

t.test('each loop ends where the partitions ended when it began', async t => {
  const { topic, send, reader } = await newTopic(3)
  t.equal(await all(reader), '')
  await send('a')
  await send('b', 2)
  for await (const { value, partition } of reader) await send(String(value).toUpperCase(), partition)
  t.equal(await all(reader), 'AB')
  await admin.addPartitions(topic, 4, { force: true })
  await send('c', 3)
  t.equal(await all(reader), 'c')
  await reader.seek('earliest', 0)
  t.equal(await all(reader), 'Aa')
  t.equal(await read({ topic, partitions: [1, 2] }), 'Bb')
})

t.test('two periods share no message and miss none, even with timestamps out of order', async t => {
  const { topic } = await newTopic()
  await client.producer().sendBatch([1, 5, 2, 6].map(ms => ({ topic, value: String(ms), timestamp: time + ms })))
  const reader = client.reader({ topic, until: { time: new Date(time + 5) } })
  t.equal(await all(reader), '1')
  t.equal(await reader.position(0), 1, 'the position stays within the batch')
  t.equal(await read({ topic, from: { time: time + 5 }, until: { time: time + 86_400_000 } }), '256')
  t.equal(await read({ topic, from: { time: time + 6 }, until: { time } }), '')
})

t.test('markers, aborted messages and waiting messages at the end hold up no loop', async t => {
  const { topic, reader } = await newTopic()
  const producer = client.producer({ transactionalId: topic })
  await producer.transaction(async tx => await tx.send({ topic, value: 'a' }))
  t.equal(await all(reader), 'a')
  const aborted = producer.transaction(async tx => {
    await tx.send({ topic, value: 'b' })
    throw new Error('on purpose')
  })
  await t.rejects(aborted, { message: 'on purpose' })
  await client.producer().send({ topic, value: 'c', delay: '1d' })
  t.equal(await all(reader), '')
  t.equal(await read({ topic }), 'a')
})

t.test('a loop waits for the messages behind an open transaction', async t => {
  const { topic, reader } = await newTopic()
  const loop = reader[Symbol.asyncIterator]()
  const later = client.reader({ topic, from: { time: time + 1 }, until: 'end' })
  await client.producer().send({ topic, value: 'a', timestamp: time })
  await client.producer({ transactionalId: topic }).transaction(async tx => {
    await tx.send({ topic, value: 'b', timestamp: time })
    await client.producer().send({ topic, value: 'c' })
    t.equal(await read({ topic, isolation: 'read-uncommitted' }), 'abc')
    await Promise.all([loop.next(), later.position(0)])
  })
  t.strictSame(valuesOf(await Array.fromAsync(loop)), ['b', 'c'])
  t.equal(await all(later), 'c')
})

t.test('deleted messages and a recreated topic are not taken for the end', async t => {
  const { topic, send, reader } = await newTopic()
  await reader.position(0)
  await send('a')
  await admin.deleteRecords(topic, { 0: 1 })
  await t.rejects(all(reader), { code: 'OFFSET_OUT_OF_RANGE' })
  await reader.seek('earliest')
  t.equal(await all(reader), '')
  await admin.deleteTopic(topic)
  await admin.createTopic({ name: topic, partitions: 1 })
  await send('b')
  await t.rejects(all(reader), { code: 'UNKNOWN_TOPIC_ID' })
  t.equal(await all(reader), 'b')
})

t.test("the client's close fails a loop only if messages are left", async t => {
  const closeAt = async (last: string): Promise<void> => {
    await using own = new RingMQ({ brokers: broker.address })
    for await (const { value } of own.reader({ topic: 'numbers', until: 'end' })) {
      if (String(value) === last) own.close()
    }
  }
  await t.rejects(closeAt('a'), { code: 'CLOSED' })
  await t.resolves(closeAt('c'))
})

t.test('a job that reads to the end during a graceful stop is done', async t => {
  const own = new RingMQ({ brokers: broker.address })
  const [begun, closing] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const task = new Task(own.jobs(), {
    topic: 'digests',
    async handler () {
      begun.resolve()
      await closing.promise
      return await all(own.reader({ topic: 'numbers', until: 'end' }))
    }
  })
  const id = await task.put('daily', { keep: '1h' })
  task.start()
  await begun.promise
  await Promise.all([own.close(), closing.resolve()])
  t.has(await new Task(client.jobs(), { topic: 'digests' }).status(id), { result: 'abc' })
})

t.test('a wrong end is refused, with the right forms', async t => {
  for (const until of ['latest', null, time, new Date(), { offset: 1 }] as never[]) {
    t.throws(() => client.reader({ topic: 'numbers', until }), { code: 'INVALID_ARGUMENT', message: /'end' or/ })
  }
})
