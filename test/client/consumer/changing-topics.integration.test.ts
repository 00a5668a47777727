/** Topics that grow or are recreated while programs hold offsets or routes for them. */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { apis } from '../../../src/protocol/apis.ts'
import { firstCountIn, withFirstCounts } from '../../../src/client/consumer/first-partitions.ts'
import type { RingMQ } from '../../../src/index.ts'
import type { RawClient } from '../../support/raw-client.ts'
import { createTopic, deleteTopic, whenLed } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'
import { committedBy, connect, group, numbers, openNumbers, put, valuesOf } from '../consumer-kit.ts'
import { recordsIn } from '../transaction-kit.ts'

async function recreate (raw: RawClient, partitions = 1): Promise<void> {
  await deleteTopic(raw, 'numbers')
  await createTopic(raw, 'numbers', partitions)
}

async function grow (client: RingMQ, raw: RawClient): Promise<void> {
  await client.admin().addPartitions('numbers', 2, { force: true })
  await whenLed(raw, 'numbers')
}

for (const kind of ['consumer', 'transactionalConsumer', 'retryingConsumer'] as const) {
  t.test(`a ${kind} with start 'latest' reads a partition that was added before it joined`, async t => {
    const { client, raw } = await openNumbers(t)
    await put(raw, ['old'])
    const seen: string[] = []
    const start = (): () => Promise<unknown> => {
      const consumer = client[kind]({ ...group, start: 'latest' })
      const running = consumer.forEach((given: any) => {
        seen.push(...valuesOf([given].flat()))
      })
      return async () => await Promise.all([consumer.close(), running])
    }
    let stop = start()
    await until(async () => (await committedBy(raw))[0] === 1)
    await put(raw, ['first'])
    await until(() => seen.length === 1)
    await stop()
    await grow(client, raw)
    await put(raw, ['added'], 1)
    stop = start()
    await until(async () => (await committedBy(raw, 2))[1] === 1)
    await stop()
    t.same(seen, ['first', 'added'])
  })
}

t.test('the partition count leaves the other metadata of an offset where earlier versions expect it', async t => {
  const offsets = ['', 'working', 'ringmq-done=0:1,1', 'starts=1 ringmq-done=0:1,1']
    .map(metadata => ({ topic: 'numbers', partition: 0, offset: 0, metadata }))
  const stamped = withFirstCounts(offsets, new Map([['numbers', 3]]))
  t.same(stamped.map(({ metadata }) => metadata), [
    'ringmq-partitions=3',
    'working ringmq-partitions=3',
    'ringmq-partitions=3 ringmq-done=0:1,1',
    'starts=1 ringmq-partitions=3 ringmq-done=0:1,1'
  ])
  t.same(stamped.map(firstCountIn), [3, 3, 3, 3])
})

t.test("the deletion of a topic does not repeat another topic's finished messages", async t => {
  const { client, raw } = await openNumbers(t)
  await client.admin().createTopic({ name: 'letters', partitions: 1 })
  await put(raw, ['slow', 'quick'])
  const [seen, told]: [string[], unknown[]] = [[], []]
  const first = client.retryingConsumer({
    ...group,
    topics: ['numbers', 'letters'],
    onError: error => told.push(error)
  })
  const stop = new AbortController()
  const { signal } = stop
  const running = first.forEach(async ({ value }) => {
    seen.push(String(value))
    if (String(value) === 'slow') await sleep(600_000, undefined, { signal })
  }, { concurrency: 2, signal })
  const query = { groupId: group.group, topics: [{ name: 'numbers', partitionIndexes: [0] }] }
  const committed = async () => (await raw.call(apis.offsetFetch, 7, query)).topics[0]!.partitions[0]!.metadata ?? ''
  await until(async () => (await committed()).includes('ringmq-done'))
  await client.admin().deleteTopic('letters')
  await until(() => told.some(error => /no topic letters/.test(String(error))))
  stop.abort()
  await running
  t.match(await committed(), 'ringmq-done=0:1,1')
  t.same(seen.filter(value => value === 'quick'), ['quick'])
})

