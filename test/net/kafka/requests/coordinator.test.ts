/** Which broker coordinates the groups, and how the other brokers respond. */
import t, { type Test } from 'tap'
import type { Message } from '../../../../src/base/effect.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { deleteGroups } from '../../../../src/protocol/apis/delete-groups.ts'
import { describeGroups } from '../../../../src/protocol/apis/describe-groups.ts'
import { findCoordinator } from '../../../../src/protocol/apis/find-coordinator.ts'
import { heartbeat } from '../../../../src/protocol/apis/heartbeat.ts'
import { joinGroup } from '../../../../src/protocol/apis/join-group.ts'
import { leaveGroup } from '../../../../src/protocol/apis/leave-group.ts'
import { listGroups } from '../../../../src/protocol/apis/list-groups.ts'
import { offsetCommit } from '../../../../src/protocol/apis/offset-commit.ts'
import { offsetDelete } from '../../../../src/protocol/apis/offset-delete.ts'
import { offsetFetch } from '../../../../src/protocol/apis/offset-fetch.ts'
import { syncGroup } from '../../../../src/protocol/apis/sync-group.ts'
import type { RawClient } from '../../../support/raw-client.ts'
import {
  type AnyMessage,
  brokerImage,
  clusterImage,
  networkId,
  NetworkKit,
  ownNode,
  partitionImage,
  topic,
  topicId
} from '../../network-kit.ts'

const { NONE, NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE } = ErrorCode

async function open (
  t: Test,
  cluster = clusterImage([brokerImage(ownNode)]),
  coordinator: number = ownNode
): Promise<{ client: RawClient, requested: string[] }> {
  const requested: string[] = []
  const kit = await NetworkKit.open(t, {
    cluster,
    coordinator,
    groups: ({ kind, replyTo, correlation }: AnyMessage, out) => {
      requested.push(kind)
      const result = kind === 'heartbeat'
        ? { kind: 'heartbeat-taken', errorCode: NONE }
        : {
          kind: 'groups-listed',
          groups: [{ groupId: 'g', protocolType: 'consumer', state: 'Stable', type: 'classic' }],
          topics: []
        }
      out.tell(replyTo, { correlation, ...result } as unknown as Message)
    }
  })
  return { client: await kit.connect(t), requested }
}

const beat = async (client: RawClient): Promise<number> =>
  (await client.call(heartbeat, 4, { groupId: 'g', generationId: 1, memberId: 'm' })).errorCode

t.test("the leader of the groups' partition is named in every version", async t => {
  const { client } = await open(
    t,
    clusterImage([brokerImage(4), brokerImage(3), brokerImage(2, { fenced: true }), brokerImage(5)], {
      self: 4 as never
    }),
    3
  )
  const result = await client.call(findCoordinator, 4, { keyType: 0, coordinatorKeys: ['a', 'b'] })
  t.strictSame(
    result.coordinators,
    ['a', 'b'].map(key => ({ key, nodeId: 3, host: 'host-3', port: 9003, errorCode: NONE, errorMessage: null }))
  )
  t.match(await client.call(findCoordinator, 0, { key: 'a' }), {
    errorCode: NONE,
    nodeId: 3,
    host: 'host-3',
    port: 9003
  })
  t.match(await client.call(findCoordinator, 2, { key: 'a', keyType: 7 }), {
    errorCode: ErrorCode.INVALID_REQUEST,
    nodeId: -1
  })
})

t.test('a group that is not there is dead, and from version 6 on an error', async t => {
  const kit = await NetworkKit.open(t, {
    groups: ({ replyTo, correlation }: AnyMessage, out) => out.tell(replyTo, {
      kind: 'groups-described',
      correlation,
      groups: [{ groupId: 'g', errorCode: NONE, state: 'Dead', protocolType: '', protocolName: '', members: [] }]
    } as unknown as Message)
  })
  const client = await kit.connect(t)
  t.match(await client.call(describeGroups, 5, { groups: ['g'] }), {
    groups: [{ errorCode: NONE, groupState: 'Dead', authorizedOperations: -0x80000000 }]
  })
  t.match(await client.call(describeGroups, 6, { groups: ['g'], includeAuthorizedOperations: true }), {
    groups: [{ errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage: /no group g/, authorizedOperations: 3400 }]
  })
})

