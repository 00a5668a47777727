/** Consumers of groups, before a broker that runs. */
import t, { type Test } from 'tap'
import { type Broker, type ConsumedMessage, type GroupOptions, RingMQ } from '../../../src/index.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { createTopic } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'

function open (t: Test, broker: Broker): RingMQ {
  const client = new RingMQ({ brokers: [broker.address] })
  t.teardown(async () => await client.close())
  return client
}

async function send (client: RingMQ, topic: string, values: readonly string[]): Promise<void> {
  const producer = client.delayedProducer()
  for (const value of values) await producer.produceDelayedAt({ topic, key: value, value, headers: { n: value } }, 0)
}

const numbers = (count: number, from = 0): string[] => Array.from({ length: count }, (_, i) => String(from + i))
const group = { group: 'readers', topics: ['numbers'], onError: () => {} } satisfies GroupOptions

t.test('a group goes on where it was', async t => {
  const broker = await openBroker(t)
  const client = open(t, broker)
  await send(client, 'numbers', numbers(10))
  const read = async (count: number): Promise<ConsumedMessage[]> => {
    const messages: ConsumedMessage[] = []
    const stop = new AbortController()
    await client.consumer({ ...group, maxMessages: 5 }).run(batch => {
      t.ok(batch.length <= 5)
      messages.push(...batch)
      if (messages.length >= count) stop.abort()
    }, { signal: stop.signal })
    return messages
  }
  const first = await read(10)
  t.match(first[0], {
    topic: 'numbers',
    partition: 0,
    key: Buffer.from('0'),
    value: Buffer.from('0'),
    headers: { n: Buffer.from('0') }
  })
  t.same(first.map(({ value }) => String(value)), numbers(10))
  await send(client, 'numbers', ['10'])
  t.same((await read(1)).map(({ value }) => String(value)), ['10'])
})

t.test('members share the partitions, and take over from those that leave', async t => {
  const broker = await openBroker(t)
  await createTopic(await openClient(t, broker), 'numbers', 4)
  const sender = open(t, broker)
  const seen = [new Set<string>(), new Set<string>()]
  const clients = [open(t, broker), open(t, broker)]
  const running = clients.map(async (client, i) =>
    await client.consumer(group).run(messages => {
      for (const { value } of messages) seen[i]!.add(String(value))
    })
  )
  let sent = 0
  await until(async () => {
    await send(sender, 'numbers', numbers(10, sent))
    sent += 10
    return seen.every(({ size }) => size > 0)
  }, 'both read')
  await clients[0]!.close()
  await running[0]
  await send(sender, 'numbers', numbers(20, sent))
  sent += 20
  await until(() => seen[0]!.union(seen[1]!).size === sent, 'all is read')
  t.ok(seen[1]!.size > 20)
  await clients[1]!.close()
  await running[1]
})

t.test('what fails comes again from the committed offsets on, until it has failed too often', async t => {
  const broker = await openBroker(t)
  const client = open(t, broker)
  await send(client, 'numbers', numbers(4))
  const seen: string[] = []
  const told: unknown[] = []
  const failing = client.consumer({ ...group, maxMessages: 2, retries: 2, onError: error => told.push(error) }).run(
    messages => {
      const values = messages.map(({ value }) => String(value))
      seen.push(values.join())
      if (values.includes('3')) throw new Error('not three')
    }
  )
  await t.rejects(failing, { message: 'not three' })
  t.same(seen, ['0,1', '2,3', '2,3', '2,3'])
  t.equal(told.length, 2)
})

t.test('wrong values are refused in words', async t => {
  const client = new RingMQ({ brokers: ['127.0.0.1:1'] })
  t.teardown(async () => await client.close())
  for (const options of [
    undefined,
    {},
    { ...group, group: '' },
    { ...group, topics: [] },
    { ...group, start: 0 },
    { ...group, isolation: 'read_committed' },
    { ...group, maxMessages: 0 },
    { ...group, sessionTimeout: 'long' },
    { ...group, topic: 'x' }
  ] as any[]) {
    t.throws(() => client.consumer(options), { name: 'RingMQError', code: 'INVALID_ARGUMENT' })
  }
  await t.rejects(client.consumer(group).run(undefined as never), { code: 'INVALID_ARGUMENT' })
  await client.close()
  await t.rejects(client.consumer(group).run(() => {}), { code: 'CLOSED' })
})
