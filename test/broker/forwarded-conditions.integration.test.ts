/** A Kafka client's cancel or release reaches its message in any partition of the topic. */
import t from 'tap'
import { type OutgoingMessage, RingMQ } from '../../src/index.ts'
import { numbers } from '../client/consumer-kit.ts'
import { Brokers } from '../support/brokers.ts'
import { eventually, until } from '../support/until.ts'
import { metricsText } from './kit.ts'

t.capture(process, 'emitWarning')
const brokers = await Brokers.three(t, { runsHere: true })
const client = new RingMQ({ brokers: [...brokers.running.values()].map(({ address }) => address), timeout: '2m' })
t.teardown(async () => await client.close())
const [admin, delayed] = [client.admin(), client.delayedProducer()]
const keys = numbers(10)
const [oldPartition, newPartition] = [0, 3]

/** As a Kafka client writes it: with headers, and to the partition that the client computes. */
const record = (topic: string, partition: number, key: string, headers: Record<string, string>): OutgoingMessage => (
  { topic, partition, key, headers, value: 'ringmq-delay-id' in headers ? 'remind' : null }
)
const reminder = (topic: string, key: string, more = {}) =>
  record(topic, oldPartition, key, { 'ringmq-delay-id': key, 'ringmq-delay-ms': '3600000', ...more })
const cancel = (topic: string, key: string) => record(topic, newPartition, key, { 'ringmq-delay-cancel': key })
const send = async (messages: OutgoingMessage[]) => await client.producer().sendBatch(messages)
const waiting = async (topic: string) =>
  (await Array.fromAsync(delayed.list({ topic }))).map(({ ownId, state }) => `${ownId} ${state}`).sort().join()

async function create (topic: string, messages: OutgoingMessage[], replicas = 3): Promise<void> {
  await admin.createTopic({ name: topic, partitions: 6, replicas })
  await send(messages)
}
/** A condition has a few bytes in its partition until it is settled. */
const settled = (topic: string) =>
  until(async () => {
    const { pendingBytes } = await delayed.stats({ topic })
    const listed = await Array.fromAsync(delayed.list({ topic }))
    return pendingBytes === listed.reduce((sum, { bytes }) => sum + bytes + 20, 0)
  })
const indexOfLeader = async (topic: string, partition: number): Promise<number> => {
  const { leader } = (await admin.getTopicInfo(topic)).partitions[partition]!
  const { brokers: all } = await brokers.status([...brokers.running.keys()][0]!)
  return Number(all.find(({ nodeId }) => nodeId === leader)!.name.at(-1))
}

t.test('a condition has acted on the message with its name when it is acknowledged', async t => {
  const topic = 'kinds'
  await create(topic, [
    ...['cancelled', 'carried', 'other key', 'no key'].map(key => reminder(topic, key)),
    reminder(topic, 'held', { 'ringmq-delay-hold-ms': '3600000' }),
    { ...reminder(topic, 'clock ahead'), timestamp: Date.now() + 600_000 }
  ])
  await send([
    ...['cancelled', 'clock ahead', 'never sent'].map(key => cancel(topic, key)),
    {
      ...cancel(topic, 'carried'),
      value: 'paid',
      headers: { 'ringmq-delay-cancel': 'carried', 'ringmq-delay-ms': '0' }
    },
    { ...cancel(topic, 'other key'), key: 'another' },
    { ...cancel(topic, 'no key'), key: null },
    record(topic, newPartition, 'held', { 'ringmq-delay-release': 'held' })
  ])
  t.equal(await waiting(topic), 'held waiting')
  const pages = await Promise.all([...brokers.running.values()].map(metricsText))
  const misses = pages.reduce((sum, page) => sum + Number(/^ringmq_signals_unmatched_total (\d+)/m.exec(page)![1]), 0)
  t.equal(misses, 1)
})

t.test('cancel, then send the same name again, also in a transaction', async t => {
  const topic = 'later'
  await create(topic, keys.slice(5).map(key => reminder(topic, key)))
  const producer = client.producer({ transactionalId: 'again' })
  for (const [index, key] of keys.entries()) {
    if (index % 2 === 0) await send([cancel(topic, key)])
    else await producer.transaction(tx => tx.send(cancel(topic, key) as never))
    await send([{ ...reminder(topic, key), partition: 1 }])
  }
  await settled(topic)
  t.same((await Array.fromAsync(delayed.list({ topic }))).map(({ partition }) => partition), keys.map(() => 1))
})

t.test('a condition in a transaction is forwarded at the commit, and never after an abort', async t => {
  const topic = 'transactions'
  await create(topic, ['aborted', 'committed'].map(key => reminder(topic, key)))
  const producer = client.producer({ transactionalId: 'shop' })
  await t.rejects(
    producer.transaction(async tx => {
      await tx.send(cancel(topic, 'aborted') as never)
      throw new Error('aborted')
    }),
    { message: 'aborted' }
  )
  await producer.transaction(tx => tx.send(cancel(topic, 'committed') as never))
  await eventually(t, () => waiting(topic), /^aborted waiting$/)
  await settled(topic)
  t.equal(await waiting(topic), 'aborted waiting')
})

t.test('a condition waits for a target whose own transaction is open', async t => {
  const topic = 'open'
  await create(topic, [reminder(topic, 'pin')])
  await client.producer({ transactionalId: 'slow' }).transaction(async tx => {
    await tx.send(reminder(topic, 'open') as never)
    await send([cancel(topic, 'open'), cancel(topic, 'pin')])
    await until(async () => await waiting(topic) === '')
  })
  await eventually(t, async () => (await delayed.stats({ topic })).pendingBytes, 0)
})

t.test('a condition is sent while the partition of its target is down', async t => {
  const topic = 'outage'
  await create(topic, keys.map(key => reminder(topic, key)), 1)
  const target = await indexOfLeader(topic, oldPartition)
  const leaders = await Promise.all([2, 3, 4, 5].map(partition => indexOfLeader(topic, partition)))
  const partition = 2 + leaders.findIndex(leader => leader !== target)
  await brokers.stop(target)
  const sent = send(keys.map(key => ({ ...cancel(topic, key), partition })))

  const lookup = await delayed.queryNamed({ topic, delayName: '1' })
  t.match([lookup.state, lookup.unsearched?.[0]], ['unknown', oldPartition], 'a lookup names what it could not ask')
  await brokers.start(target)
  await sent
  t.equal(await waiting(topic), '')
})