t.test('nothing is committed only if the group has no offsets in a topic that is not known here yet', async t => {
  const news = { name: 'news', id: 'e'.repeat(32), config: {}, partitions: [partitionImage()] }
  const committed = { partition: 0, offset: 5, leaderEpoch: 1, metadata: '', errorCode: NONE }
  let others: string[] = []
  const kit = await NetworkKit.open(t, {
    groups: ({ replyTo, correlation, groups: [{ groupId, topics }] }: AnyMessage, out) => {
      const found = topics?.map(({ id }: AnyMessage) => ({
        id,
        partitions: [id === news.id ? committed : { ...committed, offset: -1 }]
      }))
      out.tell(replyTo, {
        kind: 'offsets-fetched',
        correlation,
        groups: [{
          groupId,
          errorCode: NONE,
          topics: found ?? others.map(id => ({ id, partitions: [committed] })),
          others: topics === null ? [] : others
        }]
      } as unknown as Message)
    }
  })
  const client = await kit.connect(t)
  const fetch = async (...names: string[]): Promise<unknown[]> => {
    const { groups: [group] } = await client.call(offsetFetch, 8, {
      groups: [{
        groupId: 'g',
        topics: names.length === 0 ? null : names.map(name => ({ name, partitionIndexes: [0] }))
      }]
    })
    return group!.errorCode !== NONE
      ? [group!.errorCode]
      : [NONE, ...group!.topics.map(({ name, partitions }) => `${name}=${partitions[0]!.committedOffset}`)]
  }
  t.same(await fetch('news'), [NONE, 'news=-1'])
  others = [topicId]
  t.same(await fetch('news'), [NONE, 'news=-1'])
  others = [news.id]
  t.same(await fetch('news'), [NOT_COORDINATOR])
  t.same(await fetch(topic), [NOT_COORDINATOR], 'it may have been deleted, and made again')
  t.same(await fetch(), [NOT_COORDINATOR])
  kit.system.tell(
    networkId,
    { kind: 'metadata-changed', topics: [news], deleted: [], cluster: null } as unknown as Message
  )
  t.same(await fetch('news'), [NONE, 'news=5'])
  t.same(await fetch(topic), [NONE, `${topic}=-1`])
  t.same(await fetch(), [NONE, 'news=5'])
})

t.test('a failed OffsetFetch has its error at the group and at each partition', async t => {
  const { client } = await open(t, clusterImage([brokerImage(ownNode), brokerImage(2)]), 2)
  const topics = [{ name: topic, partitionIndexes: [0, 1] }]
  for (
    const [version, errorCode] of [
      [1, NOT_COORDINATOR],
      [6, NOT_COORDINATOR],
      [7, ErrorCode.UNSTABLE_OFFSET_COMMIT]
    ] as const
  ) {
    const result = await client.call(offsetFetch, version, { groupId: 'g', topics })
    t.equal(result.errorCode, version === 1 ? NONE : NOT_COORDINATOR)
    t.match(result.topics, [{
      name: topic,
      partitions: [0, 1].map(index => ({ index, committedOffset: -1, errorCode }))
    }])
  }
  t.match(
    (await client.call(offsetFetch, 9, {
      groups: [{ groupId: 'g', memberId: null, topics }, { groupId: 'h', memberId: null, topics: null }]
    })).groups,
    [
      {
        errorCode: NOT_COORDINATOR,
        topics: [{ partitions: [0, 1].map(() => ({ errorCode: ErrorCode.UNSTABLE_OFFSET_COMMIT })) }]
      },
      { errorCode: NOT_COORDINATOR, topics: [] }
    ]
  )
})

/** Topic `t` was deleted and made again, and this broker hears of that only when it asks. */
async function behind (
  t: Test,
  react: (message: AnyMessage) => object
): Promise<{ client: RawClient, reads: AnyMessage[] }> {
  const reads: AnyMessage[] = []
  const madeAgain = { name: topic, id: 'd'.repeat(32), config: {}, partitions: [partitionImage()] }
  const kit = await NetworkKit.open(t, {
    controller: (message: AnyMessage, out) => {
      const { kind, replyTo, correlation } = message
      if (kind !== 'read-metadata') return
      reads.push(message)
      out.tell(
        networkId,
        { kind: 'metadata-changed', topics: [madeAgain], deleted: [topicId], cluster: null } as unknown as Message
      )
      out.tell(replyTo, { kind: 'metadata-read', correlation, errorCode: NONE, errorMessage: null } as Message)
    },
    groups: (message: AnyMessage, out) =>
      out.tell(message.replyTo, { correlation: message.correlation, ...react(message) } as unknown as Message)
  })
  return { client: await kit.connect(t), reads }
}

