/** Consume, process, produce: offsets that count with the transaction in which the results are. */
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import type { Broker } from '../../src/index.ts'
import { endTxn } from '../../src/protocol/apis/end-txn.ts'
import { findCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { initProducerId } from '../../src/protocol/apis/init-producer-id.ts'
import { offsetFetch } from '../../src/protocol/apis/offset-fetch.ts'
import { txnOffsetCommit } from '../../src/protocol/apis/txn-offset-commit.ts'
import kafkajs, { type Consumer, type Kafka } from '../support/kafkajs.ts'
import { until } from '../support/until.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import type { RawClient } from '../support/raw-client.ts'
import { createTopic } from './requests.ts'

const partitions = 2
const perPartition = 30

function clientOf ({ address }: Broker): Kafka {
  return new kafkajs.Kafka({
    brokers: [address],
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { initialRetryTime: 50, retries: 20 }
  })
}

/** Reads until it has so many messages. */
async function read (consumer: Consumer, topic: string, count: number): Promise<string[]> {
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  const values: string[] = []
  await new Promise<void>(resolve => {
    consumer.run({
      eachMessage: async ({ message }) => {
        values.push(String(message.value))
        if (values.length === count) resolve()
      }
    }).catch(() => {})
  })
  return values
}

t.test('each message of a chain is in its output once, also when transactions are aborted on the way', async t => {
  const kafka = clientOf(await openBroker(t, { threads: 2 }))
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({
    topics: [{ topic: 'in', numPartitions: partitions }, { topic: 'out', numPartitions: partitions }]
  })
  const source = kafka.producer()
  await source.connect()
  const inputs = Array.from({ length: partitions * perPartition }, (_, i) => ({
    partition: i % partitions,
    value: String(i)
  }))
  await source.send({ topic: 'in', messages: inputs })

  const producer = kafka.producer({ transactionalId: 'chain', maxInFlightRequests: 1, idempotent: true })
  const consumer = kafka.consumer({
    groupId: 'chain',
    readUncommitted: false,
    maxBytesPerPartition: 1,
    maxWaitTimeInMs: 100
  })
  await Promise.all([producer.connect(), consumer.connect()])
  await consumer.subscribe({ topic: 'in', fromBeginning: true })
  const done = new Set<string>()
  let steps = 0
  await new Promise<void>((resolve, reject) => {
    consumer.run({
      autoCommit: false,
      eachMessage: async ({ topic, partition, message }) => {
        const transaction = await producer.transaction()
        await transaction.send({ topic: 'out', messages: [{ partition, value: `${String(message.value)}!` }] })
        await transaction.sendOffsets({
          consumerGroupId: 'chain',
          topics: [{ topic, partitions: [{ partition, offset: String(Number(message.offset) + 1) }] }]
        })
        if (++steps % 5 === 0) {
          await transaction.abort()
          // The group has no newer offset than this one.
          const [committed] = await admin.fetchOffsets({ groupId: 'chain', topics: [topic] })
          const { offset } = committed!.partitions.find(entry => entry.partition === partition)!
          if (Math.max(0, Number(offset)) !== Number(message.offset)) {
            reject(new Error(`${offset} is committed, and not ${message.offset}`))
          }
          return consumer.seek({ topic, partition, offset: message.offset })
        }
        await transaction.commit()
        done.add(String(message.value))
        if (done.size === inputs.length) resolve()
      }
    }).catch(reject)
  })
  await consumer.disconnect()
  const [committed] = await admin.fetchOffsets({ groupId: 'chain', topics: ['in'] })
  t.strictSame(committed!.partitions.map(({ offset }) => offset), ['30', '30'])

  const reader = kafka.consumer({ groupId: 'reader', readUncommitted: false, maxWaitTimeInMs: 100 })
  const outputs = await read(reader, 'out', inputs.length)
  t.strictSame(outputs.toSorted(), inputs.map(({ value }) => `${value}!`).toSorted())
  await Promise.all([reader, producer, source, admin].map(async client => await client.disconnect()))
})

t.test('offsets of a transaction wait for its end while the broker restarts; newer producers need no other request before', async t => {
  const { NONE, UNSTABLE_OFFSET_COMMIT } = ErrorCode
  const [dataDir, transactionalId, groupId] = [await temporaryFolder(t), 'tx', 'g']
  const first = await openBroker(t, { dataDir, threads: 2 })
  let client = await openClient(t, first)
  await createTopic(client, 'in')
  const whenCoordinated = async (client: RawClient): Promise<void> => {
    for (const [keyType, key] of [groupId, transactionalId].entries()) {
      await until(async () =>
        (await client.call(findCoordinator, 4, { keyType, coordinatorKeys: [key] })).coordinators[0]!.errorCode === NONE
      )
    }
  }
  await whenCoordinated(client)
  let identity = { producerId: -1, producerEpoch: -1 }
  await until(async () => {
    const { errorCode, ...given } = await client.call(initProducerId, 5, {
      transactionalId,
      transactionTimeoutMs: 600_000
    })
    identity = { producerId: given.producerId, producerEpoch: given.producerEpoch }
    return errorCode === NONE
  })
  const commit = async (committedOffset: number): Promise<number> => {
    const topics = [{ name: 'in', partitions: [{ index: 0, committedOffset, committedMetadata: null }] }]
    return (await client.call(txnOffsetCommit, 5, { transactionalId, groupId, ...identity, topics })).topics[0]!
      .partitions[0]!.errorCode
  }
  const end = async (committed: boolean): Promise<void> =>
    await until(async () => {
      const { errorCode, producerId, producerEpoch } = await client.call(endTxn, 5, {
        transactionalId,
        committed,
        ...identity
      })
      if (errorCode === NONE) identity = { producerId, producerEpoch }
      return errorCode === NONE
    })
  const fetch = async (requireStable = false): Promise<[offset: number, errorCode: number]> => {
    const { errorCode, topics } = (await client.call(offsetFetch, 8, {
      requireStable,
      groups: [{ groupId, topics: [{ name: 'in', partitionIndexes: [0] }] }]
    })).groups[0]!
    const entry = topics[0]!.partitions[0]!
    return [entry.committedOffset, errorCode === NONE ? entry.errorCode : errorCode]
  }

  await until(async () => await commit(5) === NONE)
  await end(true)
  t.same(await fetch(true), [5, NONE])
  t.equal(await commit(7), NONE)
  t.same(await fetch(true), [-1, UNSTABLE_OFFSET_COMMIT])
  await first.close()
  client = await openClient(t, await openBroker(t, { dataDir, threads: 2 }))
  await whenCoordinated(client)
  let offset: [number, number] = [-1, NONE]
  await until(async () => (offset = await fetch())[1] === NONE)
  t.same(offset, [5, NONE])
  await end(true)
  t.same(await fetch(true), [7, NONE])
  t.equal(await commit(9), NONE)
  await end(false)
  t.same(await fetch(true), [7, NONE])
})
