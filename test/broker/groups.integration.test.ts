/** Consumer groups of a broker with a folder: what was committed is there after a restart. */
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { groupsTopic } from '../../src/protocol/domain/internal-topics.ts'
import type { ResponseOf } from '../../src/protocol/api.ts'
import { deleteRecords } from '../../src/protocol/apis/delete-records.ts'
import { findCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { heartbeat } from '../../src/protocol/apis/heartbeat.ts'
import { joinGroup } from '../../src/protocol/apis/join-group.ts'
import { listGroups } from '../../src/protocol/apis/list-groups.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import { offsetCommit } from '../../src/protocol/apis/offset-commit.ts'
import { offsetFetch } from '../../src/protocol/apis/offset-fetch.ts'
import { syncGroup } from '../../src/protocol/apis/sync-group.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import type { RawClient } from '../support/raw-client.ts'
import { append, batchOf, createTopic, fetchFrom, offsetAt, partitionsOf, recordsIn } from './requests.ts'
import { fromCoordinator } from './retries.ts'
import { poll } from '../support/until.ts'

const coordinatorOf = async (client: RawClient, groupId: string): Promise<number> =>
  (await fromCoordinator(async () =>
    (await client.call(findCoordinator, 4, { keyType: 0, coordinatorKeys: [groupId] })).coordinators[0]!
  )).errorCode
const ids = Array.from({ length: 20 }, (_, index) => `group-${index}`)

t.test('groups, their members and offsets outlive the broker', async t => {
  const dataDir = await temporaryFolder(t)
  const first = await openBroker(t, { dataDir, threads: 1 })
  const client = await openClient(t, first)
  await createTopic(client, 'orders', 2)
  t.equal(await coordinatorOf(client, 'live'), 0)
  for (const [index, groupId] of ids.entries()) {
    const topics = [{ name: 'orders', partitions: [{ index: 1, committedOffset: index, committedMetadata: 'm' }] }]
    const response = await client.call(offsetCommit, 8, {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics
    })
    t.equal(response.topics[0]!.partitions[0]!.errorCode, 0)
  }
  const member = {
    groupId: 'live',
    sessionTimeoutMs: 60_000,
    rebalanceTimeoutMs: 60_000,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: new Uint8Array(3) }]
  }
  const { memberId } = await client.call(joinGroup, 6, { ...member, memberId: '' })
  const { generationId, errorCode } = await client.call(joinGroup, 6, { ...member, memberId })
  t.equal(errorCode, 0)
  const group = { groupId: 'live', generationId, memberId }
  t.equal(
    (await client.call(syncGroup, 3, { ...group, assignments: [{ memberId, assignment: new Uint8Array(5) }] }))
      .assignment.length,
    5
  )
  await first.close()

  const client2 = await openClient(t, await openBroker(t, { dataDir, threads: 1 }))
  const fetch = async (): Promise<NonNullable<ResponseOf<typeof offsetFetch>['groups']>> =>
    (await client2.call(offsetFetch, 8, { groups: ids.map(groupId => ({ groupId, topics: null })) })).groups
  // Each of the partitions that they live in begins when it can.
  const groups = await poll(fetch, groups => groups.every(({ errorCode }) => errorCode !== ErrorCode.NOT_COORDINATOR))
  t.same(
    groups.map(({ errorCode, topics }) => [errorCode, topics[0]?.partitions]),
    ids.map((
      _,
      committedOffset
    ) => [0, [{ index: 1, committedOffset, committedLeaderEpoch: -1, metadata: 'm', errorCode: 0 }]])
  )
  const beat = await fromCoordinator(async () => await client2.call(heartbeat, 4, group))
  t.equal(beat.errorCode, 0, 'a member goes on without joining again')
  t.same((await client2.call(listGroups, 4, {})).groups.map(({ groupId }) => groupId), [...ids, 'live'].toSorted())
})

t.test('clients see the topic that they live in empty, and cannot write it', async t => {
  const broker = await openBroker(t)
  const client = await openClient(t, broker)
  t.equal(await coordinatorOf(client, 'g'), 0)
  const { topics } = await client.call(metadata, 12, { topics: null })
  t.match(topics, [{ name: groupsTopic.name, isInternal: true, partitions: { length: 16 } }])
  const { name: topic } = groupsTopic
  for (const [timestamp, offset] of [[-1, 0], [-2, 0], [-3, -1], [-4, 0], [-5, -1], [0, -1]] as const) {
    t.same(
      await offsetAt(client, topic, timestamp),
      { errorCode: 0, offset, timestamp: -1, leaderEpoch: -1 },
      `offset for ${timestamp}`
    )
  }
  t.match(await offsetAt(client, topic, -1, { partition: 16 }), { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED })
  t.match(await offsetAt(client, topic, -9), { errorCode: ErrorCode.UNSUPPORTED_VERSION })

  await createTopic(client, 'orders')
  await append(client, 'orders', 0, batchOf(['x']))
  const fetched = partitionsOf(
    await fetchFrom(client, [
      { topic },
      { topic, partition: 1, offset: 1 },
      { topic, partition: 16 },
      { topic: 'orders' }
    ])
  )
  const empty = { highWatermark: 0, logStartOffset: 0, records: { length: 0 } }
  t.match(fetched.get(`${topic}/0`), { errorCode: 0, ...empty })
  t.match(fetched.get(`${topic}/1`), { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE, records: { length: 0 } })
  t.match(fetched.get(`${topic}/16`), { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED })
  t.equal(recordsIn(fetched.get('orders/0')!.records).length, 1)
  const waiting = fetchFrom(client, [{ topic }, { topic: 'orders', offset: 1 }], { maxWaitMs: 300_000 })
  await append(await openClient(t, broker), 'orders', 0, batchOf(['y']))
  t.equal(
    recordsIn(partitionsOf(await waiting).get('orders/0')!.records).length,
    1,
    'a fetch that waits goes by the other topics'
  )
  t.match(partitionsOf(await fetchFrom(client, [{ topic }], { maxWaitMs: 10 })).get(`${topic}/0`), {
    errorCode: 0,
    ...empty
  }, 'or by its time')

  t.match(await append(client, topic, 0, batchOf(['x'])), { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED })
  const deleted = await client.call(deleteRecords, 2, {
    topics: [{ name: topic, partitions: [{ index: 0, offset: -1 }] }],
    timeoutMs: 30_000
  })
  t.match(deleted.topics[0]!.partitions, [{ errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }])
})