t.test('a commit by name is not taken for a topic that has lost its name', async t => {
  const committed: string[] = []
  const { client, reads } = await behind(t, ({ topics }) => {
    committed.push(...topics.map(({ id }: AnyMessage) => id))
    return { kind: 'offsets-committed', errorCodes: [NONE] }
  })
  const commit = async (): Promise<number> => {
    const { topics } = await client.call(offsetCommit, 9, {
      groupId: 'g',
      memberId: '',
      topics: [{ name: topic, partitions: [{ index: 0, committedOffset: 1 }] }]
    })
    return topics[0]!.partitions[0]!.errorCode
  }
  t.equal(await commit(), NOT_COORDINATOR)
  t.equal(await commit(), NONE)
  t.equal(reads.length, 1, 'not for each of many commits')
  t.same(committed, [topicId, 'd'.repeat(32)])
})

t.test('a fetch by name does not get the offsets of a topic that has lost its name', async t => {
  const { client } = await behind(t, ({ groups: [{ groupId, topics }] }) => {
    const found = topics.map(({ id }: AnyMessage) => ({
      id,
      partitions: [{ partition: 0, offset: id === topicId ? 5 : -1, leaderEpoch: -1, metadata: '', errorCode: NONE }]
    }))
    return { kind: 'offsets-fetched', groups: [{ groupId, errorCode: NONE, topics: found, others: [] }] }
  })
  const fetch = async (): Promise<unknown> =>
    (await client.call(offsetFetch, 8, {
      groups: [{ groupId: 'g', topics: [{ name: topic, partitionIndexes: [0] }] }]
    })).groups[0]
  const withoutOffset = { committedOffset: -1, errorCode: ErrorCode.UNSTABLE_OFFSET_COMMIT }
  t.match(await fetch(), { errorCode: NOT_COORDINATOR, topics: [{ partitions: [withoutOffset] }] })
  t.match(await fetch(), { errorCode: NONE, topics: [{ partitions: [{ committedOffset: -1 }] }] })
})

t.test("offsets in a topic that is certainly deleted are in nobody's way", async t => {
  const gone = {
    id: 'e'.repeat(32),
    partitions: [{ partition: 0, offset: 5, leaderEpoch: -1, metadata: '', errorCode: NONE }]
  }
  const { client } = await behind(t, ({ groups: [{ groupId, topics }] }) => {
    const found = topics?.map(({ id }: AnyMessage) => ({
      id,
      partitions: [{ partition: 0, offset: -1, leaderEpoch: -1, metadata: '', errorCode: NONE }]
    }))
    return {
      kind: 'offsets-fetched',
      groups: [{ groupId, errorCode: NONE, topics: found ?? [gone], others: topics === null ? [] : [gone.id] }]
    }
  })
  const fetch = async (topics: Array<{ name: string, partitionIndexes: number[] }> | null): Promise<unknown> =>
    (await client.call(offsetFetch, 8, { groups: [{ groupId: 'g', topics }] })).groups[0]
  t.match(await fetch(null), { errorCode: NONE, topics: [] })
  t.match(await fetch([{ name: topic, partitionIndexes: [0] }]), {
    errorCode: NONE,
    topics: [{ partitions: [{ committedOffset: -1 }] }]
  })
})

t.test('OffsetDelete asks for partitions that there are', async t => {
  const requested: unknown[] = []
  const kit = await NetworkKit.open(t, {
    groups: ({ replyTo, correlation, groupId, topics }: AnyMessage, out) => {
      requested.push([groupId, topics])
      const rejected = topics.map(({ id, partitions }: AnyMessage) => ({
        id,
        partitions: partitions.map((partition: number) => ({
          partition,
          errorCode: ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
        }))
      }))
      out.tell(
        replyTo,
        { kind: 'offsets-deleted', correlation, errorCode: NONE, topics: rejected } as unknown as Message
      )
    }
  })
  const client = await kit.connect(t)
  const partitions = (...indexes: number[]): Array<{ index: number }> => indexes.map(index => ({ index }))
  const result = await client.call(offsetDelete, 0, {
    groupId: 'g',
    topics: [
      { name: topic, partitions: partitions(0, 9, 0) },
      { name: 'u', partitions: partitions(1) },
      { name: topic, partitions: partitions(0) }
    ]
  })
  t.strictSame(requested, [['g', [{ id: topicId, name: topic, partitions: [0] }]]])
  const unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  t.strictSame(result.topics, [
    {
      name: topic,
      partitions: [{ index: 0, errorCode: ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC }, { index: 9, errorCode: unknown }]
    },
    { name: 'u', partitions: [{ index: 1, errorCode: unknown }] }
  ])
  t.match(await client.call(offsetDelete, 0, { groupId: '', topics: [] }), { errorCode: ErrorCode.INVALID_GROUP_ID })
})

