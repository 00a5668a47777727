/** A program may change the objects and buffers that it has passed to a call, without awaiting the call. */
import { join } from 'node:path'
import t from 'tap'
import { type ConsumedMessage, RingMQ, startBroker } from '../../src/index.ts'
import { JobQueue, SQLiteStorage } from '../../src/jobs/index.ts'

const broker = await startBroker({ dataDir: 'memory', port: 0 })
t.teardown(() => broker.close())
const connect = (): RingMQ => new RingMQ({ brokers: broker.address })
const digits = ['1', '2', '3']
const listener = { executeLocalTransaction: () => 'commit' as const, checkLocalTransaction: () => 'commit' as const }

interface Reused {
  topic: string
  key: Buffer
  value: Buffer
  headers: { text: string, list: Buffer[] }
}

/** Makes a call for each digit with the same objects, and spoils them before anything is awaited. */
function withReused<T> (topic: string, call: (message: Reused, digit: string) => Promise<T>): Promise<T[]> {
  const bytes = Buffer.alloc(1)
  const message = { topic, key: bytes, value: bytes, headers: { text: '', list: [bytes] } }
  const calls = digits.map(digit => {
    bytes.write(message.headers.text = digit)
    return call(message, digit)
  })
  bytes.write(message.topic = message.headers.text = 'x')
  return Promise.all(calls)
}

async function read (client: RingMQ, topic: string, count: number): Promise<ConsumedMessage[]> {
  const messages: ConsumedMessage[] = []
  for await (const message of client.reader({ topic })) if (messages.push(message) === count) break
  return messages
}

const sends: Record<string, (client: RingMQ, topic: string) => Promise<unknown>> = {
  send: (client, topic) => withReused(topic, message => client.producer().send(message)),
  batch: (client, topic) => withReused(topic, message => client.producer().sendBatch([message])),
  mixed: (client, topic) =>
    withReused(
      topic,
      message => client.producer().sendBatch([{ topic: `${topic}-2`, value: '' }, { ...message, delay: 0 }])
    ),
  delay: (client, topic) => withReused(topic, message => client.producer().send({ ...message, delay: 0 })),
  delayed: (client, topic) => withReused(topic, message => client.delayedProducer().send({ ...message, delay: 0 })),
  after: (client, topic) => withReused(topic, message => client.delayedProducer().produceDelayedAfter(message, 0)),
  ordered: (client, topic) =>
    withReused(topic, message => client.orderedProducer().send({ ...message, messageGroup: 'a' })),
  transaction: (client, topic) => client.producer().transaction(tx => withReused(topic, message => tx.send(message))),
  'transaction-delay': (client, topic) =>
    client.producer().transaction(tx => withReused(topic, message => tx.send({ ...message, delay: 0 }))),
  half: (client, topic) => {
    const producer = client.halfMessageProducer({ group: 'shop', topics: [topic], listener })
    return withReused(topic, message => producer.sendTransactional(message))
  },
  schedule: async (client, topic) => {
    const delayed = client.delayedProducer()
    await withReused(topic, (message, name) => delayed.setSchedule(name, message, { every: '300d' }))
    const schedule = { topic }
    await Promise.all(digits.map(name => delayed.triggerSchedule(Object.assign(schedule, { name }))))
  }
}

for (const [name, send] of Object.entries(sends)) {
  t.test(name, async t => {
    await using other = connect()
    await using client = connect()
    for (const topic of [`${name}-first-call`, `${name}-new-topic`]) {
      await other.admin().createTopic({ name: topic, partitions: 1, config: { 'ringmq.delay': 'true' } })
      await send(client, topic)
      const stored = (await read(other, topic, 3)).map(({ key, value, headers }) =>
        `${key}${value}${headers.text}${headers.list}`
      )
      t.same(stored.sort(), ['1111', '2222', '3333'], topic)
    }
  })
}

t.test('the listener of a half message gets what was sent', async t => {
  await using client = connect()
  const seen: Array<{ value: unknown }> = []
  const executeLocalTransaction = (_id: string, _messageId: string, message: { value: unknown }): 'commit' => {
    seen.push(message)
    return 'commit'
  }
  const producer = client.halfMessageProducer({
    group: 'shop',
    topics: ['paid'],
    listener: { ...listener, executeLocalTransaction }
  })
  await withReused('paid', message => producer.sendTransactional(message))
  t.same(seen.map(({ value }) => String(value)).sort(), digits)
  const unchanged = { topic: 'paid', value: new Uint8Array(1) }
  await producer.sendTransactional(unchanged)
  t.equal(seen.at(-1), unchanged)
})

t.test('a forwarded message that waits keeps its repeated headers', async t => {
  await using client = connect()
  await client.producer().send({ topic: 'source', value: '', headers: { hop: digits } })
  await client.producer().send({ ...(await read(client, 'source', 1))[0]!, topic: 'target' })
  t.same((await read(client, 'target', 1))[0]!.repeatedHeaders!.hop!.map(String), digits)
})

t.test('calls of admin', async t => {
  await using client = connect()
  const [admin, topic, config] = [client.admin(), {}, {}]
  await Promise.all(digits.map(name => admin.ensureTopic(Object.assign(topic, { name }))))
  await Promise.all(
    digits.map(name => admin.alterTopic(name, Object.assign(config, { 'retention.ms': `${name}000000` })))
  )
  for (const name of digits) t.equal((await admin.getTopicInfo(name)).config['retention.ms'], `${name}000000`)
})

t.test('bodies and results of jobs', async t => {
  await using client = connect()
  await using memory = await new JobQueue().start()
  await using sqlite = await new JobQueue({ storage: new SQLiteStorage({ path: join(t.testdir(), 'jobs.db') }) })
    .start()
  for (const queue of [client.jobs(), memory, sqlite]) {
    const ids = await withReused('put', ({ topic, value }) => queue.put(topic, value, { keep: '1h' }))
    await withReused('batch', ({ topic, value }) => queue.putBatch([{ topic, body: value }]))
    await withReused(
      'flow',
      ({ topic, value }) => queue.putFlow({ topic: 'root', body: '', children: [{ topic, body: value }] })
    )
    await withReused(
      'run',
      ({ topic, value }, name) => queue.setSchedule(name, { topic, body: value }, { every: '300d' })
    )
    for (const name of digits) await queue.triggerSchedule(name)
    for (const topic of ['put', 'batch', 'flow', 'run']) {
      t.same((await queue.peekBatch(topic, 'ready', 3)).map(({ body }) => String(body)).sort(), digits, topic)
    }
    const jobs = await queue.reserveBatch('put', 3)
    await withReused('', ({ value }, digit) => queue.complete(jobs.find(({ body }) => String(body) === digit)!, value))
    t.same(await Promise.all(ids.map(async id => String((await queue.status(id)).result))), digits)
  }
})
