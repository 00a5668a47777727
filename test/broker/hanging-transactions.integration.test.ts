/** The requests of `kafka-transactions.sh abort`, in a broker whose coordinators have lost their state. */
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { transactionsTopic } from '../../src/protocol/domain/internal-topics.ts'
import { startBroker } from '../../src/index.ts'
import { describeProducers } from '../../src/protocol/apis/describe-producers.ts'
import { endTxn } from '../../src/protocol/apis/end-txn.ts'
import { findCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { initProducerId } from '../../src/protocol/apis/init-producer-id.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import { produce } from '../../src/protocol/apis/produce.ts'
import { writeTxnMarkers } from '../../src/protocol/apis/write-txn-markers.ts'
import { until } from '../support/until.ts'
import { giveUpLog, temporaryFolder } from './kit.ts'
import { RawClient } from '../support/raw-client.ts'
import { batchOf, createTopic, whenLed } from './requests.ts'

const transactionalId = 'orders'

interface Identity {
  readonly producerId: number
  readonly producerEpoch: number
}

async function identityOf (client: RawClient): Promise<Identity> {
  await until(async () =>
    (await client.call(findCoordinator, 4, { keyType: 1, coordinatorKeys: [transactionalId] })).coordinators[0]!
      .errorCode === ErrorCode.NONE
  )
  let identity = { producerId: -1, producerEpoch: -1 }
  await until(async () => {
    const { errorCode, producerId, producerEpoch } = await client.call(initProducerId, 5, {
      transactionalId,
      transactionTimeoutMs: 60_000
    })
    identity = { producerId, producerEpoch }
    return errorCode === ErrorCode.NONE
  })
  return identity
}

/** Begins a transaction in topic `a`. */
async function write (client: RawClient, identity: Identity): Promise<number> {
  const records = batchOf(['x'], { attributes: 0x10, baseSequence: 0, ...identity })
  const { topics } = await client.call(produce, 12, {
    transactionalId,
    acks: -1,
    timeoutMs: 10_000,
    topics: [{ name: 'a', partitions: [{ index: 0, records }] }]
  })
  return topics[0]!.partitions[0]!.errorCode
}

t.test('a transaction that nobody knows any more is aborted, and no other', async t => {
  const dataDir = await temporaryFolder(t)
  const start = async (): ReturnType<typeof startBroker> =>
    await startBroker({ dataDir, port: 0, loggingLevel: 'fatal' })
  let broker = await start()
  let client = await RawClient.connect(broker.address)
  await createTopic(client, 'a')
  const identity = await identityOf(client)
  t.equal(await write(client, identity), ErrorCode.NONE)

  const abort = async (
    { committed = false, name = 'a', index = 0, producerEpoch = identity.producerEpoch } = {}
  ): Promise<number> => {
    const marker = {
      producerId: identity.producerId,
      producerEpoch,
      committed,
      coordinatorEpoch: 0,
      topics: [{ name, partitionIndexes: [index] }]
    }
    const { markers } = await client.call(writeTxnMarkers, 1, { markers: [marker] })
    t.match(markers, [{ producerId: identity.producerId, topics: [{ name, partitions: [{ index }] }] }])
    return markers[0]!.topics[0]!.partitions[0]!.errorCode
  }
  t.equal(await abort(), ErrorCode.INVALID_TXN_STATE, 'it is open')
  t.equal(await abort({ committed: true }), ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  t.equal(await abort({ producerEpoch: identity.producerEpoch - 1 }), ErrorCode.INVALID_PRODUCER_EPOCH)
  t.equal(await abort({ index: 1 }), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  t.equal(await abort({ name: transactionsTopic.name }), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  t.match(
    await client.call(describeProducers, 0, { topics: [{ name: transactionsTopic.name, partitionIndexes: [0] }] }),
    { topics: [{ partitions: [{ errorCode: ErrorCode.NONE, activeProducers: { length: 0 } }] }] },
    '`find-hanging` asks about all topics'
  )
  const openFrom = async (): Promise<number> =>
    (await client.call(describeProducers, 0, { topics: [{ name: 'a', partitionIndexes: [0] }] })).topics[0]!
      .partitions[0]!.activeProducers[0]!.currentTxnStartOffset
  t.ok(await openFrom() >= 0)

  const { topics: [coordinators] } = await client.call(metadata, 12, { topics: [{ name: transactionsTopic.name }] })
  client.close()
  await broker.close()
  const logs = join(dataDir, 'topics')
  const lost = (await readdir(logs)).filter(name => name.startsWith(coordinators!.topicId))
  t.equal(lost.length, transactionsTopic.partitions)
  for (const log of lost) await giveUpLog(join(logs, log))
  broker = await start()
  t.teardown(async () => await broker.close())
  client = await RawClient.connect(broker.address)
  t.teardown(() => client.close())
  await whenLed(client, 'a')
  // Not before all coordinators lead.
  await until(async () => await abort() === ErrorCode.NONE)
  t.equal(await openFrom(), -1)
  t.equal(await abort(), ErrorCode.NONE, 'again')
})

t.test('a producer whose transaction an operator has aborted is told so on its own connection', async t => {
  const broker = await startBroker({ dataDir: 'memory', port: 0, loggingLevel: 'fatal' })
  t.teardown(async () => await broker.close())
  const client = await RawClient.connect(broker.address)
  await createTopic(client, 'a')
  const identity = await identityOf(client)
  t.equal(await write(client, identity), ErrorCode.NONE)

  const operator = await RawClient.connect(broker.address)
  t.match(await operator.call(initProducerId, 4, { transactionalId, transactionTimeoutMs: 60_000, ...identity }), {
    errorCode: ErrorCode.NONE
  })
  t.match(await client.call(endTxn, 3, { transactionalId, ...identity, committed: true }), {
    errorCode: ErrorCode.PRODUCER_FENCED
  })
  operator.close()
  client.close()
})
