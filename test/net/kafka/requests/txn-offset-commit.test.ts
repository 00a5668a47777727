/**
 * TxnOffsetCommit in every version: what the group's coordinator is asked, and the errors that clients of that version
 * understand.
 */
import t, { type Test } from 'tap'
import type { Message } from '../../../../src/base/effect.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { TopicId } from '../../../../src/base/ids.ts'
import { groupsTopic, internalConfig } from '../../../../src/protocol/domain/internal-topics.ts'
import { offsetFetch } from '../../../../src/protocol/apis/offset-fetch.ts'
import { apiVersions } from '../../../../src/protocol/apis/api-versions.ts'
import { txnOffsetCommit } from '../../../../src/protocol/apis/txn-offset-commit.ts'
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
  CONCURRENT_TRANSACTIONS,
  INVALID_PRODUCER_EPOCH,
  INVALID_TXN_STATE,
  PRODUCER_FENCED,
  TRANSACTION_ABORTABLE,
  UNKNOWN_TOPIC_OR_PARTITION
} = ErrorCode
const versions = [0, 1, 2, 3, 4, 5]

/** @param codeOf  what the coordinator says of each partition */
async function open (
  t: Test,
  codeOf: () => number
): Promise<{ client: RawClient, requested: AnyMessage[] }> {
  const requested: AnyMessage[] = []
  const kit = await NetworkKit.open(t, {
    cluster: clusterImage([brokerImage(ownNode)]),
    topics: [{
      name: groupsTopic.name,
      id: 'c'.repeat(32) as TopicId,
      config: internalConfig(groupsTopic),
      partitions: Array.from({ length: groupsTopic.partitions }, () => partitionImage({ actor: partitionId }))
    }],
    react: (message, out) => {
      requested.push(message)
      const errorCodes = message.topics?.flatMap(({ partitions }: AnyMessage) => partitions.map(codeOf))
      const groups = message.groups?.map(({ groupId }: AnyMessage) => ({
        groupId,
        errorCode: NONE,
        topics: [],
        others: []
      }))
      out.tell(message.replyTo, { kind: 'answer', correlation: message.correlation, errorCodes, groups } as Message)
    }
  })
  return { client: await kit.connect(t), requested }
}

const request = { transactionalId: 'a', groupId: 'g', producerId: 7, producerEpoch: 3 }
const offset = { committedOffset: 9, committedMetadata: 'm' }

async function codesOf (client: RawClient, version: number, fields: Partial<typeof request> = {}): Promise<number[]> {
  const { topics } = await client.call(txnOffsetCommit, version, {
    ...request,
    ...fields,
    topics: [
      { name: topic, partitions: [{ index: 0, ...offset }, { index: 99, ...offset }] },
      { name: 'no-such-topic', partitions: [{ index: 0, ...offset }] }
    ]
  })
  return topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode))
}

t.test('the coordinator gets what exists, by the ids of topics', async t => {
  const { client, requested } = await open(t, () => NONE)
  for (const version of versions) {
    t.strictSame(await codesOf(client, version), [NONE, UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_OR_PARTITION])
  }
  t.match(
    requested,
    versions.map(version => ({
      kind: 'transaction-offset-commit',
      transactionalId: 'a',
      groupId: 'g',
      producerId: 7,
      epoch: 3,
      generation: -1,
      memberId: '',
      instanceId: null,
      connection: Number,
      adds: version >= 5,
      topics: [{ id: topicId, partitions: [{ partition: 0, offset: 9, leaderEpoch: -1, metadata: 'm' }] }]
    }))
  )
})

t.test('older versions get errors that their clients survive', async t => {
  let errorCode: number = NONE
  const { client } = await open(t, () => errorCode)
  const all = async (code: number): Promise<number[]> => {
    errorCode = code
    return await Promise.all(versions.map(async version => (await codesOf(client, version))[0]!))
  }
  t.strictSame(await all(PRODUCER_FENCED), versions.map(() => INVALID_PRODUCER_EPOCH))
  t.strictSame(
    await all(TRANSACTION_ABORTABLE),
    versions.map(version => version < 4 ? INVALID_TXN_STATE : TRANSACTION_ABORTABLE)
  )
  t.strictSame(
    await all(CONCURRENT_TRANSACTIONS),
    versions.map(version => version < 5 ? UNKNOWN_TOPIC_OR_PARTITION : CONCURRENT_TRANSACTIONS)
  )
  t.strictSame(await all(ErrorCode.ILLEGAL_GENERATION), versions.map(() => ErrorCode.ILLEGAL_GENERATION))
  const full = ErrorCode.INVALID_COMMIT_OFFSET_SIZE
  t.strictSame(await all(full), versions.map(() => full))
  await client.call(apiVersions, 3, { clientSoftwareName: 'apache-kafka-java', clientSoftwareVersion: '4' })
  t.strictSame(
    await all(full),
    versions.map(version => version < 4 ? ErrorCode.COORDINATOR_NOT_AVAILABLE : TRANSACTION_ABORTABLE),
    'a full coordinator is not fatal to Java'
  )
  client.clientId = 'app-StreamThread-1-0_3-producer'
  t.strictSame(await all(TRANSACTION_ABORTABLE), versions.map(() => INVALID_PRODUCER_EPOCH), 'Kafka Streams is fenced')
})

t.test('requests that no coordinator is asked about', async t => {
  const { client, requested } = await open(t, () => NONE)
  t.equal((await codesOf(client, 5, { groupId: '' }))[0], ErrorCode.INVALID_GROUP_ID)
  t.equal((await codesOf(client, 5, { transactionalId: '' }))[0], ErrorCode.INVALID_REQUEST)
  t.equal((await codesOf(client, 5, { producerId: -1 }))[0], ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  t.equal((await codesOf(client, 5, { producerEpoch: -1 }))[0], ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  t.strictSame(requested, [])
})

t.test('a late one ends its connection', async t => {
  const { client } = await open(t, () => ErrorCode.NETWORK_EXCEPTION)
  await t.rejects(codesOf(client, 3), /the broker closed the connection/)
  await client.closed
})

t.test('consumers say whether they want stable offsets only', async t => {
  const { client, requested } = await open(t, () => NONE)
  for (const requireStable of [false, true]) {
    await client.call(offsetFetch, 8, { groups: [{ groupId: 'g', topics: null }], requireStable })
  }
  t.match(requested, [{ kind: 'offset-fetch', requiresStable: false }, { kind: 'offset-fetch', requiresStable: true }])
})
