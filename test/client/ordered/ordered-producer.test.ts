/** Messages of groups, before a broker that runs. */
import { randomBytes } from 'node:crypto'
import t, { type Test } from 'tap'
import { type OrderedMessage, type OrderedProducer, RingMQ, type SentMessage } from '../../../src/index.ts'
import { createPartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import type { RawClient } from '../../support/raw-client.ts'
import { createTopic } from '../../broker/requests.ts'
import { recordsIn } from '../transaction-kit.ts'

async function open (
  t: Test,
  partitions: number
): Promise<{ address: string, client: RingMQ, producer: OrderedProducer, raw: RawClient }> {
  const broker = await openBroker(t)
  const raw = await openClient(t, broker)
  if (partitions > 0) await createTopic(raw, 'orders', partitions)
  const client = new RingMQ({ brokers: broker.address })
  t.teardown(async () => await client.close())
  return { address: broker.address, client, producer: client.orderedProducer(), raw }
}

/** The partitions of each group's messages. */
function partitionsOf (messages: readonly OrderedMessage[], sent: readonly SentMessage[]): Map<string, Set<number>> {
  return new Map(
    [...Map.groupBy(messages.keys(), i => messages[i]!.messageGroup)].map((
      [group, places]
    ) => [group, new Set(places.map(i => sent[i]!.partition))])
  )
}

t.test('a group stays in one partition and in order, and groups are spread evenly', async t => {
  const { address, producer } = await open(t, 4)
  const messages = Array.from({ length: 4000 }, (_, i) => ({ messageGroup: `customer-${i % 40}`, value: String(i) }))
  const sent = (await Promise.all(
    [0, 1000, 2000, 3000].map(async from =>
      await producer.sendOrderedMessages('orders', messages.slice(from, from + 1000))
    )
  )).flat()
  const groups = partitionsOf(messages, sent)
  t.ok([...groups.values()].every(({ size }) => size === 1))
  const counts = [0, 1, 2, 3].map(partition =>
    [...groups.values()].filter(partitions => partitions.has(partition)).length
  )
  // Some groups share a slot, and with it the partition.
  t.ok(Math.max(...counts) - Math.min(...counts) <= 2, `${counts.join(' ')} groups in the partitions`)
  const records = await recordsIn(address, 'orders')
  for (const [group, partitions] of groups) {
    const values = records.filter(({ partition, key }) => partitions.has(partition) && key === group).map(({ value }) =>
      Number(value)
    )
    t.same(values, messages.flatMap(({ messageGroup }, i) => messageGroup === group ? [i] : []))
  }
})

t.test('a group stays where it is when the topic gets partitions, and new groups use these', async t => {
  const { address, client, producer, raw } = await open(t, 1)
  const group = async (producer: OrderedProducer, messageGroup: string): Promise<number> =>
    (await producer.sendMessageGroupBatch('orders', messageGroup, [{ value: 'a' }]))[0]!.partition
  t.equal(await group(producer, 'anna'), 0)
  t.match(
    await raw.call(createPartitions, 3, {
      topics: [{ name: 'orders', count: 3, assignments: null }],
      timeoutMs: 10_000,
      validateOnly: false
    }),
    { results: [{ errorCode: 0 }] }
  )
  const other = new RingMQ({ brokers: address })
  t.teardown(async () => await other.close())
  for (const one of [producer, client.orderedProducer(), other.orderedProducer()]) t.equal(await group(one, 'anna'), 0)
  t.same(new Set([await group(producer, 'ben'), await group(other.orderedProducer(), 'carl')]), new Set([1, 2]))
})

t.test('every way to send, and what is refused', async t => {
  const { address, producer } = await open(t, 0)
  const sent = await producer.sendOrdered({
    orderKey: 'user-123',
    message: { topic: 'events', value: 'login', headers: { a: 'b' } }
  })
  t.same(sent, { topic: 'events', partition: 0, offset: 0 })
  t.same(await producer.sendSingleOrderedMessage('events', 'user-123', 'session', 'logout'), {
    topic: 'events',
    partition: 0,
    offset: 1
  })
  t.match(await recordsIn(address, 'events'), [
    { key: 'user-123', value: 'login', headers: { a: 'b' } },
    { key: 'session', value: 'logout' }
  ])
  t.same(await producer.sendOrderedMessages('events', []), [])
  await t.rejects(producer.sendOrderedMessages('events', [{ messageGroup: '', value: 'a' }]), {
    code: 'INVALID_ARGUMENT',
    message: /messageGroup/
  })
  await t.rejects(producer.sendMessageGroupBatch('', 'a', [{ value: 'a' }]), {
    code: 'INVALID_ARGUMENT',
    message: /topic/
  })
  // @ts-expect-error it has no partitioner
  t.throws(() => new RingMQ({ brokers: address }).orderedProducer({ partitioner: 'random' }), {
    code: 'INVALID_ARGUMENT',
    message: 'there is no option partitioner'
  })
})

for (
  const [cause, compression, paid] of [
    ['is invalid', 'none', 20 as never],
    ['is too large for the client', 'none', randomBytes(3000)],
    ['is rejected by the broker', 'gzip', randomBytes(3000)]
  ] as const
) {
  t.test(`the sends behind one that ${cause} fail too, but only in its group`, async t => {
    const { address, client } = await open(t, 0)
    await client.admin().createTopic({ name: 'orders', partitions: 1, config: { 'max.message.bytes': '2000' } })
    const producer = client.orderedProducer({ compression })
    const send = (messageGroup: string, value: string | Buffer) =>
      producer.send({ topic: 'orders', messageGroup, value }).then(({ offset }) => offset, ({ code }) => code)
    // In the first round, the messages wait for the partitions of their groups.
    for (const round of [0, 1]) {
      const [placed, failed, ...later] = await Promise.all([
        send('anna', 'placed'),
        send('anna', paid),
        send('anna', 'shipped'),
        send('ben', 'placed'),
        send('anna', 'arrived')
      ])
      t.match(failed, /^(INVALID_ARGUMENT|MESSAGE_TOO_LARGE)$/)
      t.strictSame([placed, ...later], [3 * round, 'EARLIER_SEND_FAILED', 3 * round + 1, 'EARLIER_SEND_FAILED'])
      t.equal(await send('anna', 'paid'), 3 * round + 2)
    }
    t.equal((await recordsIn(address, 'orders')).length, 6)
  })
}
