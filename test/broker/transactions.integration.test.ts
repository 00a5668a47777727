/** Transactions through a whole broker, from InitProducerId to a reader of committed messages. */
import t from 'tap'
import type { Broker } from '../../src/index.ts'
import { apis } from '../../src/protocol/apis.ts'
import kafkajs, { type Kafka } from '../support/kafkajs.ts'
import { until } from '../support/until.ts'
import { openBroker } from './kit.ts'
import { RawClient } from '../support/raw-client.ts'

function clientOf ({ address }: Broker): Kafka {
  return new kafkajs.Kafka({
    brokers: [address],
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { initialRetryTime: 50, retries: 20 }
  })
}

t.test('what is committed is read, and nothing else', async t => {
  const broker = await openBroker(t, { threads: 2 })
  const kafka = clientOf(broker)
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic: 'in', numPartitions: 3 }] })
  const producer = kafka.producer({ transactionalId: 'orders', maxInFlightRequests: 1, idempotent: true })
  await producer.connect()
  for (const [round, commits] of [true, false, true, false, true].entries()) {
    const transaction = await producer.transaction()
    await transaction.send({
      topic: 'in',
      messages: Array.from({ length: 6 }, (_, i) => ({ partition: i % 3, value: `${round}-${i}` }))
    })
    await (commits ? transaction.commit() : transaction.abort())
  }
  const consumer = kafka.consumer({ groupId: 'g', readUncommitted: false })
  await consumer.connect()
  await consumer.subscribe({ topic: 'in', fromBeginning: true })
  const read: string[] = []
  await new Promise<void>(resolve => {
    consumer.run({
      eachMessage: async ({ message }) => {
        read.push(String(message.value))
        if (read.length === 18) resolve()
      }
    }).catch(() => {})
  })
  t.strictSame(read.sort(), [0, 2, 4].flatMap(round => Array.from({ length: 6 }, (_, i) => `${round}-${i}`)))
  await consumer.disconnect()
  await producer.disconnect()
  await admin.disconnect()
})

t.test('the first offsets that are ever committed may be those of a transaction', async t => {
  const kafka = clientOf(await openBroker(t))
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic: 'in', numPartitions: 1 }] })
  const producer = kafka.producer({ transactionalId: 'first', maxInFlightRequests: 1, idempotent: true })
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.sendOffsets({
    consumerGroupId: 'new',
    topics: [{ topic: 'in', partitions: [{ partition: 0, offset: '7' }] }]
  })
  await transaction.commit()
  t.match(await admin.fetchOffsets({ groupId: 'new', topics: ['in'] }), [{
    partitions: [{ partition: 0, offset: '7' }]
  }])
  await producer.disconnect()
  await admin.disconnect()
})

t.test("the broker's settings limit the timeouts of transactions and sessions", async t => {
  const initialize = async (kafka: Kafka, transactionTimeout: number): Promise<void> => {
    const producer = kafka.producer({ transactionalId: 'sink', transactionTimeout })
    await producer.connect()
    await producer.transaction().finally(() => producer.disconnect())
  }
  const hourMs = 3_600_000
  const usual = clientOf(await openBroker(t))
  await t.resolves(initialize(usual, hourMs), "Flink's default")
  await t.rejects(initialize(usual, hourMs + 1), /timeout is larger than the maximum/)

  const raised = clientOf(await openBroker(t, { transactionTimeoutMsMax: 2 * hourMs, groupSessionMsMax: hourMs }))
  await t.resolves(initialize(raised, 2 * hourMs))
  const consumer = raised.consumer({ groupId: 'g', sessionTimeout: hourMs, maxWaitTimeInMs: 50 })
  await consumer.subscribe({ topic: 'in' })
  await consumer.run({ eachMessage: async () => {} })
  t.match(await consumer.describeGroup(), { state: 'Stable' })
  await consumer.disconnect()
})

t.test('an older connection can initialize an idle id, unless its client has abandoned it', async t => {
  const { address } = await openBroker(t)
  const connect = async (): Promise<RawClient> => {
    const client = await RawClient.connect(address)
    t.teardown(() => client.close())
    await until(async () => (await client.call(apis.findCoordinator, 2, { key: 'sink', keyType: 1 })).errorCode === 0)
    return client
  }
  const initialize = async (client: RawClient): Promise<number> =>
    (await client.call(apis.initProducerId, 4, { transactionalId: 'sink', transactionTimeoutMs: 60_000 })).producerEpoch
  const [abandoned, older, newer] = [await connect(), await connect(), await connect()]
  await until(async () => await initialize(newer) === 0)
  initialize(abandoned).catch(() => {})
  abandoned.close()
  t.same([await initialize(older), await initialize(newer), await initialize(older)], [1, 2, 3])
})
