/** The responses of the transaction APIs in every version. */
import t, { type Test } from 'tap'
import type { Message } from '../../../../src/base/effect.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { groupPartition } from '../../../../src/protocol/domain/group-partition.ts'
import type { TopicId } from '../../../../src/base/ids.ts'
import {
  groupsTopic,
  internalConfig,
  type InternalTopic,
  transactionsTopic
} from '../../../../src/protocol/domain/internal-topics.ts'
import { addOffsetsToTxn } from '../../../../src/protocol/apis/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../../src/protocol/apis/add-partitions-to-txn.ts'
import { describeTransactions } from '../../../../src/protocol/apis/describe-transactions.ts'
import { endTxn } from '../../../../src/protocol/apis/end-txn.ts'
import { findCoordinator } from '../../../../src/protocol/apis/find-coordinator.ts'
import { initProducerId } from '../../../../src/protocol/apis/init-producer-id.ts'
import { listTransactions } from '../../../../src/protocol/apis/list-transactions.ts'
import type { RawClient } from '../../../support/raw-client.ts'
import {
  type AnyMessage,
  brokerImage,
  clusterImage,
  NetworkKit,
  ownNode,
  partitionId,
  partitionImage,
  topic,
  topicId
} from '../../network-kit.ts'

const {
  NONE,
  PRODUCER_FENCED,
  INVALID_PRODUCER_EPOCH,
  TRANSACTION_ABORTABLE,
  INVALID_TXN_STATE,
  NOT_COORDINATOR,
  OPERATION_NOT_ATTEMPTED
} = ErrorCode
const elsewhere = 2
const theirs = 'b'

const imageOf = (
  topic: InternalTopic,
  digit: string
): {
  name: string
  id: TopicId
  config: Readonly<Record<string, string>>
  partitions: ReturnType<typeof partitionImage>[]
} => ({
  name: topic.name,
  id: digit.repeat(32) as TopicId,
  config: internalConfig(topic),
  partitions: Array.from(
    { length: topic.partitions },
    (_, index) =>
      partitionImage(
        index === groupPartition(theirs, topic.partitions)
          ? { leader: elsewhere, replicas: [elsewhere] }
          : { actor: partitionId }
      )
  )
})
const offsets = imageOf(groupsTopic, 'c')

/** @param respond  what a coordinator says besides `errorCode` 0 */
async function open (
  t: Test,
  respond: (sent: AnyMessage) => object
): Promise<{ client: RawClient, requested: AnyMessage[] }> {
  const requested: AnyMessage[] = []
  const kit = await NetworkKit.open(t, {
    cluster: clusterImage([brokerImage(ownNode), brokerImage(elsewhere)]),
    topics: [imageOf(transactionsTopic, 'd'), offsets],
    react: (message, out) => {
      requested.push(message)
      out.tell(
        message.replyTo,
        { correlation: message.correlation, errorCode: NONE, ...respond(message) } as unknown as Message
      )
    }
  })
  return { client: await kit.connect(t), requested }
}

const producer = { transactionalId: 'a', producerId: 7, producerEpoch: 3 }
const topics = [{ name: topic, partitions: [0] }]

t.test('clients are sent to whoever leads the partition of the transactional id', async t => {
  const { client } = await open(t, () => ({}))
  const { coordinators } = await client.call(findCoordinator, 4, { keyType: 1, coordinatorKeys: ['a', theirs] })
  t.match(coordinators, [
    { key: 'a', nodeId: ownNode, errorCode: NONE },
    { key: theirs, nodeId: elsewhere, errorCode: NONE }
  ])
  t.match(await client.call(initProducerId, 4, { transactionalId: theirs, transactionTimeoutMs: 1 }), {
    errorCode: NOT_COORDINATOR,
    producerId: -1
  })
  t.match(await client.call(endTxn, 3, { ...producer, transactionalId: theirs, committed: true }), {
    errorCode: NOT_COORDINATOR
  })
})

t.test('a producer gets its identity, and the next one with the end of a transaction', async t => {
  const { client, requested } = await open(t, ({ kind }) => ({
    kind: kind === 'init-producer' ? 'producer-ready' : 'transaction-decided',
    producerId: 7,
    epoch: 4
  }))
  t.match(await client.call(initProducerId, 4, { ...producer, transactionTimeoutMs: 5000 }), {
    errorCode: NONE,
    producerId: 7,
    producerEpoch: 4
  })
  t.match(await client.call(endTxn, 4, { ...producer, committed: true }), { errorCode: NONE })
  t.match(await client.call(endTxn, 5, { ...producer, committed: false }), {
    errorCode: NONE,
    producerId: 7,
    producerEpoch: 4
  })
  t.match(requested, [
    { kind: 'init-producer', transactionalId: 'a', producerId: 7, epoch: 3, timeoutMs: 5000 },
    { kind: 'end-transaction', isCommit: true, raisesEpoch: false, connection: Number },
    { kind: 'end-transaction', isCommit: false, raisesEpoch: true }
  ])
})