t.test('commitOffset drops an offset of the old topic after the consumer has joined again', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(5))
  const [seen, told]: [string[], unknown[]] = [[], []]
  const consumer = client.consumer({ ...group, commit: 'manual', onError: error => told.push(error) })
  const running = consumer.run(messages => seen.push(...valuesOf(messages)))
  await until(() => seen.length === 5)
  await recreate(raw)
  await put(raw, ['new'])
  await until(() => seen.includes('new'))
  await consumer.commitOffset('numbers', 0, 5)
  t.same(await committedBy(raw), [-1])
  t.match(told.at(-1), { code: 'UNKNOWN_TOPIC_ID', message: /offset 5 was not committed/ })
  await consumer.commitOffset('numbers', 0, 1)
  t.same(await committedBy(raw), [1])
  await consumer.commitOffset('numbers', 0, 6)
  t.same(await committedBy(raw), [6], 'the program can still skip ahead')
  await Promise.all([consumer.close(), running])
})

t.test('sendOffsets rejects an offset of the old topic', async t => {
  const { client, raw } = await openNumbers(t)
  const producer = client.producer({ transactionalId: 'copier' })
  const commit = async (offset: number, topicId?: string): Promise<void> =>
    await producer.transaction(tx => tx.sendOffsets(group.group, [{ topic: 'numbers', partition: 0, offset, topicId }]))
  const presentId = async (): Promise<string> => (await client.admin().getTopicInfo('numbers')).id
  const oldId = await presentId()
  await commit(2)
  await recreate(raw)
  await t.rejects(commit(3), { code: 'UNKNOWN_TOPIC_ID', canRetry: false }, 'once without an id')
  await t.rejects(commit(3, oldId), { code: 'UNKNOWN_TOPIC_ID' }, 'and always with the old one')
  await t.rejects(commit(3, 'numbers'), { code: 'INVALID_ARGUMENT' })
  t.same(await committedBy(raw), [-1])
  await commit(1)
  await recreate(raw)
  await commit(4, await presentId())
  await until(async () => (await committedBy(raw))[0] === 4)
})

t.test('a group that has rebalanced while its topic was missing reads the new one', async t => {
  const { client, raw } = await openNumbers(t)
  const [seen, assigned]: [string[], number[]] = [[], []]
  const consumers = [0, 1].map(i =>
    client.consumer({
      ...group,
      sessionTimeout: '6s',
      onAssigned: topics => {
        assigned[i] = topics.length
      }
    })
  )
  const running = consumers.map(async consumer => await consumer.run(messages => seen.push(...valuesOf(messages))))
  await until(() => assigned[0]! + assigned[1]! === 1)
  await deleteTopic(raw, 'numbers')
  await consumers[assigned.indexOf(0)]!.close()
  await until(() => !assigned.includes(1))
  await createTopic(raw, 'numbers')
  await put(raw, ['new'])
  await until(() => seen.length > 0)
  t.same(seen, ['new'])
  await Promise.all([client.close(), ...running])
})

t.test('a reader reports a recreated topic, and then reads it from the beginning', async t => {
  const { client, raw } = await openNumbers(t, 2)
  await put(raw, ['a', 'b'])
  const reader = client.reader({ topic: 'numbers', from: 'latest' })
  const first = async (): Promise<string | undefined> => {
    for await (const { value } of reader) if (value !== null) return String(value)
  }
  t.equal(await reader.position(0), 2)
  await recreate(raw)
  await put(raw, numbers(5))
  await t.rejects(first(), { code: 'UNKNOWN_TOPIC_ID' })
  t.equal(await first(), '0')
})

for (const partitions of [2, 6]) {
  t.test(`an ordered producer routes by the slots of a topic recreated with ${partitions} partitions`, async t => {
    const { broker, client, raw } = await openNumbers(t, 4)
    const producer = client.orderedProducer()
    const messages = (value: string) => numbers(12).map(messageGroup => ({ messageGroup, value }))
    await producer.sendOrderedMessages('numbers', messages('old'))
    await recreate(raw, partitions)
    await connect(t, broker).orderedProducer().sendOrderedMessages('numbers', messages('0').reverse())
    await Promise.all(numbers(3, 1).map(async value => await producer.sendOrderedMessages('numbers', messages(value))))
    const byGroup = Map.groupBy(
      await recordsIn(broker.address, 'numbers'),
      ({ key, partition }) => `${key}/${partition}`
    )
    t.same(Array.from(byGroup.values(), same => same.map(({ value }) => value).join('')), Array(12).fill('0123'))
  })
}
