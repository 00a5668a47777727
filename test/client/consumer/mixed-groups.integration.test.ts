/** The SDK shares a group with kafkajs, whichever of them leads it. */
import t, { type Test } from 'tap'
import kafkajs, { type PartitionAssigner } from '../../support/kafkajs.ts'
import { until } from '../../support/until.ts'
import { connect, group, openNumbers, put } from '../consumer-kit.ts'
import { resetWarnings } from '../../support/warnings.ts'

resetWarnings(t)
t.jobs = 8

const { broker, client, raw } = await openNumbers(t, 4)
const kafka = new kafkajs.Kafka({ brokers: [broker.address], logLevel: kafkajs.logLevel.NOTHING })

/** Returns the partitions that the member gets messages from. An `assignor` renames its default assigner. */
async function startKafkajs (t: Test, topics: string[], assignor?: string): Promise<number[]> {
  const renamed: PartitionAssigner = config => ({ ...kafkajs.PartitionAssigners.roundRobin(config), name: assignor! })
  const options = { groupId: t.name, heartbeatInterval: 200, maxWaitTimeInMs: 200 }
  const consumer = kafka.consumer({ ...options, ...assignor && { partitionAssigners: [renamed] } })
  t.teardown(async () => await consumer.disconnect())
  const partitions: number[] = []
  await consumer.subscribe({ topics, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ partition }) => {
      partitions.push(partition)
    }
  })
  return partitions
}

async function startSdk (t: Test, topics: string[]): Promise<number[]> {
  const partitions: number[] = []
  await new Promise((resolve, reject) => {
    connect(t, broker).consumer({ ...group, group: t.name, topics, onAssigned: resolve })
      .forEach(({ partition }) => partitions.push(partition)).catch(reject)
  })
  return partitions
}

// Earlier versions of the SDK offer only `range`, and Java's client prefers it.
for (const assignor of [undefined, 'range', 'roundrobin']) {
  for (const [leader, starts] of Object.entries({ kafkajs: [startKafkajs, startSdk], sdk: [startSdk, startKafkajs] })) {
    t.test(`${leader} leads with ${assignor ?? 'the default assigner'}`, async t => {
      const topic = t.name.replaceAll(' ', '-')
      await client.admin().createTopic({ name: topic, partitions: 4 })
      const seen: number[][] = []
      for (const start of starts) seen.push(await start(t, [topic], assignor))
      for (const partition of [0, 1, 2, 3]) await put(raw, ['x'], partition, topic)
      await until(() => seen.flat().length >= 4)
      t.same(seen.map(({ length }) => length), [2, 2])
      t.same(seen.flat().sort(), [0, 1, 2, 3])
      t.equal((await client.admin().getGroupInfo(t.name))!.assignor, assignor ?? 'RoundRobinAssigner')
    })
  }
}

t.test('a topic that only the leader reads is reported', async t => {
  await client.admin().createTopic({ name: 'other', partitions: 2 })
  await startKafkajs(t, ['numbers', 'other'])
  const reported = new Promise(resolve => {
    connect(t, broker).consumer({ ...group, group: t.name, onError: resolve }).forEach(() => {})
  })
  t.match(await reported, { message: /assigned partitions of other/ })
})

t.test('without a common assignor, the error names those of the SDK', async t => {
  await startKafkajs(t, ['numbers'], 'custom')
  await t.rejects(client.consumer({ ...group, group: t.name, retries: 0 }).forEach(() => {}), {
    code: 'INCONSISTENT_GROUP_PROTOCOL',
    message: /range, roundrobin, RoundRobinAssigner/
  })
})