t.test('only a request without an identity can be late by its connection', async t => {
  const { client, requested } = await open(t, () => ({ kind: 'producer-ready', producerId: 7, epoch: 4 }))
  for (const id of [-1, 0, 7]) {
    await client.call(initProducerId, 4, {
      transactionalId: 'a',
      transactionTimeoutMs: 5000,
      producerId: id,
      producerEpoch: id
    })
  }
  t.strictSame(requested.map(({ connection }) => connection !== 0), [true, true, false])
})

t.test('partitions join by the ids of their topics, one transaction or several', async t => {
  const { client, requested } = await open(t, ({ adds }) => ({
    kind: 'transaction-joined',
    number: 1,
    missing: adds === true ? [] : [[topicId, [0]]]
  }))
  t.match(await client.call(addPartitionsToTxn, 3, { ...producer, topics }), {
    topics: [{ name: topic, partitions: [{ index: 0, errorCode: NONE }] }]
  })
  const { transactions } = await client.call(addPartitionsToTxn, 5, {
    transactions: [
      { ...producer, topics },
      { ...producer, transactionalId: 'a2', verifyOnly: true, topics },
      { ...producer, transactionalId: theirs, topics }
    ]
  })
  t.strictSame(
    transactions.map(({ transactionalId, topics }) => [transactionalId, topics[0]!.partitions[0]!.errorCode]),
    [['a', NONE], ['a2', TRANSACTION_ABORTABLE], [theirs, NOT_COORDINATOR]]
  )
  t.match(requested[0], {
    kind: 'join-transaction',
    transactionalId: 'a',
    producerId: 7,
    epoch: 3,
    adds: true,
    topics: [[topicId, [0]]]
  })
  t.equal(requested.length, 3)
  const older = await client.call(addPartitionsToTxn, 4, { transactions: [{ ...producer, verifyOnly: true, topics }] })
  t.equal(older.transactions[0]!.topics[0]!.partitions[0]!.errorCode, INVALID_TXN_STATE)
})

