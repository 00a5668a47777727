/** Classic consumers of this SDK and of kafkajs share their group with a member of KIP-848. */
import t from 'tap'
import * as sdk from '../../../src/index.ts'
import { consumerGroupDescribe } from '../../../src/protocol/apis/consumer-group-describe.ts'
import { openBroker } from '../../broker/kit.ts'
import kafkajs from '../../support/kafkajs.ts'
import { RawClient } from '../../support/raw-client.ts'
import { until } from '../../support/until.ts'
import { numbers } from '../consumer-kit.ts'
import { openScene } from './incremental-kit.ts'

t.jobs = 7
const { address } = await openBroker(t)

type Start = (
  client: sdk.RingMQ,
  options: sdk.GroupOptions,
  work: (message: sdk.ConsumedMessage) => void
) => Promise<void>
const kinds: Record<string, Start> = {
  ordered: (client, options, work) => client.consumer(options).forEach(work, { concurrency: 5, orderBy: 'key' }),
  retrying: (client, options, work) => client.retryingConsumer(options).forEach(work),
  transactional: (client, options, work) => client.transactionalConsumer(options).forEach(work)
}

for (const [kind, start] of Object.entries(kinds)) {
  t.test(`a ${kind} consumer shares its partitions, and gets them back`, async t => {
    const { name, client, send, member } = await openScene(t, address)
    await using oldClient = new sdk.RingMQ({ brokers: address })
    await using newClient = new sdk.RingMQ({ brokers: address })
    const [old, modern] = [member(), member()]
    const seen: string[][] = [[], []]
    const workOf = ({ owned }: typeof old) => ({ partition, value }: sdk.ConsumedMessage) =>
      seen[partition]!.push(owned.has(partition) ? String(value) : 'not owned')
    let sent = 0
    const settles = async (type: string, count: number): Promise<void> => {
      await send(String(sent++), 'key')
      await Promise.all([old.owns(count), modern.owns(2 - count)])
      await send(String(sent++), 'key')
      await until(() => seen.flat().length >= 2 * sent)
      await until(async () => (await client.admin().listGroups()).find(({ id }) => id === name)?.type === type)
    }
    start(oldClient, { ...old.options, groupProtocol: 'classic' }, workOf(old))
    await settles('classic', 2)
    start(newClient, modern.options, workOf(modern))
    await settles('consumer', 1)
    await newClient.close()
    await settles('classic', 2)
    t.same([seen, old.errors, modern.errors], [[numbers(sent), numbers(sent)], [], []])
  })
}

t.test('kafkajs joins a consumer group, is described as classic, and takes the group over', async t => {
  const { name, client, send, start } = await openScene(t, address)
  const modern = start()
  await modern.owns(2)
  const kafka = new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: name, heartbeatInterval: 200, maxWaitTimeInMs: 200 })
  t.teardown(async () => await consumer.disconnect())
  consumer.on(consumer.events.CRASH, ({ payload }) => t.error(payload.error))
  const seen: string[] = []
  await consumer.subscribe({ topics: [name], fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message }) => {
      seen.push(String(message.value))
    }
  })
  await modern.owns(1)
  await send('a')
  await until(() => seen.length === 1 && modern.seen.length === 1)

  const raw = await RawClient.connect(address)
  t.teardown(() => raw.close())
  const { groups } = await raw.call(consumerGroupDescribe, 1, { groupIds: [name] })
  t.same(groups[0]!.members.map(({ memberType }) => memberType), [1, 0])
  const { members } = (await client.admin().getGroupInfo(name))!
  t.same(members!.map(({ assignment }) => assignment![0]!.partitions), [[0], [1]])

  await modern.consumer.close()
  await until(async () => (await client.admin().getGroupInfo(name))!.assignor === 'RoundRobinAssigner')
  await send('b')
  await until(() => seen.length >= 3)
  t.same(seen, ['a', 'b', 'b'])
})