t.test('OffsetCommit by id tells an unknown topic from an unknown partition', async t => {
  const { client } = await open(t)
  const commit = async (topicId: string): Promise<unknown> =>
    await client.call(offsetCommit, 10, {
      groupId: 'g',
      memberId: '',
      topics: [{ topicId, partitions: [{ index: 9, committedOffset: 1 }] }]
    })
  t.match(await commit(topicId), { topics: [{ partitions: [{ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }] }] })
  t.match(await commit('f'.repeat(32)), { topics: [{ partitions: [{ errorCode: ErrorCode.UNKNOWN_TOPIC_ID }] }] })
})

t.test('it asks its own groups', async t => {
  const { client, requested } = await open(t, clusterImage([brokerImage(2), brokerImage(ownNode)]))
  t.equal(await beat(client), NONE)
  t.match(await client.call(listGroups, 4, {}), { errorCode: NONE, groups: [{ groupId: 'g' }] })
  t.strictSame(requested, ['heartbeat', 'list-groups'])
})

t.test('the others send members away, and have no groups', async t => {
  const { client, requested } = await open(t, clusterImage([brokerImage(ownNode, { fenced: true }), brokerImage(2)]), 2)
  const group = { groupId: 'g', generationId: 1, memberId: 'm' }
  const offsets = [{ name: topic, partitions: [{ index: 0, committedOffset: 1 }] }]
  t.equal(await beat(client), NOT_COORDINATOR)
  t.match(
    await client.call(joinGroup, 6, {
      groupId: 'g',
      sessionTimeoutMs: 1,
      memberId: '',
      protocolType: 'consumer',
      protocols: []
    }),
    { errorCode: NOT_COORDINATOR }
  )
  t.match(await client.call(syncGroup, 5, { ...group, assignments: [] }), { errorCode: NOT_COORDINATOR })
  t.match(await client.call(leaveGroup, 4, { groupId: 'g', members: [{ memberId: 'm' }] }), {
    errorCode: NOT_COORDINATOR
  })
  t.match(
    await client.call(offsetCommit, 8, { groupId: 'g', generationIdOrMemberEpoch: 1, memberId: 'm', topics: offsets }),
    { topics: [{ partitions: [{ errorCode: NOT_COORDINATOR }] }] }
  )
  t.match(await client.call(offsetFetch, 8, { groups: [{ groupId: 'g', topics: null }] }), {
    groups: [{ groupId: 'g', errorCode: NOT_COORDINATOR }]
  })
  t.match(await client.call(offsetFetch, 5, { groupId: 'g', topics: null }), { errorCode: NOT_COORDINATOR })
  t.strictSame(
    (await client.call(offsetFetch, 1, { groupId: 'g', topics: [{ name: topic, partitionIndexes: [0, 2] }] })).topics,
    [{
      name: topic,
      partitions: [0, 2].map(index => ({
        index,
        committedOffset: -1,
        committedLeaderEpoch: -1,
        fetchedEpoch: -1,
        metadata: '',
        errorCode: NOT_COORDINATOR
      })),
      expiresAtMs: 0
    }],
    'this version says so of each partition'
  )
  t.match(await client.call(describeGroups, 5, { groups: ['g'] }), {
    groups: [{ groupId: 'g', errorCode: NOT_COORDINATOR }]
  })
  t.match(await client.call(deleteGroups, 2, { groupNames: ['g'] }), {
    results: [{ groupId: 'g', errorCode: NOT_COORDINATOR }]
  })
  t.match(await client.call(listGroups, 4, {}), { errorCode: NONE, groups: [] })
  t.strictSame(requested, [])
})

t.test('before any broker is known clients are to come again', async t => {
  const { client } = await open(t, clusterImage([], { self: -1 as never }), -1)
  t.match(await client.call(findCoordinator, 4, { keyType: 0, coordinatorKeys: ['a'] }), {
    coordinators: [{ errorCode: COORDINATOR_NOT_AVAILABLE, nodeId: -1 }]
  })
  t.equal(await beat(client), NOT_COORDINATOR)
})