t.test('one partition that cannot take part keeps the others out', async t => {
  const { client, requested } = await open(t, () => ({}))
  const codesOf = async (name: string, index: number): Promise<number[]> => {
    const result = await client.call(addPartitionsToTxn, 3, {
      ...producer,
      topics: [...topics, { name, partitions: [index] }]
    })
    return result.topics.map(({ partitions }) => partitions[0]!.errorCode)
  }
  t.strictSame(await codesOf('no-such-topic', 0), [OPERATION_NOT_ATTEMPTED, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
  t.strictSame(await codesOf(topic, 99), [OPERATION_NOT_ATTEMPTED, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
  t.strictSame(await codesOf(transactionsTopic.name, 0), [
    OPERATION_NOT_ATTEMPTED,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED
  ])
  t.strictSame(requested, [])
})

t.test("a group's offsets join by the partition that keeps them", async t => {
  const { client, requested } = await open(t, () => ({ kind: 'transaction-joined', number: 1, missing: [] }))
  t.match(await client.call(addOffsetsToTxn, 3, { ...producer, groupId: 'g' }), { errorCode: NONE })
  t.match(requested, [{
    kind: 'join-transaction',
    topics: [[offsets.id, [groupPartition('g', groupsTopic.partitions)]]]
  }])
})

t.test('older versions get errors that they know', async t => {
  let errorCode: number = PRODUCER_FENCED
  const { client } = await open(t, () => ({ kind: 'answer', errorCode, missing: [] }))
  const codes = async (init: number, add: number, offsets: number, end: number): Promise<number[]> => [
    (await client.call(initProducerId, init, { ...producer, transactionTimeoutMs: 1 })).errorCode,
    (await client.call(addPartitionsToTxn, add, { ...producer, topics, transactions: [{ ...producer, topics }] }).then((
      { topics, transactions }
    ) => topics[0] ?? transactions[0]!.topics[0]!)).partitions[0]!.errorCode,
    (await client.call(addOffsetsToTxn, offsets, { ...producer, groupId: 'g' })).errorCode,
    (await client.call(endTxn, end, { ...producer, committed: true })).errorCode
  ]
  t.strictSame(await codes(3, 1, 1, 1), Array(4).fill(INVALID_PRODUCER_EPOCH))
  t.strictSame(await codes(4, 2, 2, 2), Array(4).fill(PRODUCER_FENCED))
  errorCode = TRANSACTION_ABORTABLE
  t.strictSame((await codes(5, 1, 1, 1)).slice(1), Array(3).fill(INVALID_PRODUCER_EPOCH), 'its time is over')
  t.strictSame((await codes(5, 4, 3, 3)).slice(1), Array(3).fill(PRODUCER_FENCED))
  t.strictSame((await codes(5, 5, 4, 4)).slice(1), Array(3).fill(TRANSACTION_ABORTABLE))
  client.clientId = 'app-StreamThread-12-producer'
  t.strictSame((await codes(5, 5, 4, 5)).slice(1), Array(3).fill(PRODUCER_FENCED), 'Kafka Streams is fenced')
})

t.test("an identity is whole, and another producer's means that somebody took over", async t => {
  const { client, requested } = await open(t, () => ({
    kind: 'answer',
    errorCode: ErrorCode.INVALID_PRODUCER_ID_MAPPING
  }))
  const codeOf = async (version: number, identity: object): Promise<number> =>
    (await client.call(initProducerId, version, { transactionalId: 'a', transactionTimeoutMs: 1, ...identity }))
      .errorCode
  t.equal(await codeOf(4, { producerId: 7 }), ErrorCode.INVALID_REQUEST)
  t.equal(await codeOf(4, { producerEpoch: 0 }), ErrorCode.INVALID_REQUEST)
  t.strictSame(requested, [])
  t.equal(await codeOf(4, { producerId: 7, producerEpoch: 0 }), PRODUCER_FENCED)
  t.equal(await codeOf(3, { producerId: 7, producerEpoch: 0 }), INVALID_PRODUCER_EPOCH)
})

t.test('tools see the transactions of a broker', async t => {
  const entry = {
    transactionalId: 'a',
    errorCode: NONE,
    state: 'Ongoing',
    timeoutMs: 60_000,
    startedAt: 5,
    producerId: 7,
    epoch: 3,
    topics: [[topicId, [0]], ['e'.repeat(32), [2]]]
  }
  const { client, requested } = await open(t, ({ kind }) =>
    kind === 'describe-transactions'
      ? { kind: 'transactions-described', transactions: [entry] }
      : { kind: 'transactions-listed', transactions: [{ transactionalId: 'a', producerId: 7, state: 'Ongoing' }] })
  const { transactions } = await client.call(describeTransactions, 0, { transactionalIds: ['a', theirs, ''] })
  t.match(transactions, [
    {
      errorCode: NONE,
      transactionalId: 'a',
      state: 'Ongoing',
      startTimeMs: 5,
      producerId: 7,
      producerEpoch: 3,
      topics: [{ name: topic, partitions: [0] }, { name: 'e'.repeat(32), partitions: [2] }]
    },
    { errorCode: NOT_COORDINATOR, transactionalId: theirs },
    { errorCode: ErrorCode.INVALID_REQUEST, transactionalId: '' }
  ])
  const listed = await client.call(listTransactions, 1, {
    statesFilter: ['Ongoing', 'Sleeping'],
    producerIdsFilter: [],
    durationFilterMs: 10
  })
  t.match(listed, { errorCode: NONE, unknownStates: ['Sleeping'] })
  t.match(requested.at(-1), { kind: 'list-transactions', states: ['Ongoing'], openForMs: 10 })
  const idsOf = async (...producerIdsFilter: number[]): Promise<unknown> =>
    new Set(
      (await client.call(listTransactions, 0, { statesFilter: [], producerIdsFilter })).transactions.map(one =>
        one.producerId
      )
    )
  t.same([await idsOf(6, 7), await idsOf(8)], [new Set([7]), new Set()])
  t.match(await client.call(listTransactions, 0, { statesFilter: ['Sleeping'], producerIdsFilter: [] }), {
    unknownStates: ['Sleeping'],
    transactions: []
  })
})

t.test('a request that comes over a connection that its producer has left ends it', async t => {
  const { client } = await open(t, () => ({ kind: 'answer', errorCode: ErrorCode.NETWORK_EXCEPTION, missing: [] }))
  await t.rejects(client.call(endTxn, 4, { ...producer, committed: true }), /the broker closed the connection/)
  await client.closed
})
