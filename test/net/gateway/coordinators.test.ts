/** Finding the broker and the actor that coordinate a group stored in the log. */
import t, { type Test } from 'tap'
import { noNode, type TopicImage } from '../../../src/actors/controller/messages.ts'
import type { OffsetCommit } from '../../../src/actors/coordinator/groups/messages.ts'
import type { Message } from '../../../src/base/effect.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { groupPartition } from '../../../src/protocol/domain/group-partition.ts'
import type { ActorId } from '../../../src/base/ids.ts'
import { groupsTopic, internalConfig } from '../../../src/protocol/domain/internal-topics.ts'
import { deleteGroups } from '../../../src/protocol/apis/delete-groups.ts'
import { describeGroups } from '../../../src/protocol/apis/describe-groups.ts'
import { findCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { listGroups } from '../../../src/protocol/apis/list-groups.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import type { RawClient } from '../../support/raw-client.ts'
import {
  type AnyMessage,
  brokerImage,
  clusterImage,
  networkId,
  NetworkKit,
  partitionId,
  partitionImage,
  type React
} from '../network-kit.ts'

const { NONE, NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE } = ErrorCode
const cluster = clusterImage([brokerImage(1), brokerImage(2)])

/** Led by this broker, but for partition 3, which broker 2 leads, and 4, which nobody does. */
const groups: TopicImage = {
  name: groupsTopic.name,
  id: 'a'.repeat(32) as TopicImage['id'],
  config: internalConfig(groupsTopic),
  partitions: Array.from(
    { length: 5 },
    (_, index) => partitionImage(index < 3 ? { actor: partitionId + index } : { leader: index === 3 ? 2 : -1 })
  )
}

/** A group of that partition. */
function groupIn (partition: number, number = 0): string {
  let left = number
  for (let i = 0;; i++) {
    if (groupPartition(`g${i}`, groups.partitions.length) === partition && left-- === 0) return `g${i}`
  }
}

async function open (
  t: Test,
  react: React,
  more: Partial<Parameters<typeof NetworkKit.open>[1]> = {}
): Promise<{ kit: NetworkKit, client: RawClient }> {
  const kit = await NetworkKit.open(t, { cluster, topics: [groups], react, ...more })
  return { kit, client: await kit.connect(t) }
}

const respond = (out: Parameters<React>[1], { replyTo, correlation }: AnyMessage, reply: object): void =>
  out.tell(replyTo, { correlation, ...reply } as unknown as Message)

t.test('a group belongs to the partition that Kafka chooses', async t => {
  // Hashes as Java has them: 98629247, and the smallest integer there is.
  t.equal(groupPartition('group', 16), 98629247 % 16)
  t.equal(groupPartition('polygenelubricants', 50), 0)
  t.equal(groupPartition('', 16), 0)
  const counts = new Map<number, number>()
  for (let i = 0; i < 1600; i++) {
    const partition = groupPartition(`consumer-${i}-é`, 16)
    counts.set(partition, (counts.get(partition) ?? 0) + 1)
  }
  t.same([...counts.keys()].sort((a, b) => a - b), Array.from({ length: 16 }, (_, index) => index))
})

t.test("clients are sent to the leader of the group's partition", async t => {
  const { client } = await open(t, () => {})
  const { coordinators } = await client.call(findCoordinator, 4, {
    keyType: 0,
    coordinatorKeys: [groupIn(0), groupIn(3), groupIn(4)]
  })
  t.match(coordinators, [
    { key: groupIn(0), errorCode: NONE, nodeId: 1, host: 'host-1', port: 9001 },
    { key: groupIn(3), errorCode: NONE, nodeId: 2, host: 'host-2', port: 9002 },
    { key: groupIn(4), errorCode: COORDINATOR_NOT_AVAILABLE, nodeId: -1, errorMessage: /no leader/ }
  ])
  t.match(await client.call(findCoordinator, 2, { keyType: 0, key: groupIn(3) }), { errorCode: NONE, nodeId: 2 })
  const { topics } = await client.call(metadata, 12, { topics: null })
  t.same(topics.map(({ isInternal }) => isInternal), [false, true])
})

t.test('without a controller, a silent coordinator is named only if it needs no majority', async t => {
  const coordinatorWith = async (replicas: number[]): Promise<number> => {
    const { client } = await open(t, () => {}, {
      cluster: { ...cluster, controller: noNode },
      topics: [{ ...groups, partitions: [partitionImage({ leader: 2, replicas, isr: replicas })] }],
      network: { outages: new Map([[brokerImage(2).member, 'silent']]) }
    })
    return (await client.call(findCoordinator, 2, { keyType: 0, key: 'billing' })).nodeId
  }
  t.equal(await coordinatorWith([2, 1]), -1)
  t.equal(await coordinatorWith([2]), 2)
})

t.test('the topic is made when a client first looks for a coordinator', async t => {
  const requested: unknown[] = []
  let rejection: string | null = 'the controller is busy'
  const { kit, client } = await open(t, () => {}, {
    topics: [],
    controller: (message: AnyMessage, out) => {
      const { kind, name } = message
      requested.push([kind, name])
      if (rejection === null) {
        out.tell(
          networkId,
          { kind: 'metadata-changed', topics: [groups], deleted: [], cluster: null } as unknown as Message
        )
      }
      respond(out, message, {
        kind: 'topics-created',
        results: [{ name, errorCode: rejection === null ? NONE : ErrorCode.NOT_CONTROLLER, errorMessage: rejection }]
      })
    }
  })
  const find = async (): Promise<unknown> =>
    (await client.call(findCoordinator, 4, { keyType: 0, coordinatorKeys: [groupIn(3)] })).coordinators[0]
  t.equal(
    (await client.call(heartbeat, 4, { groupId: 'g', generationId: 1, memberId: 'm' })).errorCode,
    NOT_COORDINATOR
  )
  t.match(await client.call(listGroups, 4, {}), { errorCode: NONE, groups: [] })
  t.match(await find(), { errorCode: COORDINATOR_NOT_AVAILABLE, errorMessage: 'the controller is busy' })
  rejection = null
  t.match(await find(), { errorCode: NONE, nodeId: 2 })
  t.match(await find(), { errorCode: NONE, nodeId: 2 })
  t.strictSame(requested, [['create-internal-topic', groupsTopic.name], ['create-internal-topic', groupsTopic.name]])
  // A user's topic of that name, of an earlier time, is none of the cluster's own.
  kit.system.tell(
    networkId,
    { kind: 'metadata-changed', topics: [{ ...groups, config: {} }], deleted: [], cluster: null } as unknown as Message
  )
  await find()
  t.equal(requested.length, 3)
})

t.test("a request goes to the actor of the group's partition, and from other brokers back to the client", async t => {
  const requested: ActorId[] = []
  const { client } = await open(t, (message, out) => {
    requested.push(out.self)
    respond(out, message, { kind: 'heartbeat-taken', errorCode: NONE })
  })
  const beat = async (groupId: string): Promise<number> =>
    (await client.call(heartbeat, 4, { groupId, generationId: 1, memberId: 'm' })).errorCode
  t.same(
    [await beat(groupIn(2)), await beat(groupIn(0)), await beat(groupIn(3)), await beat(groupIn(4))],
    [NONE, NONE, NOT_COORDINATOR, NOT_COORDINATOR]
  )
  t.same(requested, [partitionId + 2, partitionId])
})

t.test("what concerns several groups is asked of each one's coordinator, once, and answered in order", async t => {
  const requested: unknown[] = []
  const { client } = await open(t, (message, out) => {
    const { kind } = message
    requested.push([
      out.self - partitionId,
      message.groupIds ?? message.groups.map(({ groupId }: AnyMessage) => groupId)
    ])
    // The actor of partition 1 has just lost its lead.
    if (out.self === partitionId + 1) {
      respond(out, message, { kind: 'undeliverable', reason: kind === 'offset-fetch' ? 'mailbox-full' : 'restarting' })
    } else if (kind === 'offset-fetch') {
      respond(out, message, {
        kind: 'offsets-fetched',
        groups: message.groups.map(({ groupId }: AnyMessage) => ({ groupId, errorCode: NONE, topics: [], others: [] }))
      })
    } else if (kind === 'delete-groups') {
      respond(out, message, {
        kind: 'groups-deleted',
        groups: message.groupIds.map((groupId: string) => ({ groupId, errorCode: NONE }))
      })
    } else {
      respond(out, message, {
        kind: 'groups-described',
        groups: message.groupIds.map((groupId: string) => ({
          groupId,
          errorCode: NONE,
          state: 'Empty',
          protocolType: '',
          protocolName: '',
          members: []
        }))
      })
    }
  })
  const ids = [groupIn(2), groupIn(3), groupIn(0), groupIn(1), groupIn(2, 1)]
  const codes = [NONE, NOT_COORDINATOR, NONE, NOT_COORDINATOR, NONE]
  const requests = [[2, [ids[0], ids[4]]], [0, [ids[2]]], [1, [ids[3]]]]
  const entries = (groups: ReadonlyArray<{ groupId: string, errorCode: number }>): unknown =>
    groups.map(({ groupId, errorCode }) => [groupId, errorCode])
  const expected = ids.map((id, index) => [id, codes[index]])
  t.same(entries((await client.call(describeGroups, 5, { groups: [...ids, ids[0]!] })).groups), expected)
  t.same(entries((await client.call(deleteGroups, 2, { groupNames: ids })).results), expected)
  t.same(
    entries((await client.call(offsetFetch, 8, { groups: ids.map(groupId => ({ groupId, topics: null })) })).groups),
    expected,
    'no other error makes a consumer ask again'
  )
  t.same(requested, [...requests, ...requests, ...requests])
  t.same((await client.call(describeGroups, 5, { groups: [] })).groups, [])
})

t.test('all groups that are run here are listed', async t => {
  let lost = -1
  const { client } = await open(t, (message, out) => {
    const index = out.self - partitionId
    if (index === lost) respond(out, message, { kind: 'undeliverable', reason: 'restarting' })
    else {
      respond(out, message, {
        kind: 'groups-listed',
        groups: [`b${index}`, `a${index}`, 'moved'].map(groupId => ({
          groupId,
          protocolType: 'consumer',
          state: 'Stable',
          type: 'classic'
        }))
      })
    }
  })
  const list = async (): Promise<unknown> => {
    const { errorCode, groups } = await client.call(listGroups, 4, {})
    return [errorCode, groups.map(({ groupId }) => groupId)]
  }
  t.same(await list(), [NONE, ['a0', 'a1', 'a2', 'b0', 'b1', 'b2', 'moved']])
  lost = 1
  t.same(await list(), [COORDINATOR_NOT_AVAILABLE, ['a0', 'a2', 'b0', 'b2', 'moved']])
})

t.test('that a group has begun reaches its coordinator', async t => {
  const noted = new Set<unknown>()
  const react: React = (message, out) => {
    noted.add(message.hasBegun)
    respond(out, message, { kind: 'offsets-committed', errorCodes: [] })
  }
  const { client } = await open(t, react)
  // This broker coordinates some of these groups.
  for (const groupId of 'abcde') {
    await client.call(offsetCommit, 10, { groupId, memberId: '', topics: [], hasBegun: true })
  }
  t.same([...noted], [true])
})

t.test("the SDK's epoch is stored in place of the leader epoch", async t => {
  const orders: TopicImage = { ...groups, name: 'orders', id: 'b'.repeat(32) as TopicImage['id'] }
  const stored = new Set<unknown>()
  const react: React = (message, out) => {
    stored.add((message as unknown as OffsetCommit).topics[0]!.partitions[0]!.leaderEpoch)
    respond(out, message, { kind: 'offsets-committed', errorCodes: [NONE] })
  }
  const { client } = await open(t, react, { topics: [groups, orders] })
  const partitions = [{ index: 0, committedOffset: 7, committedMetadata: '', fetchedEpoch: 3 }]
  await client.call(offsetCommit, 8, { groupId: groupIn(0), memberId: '', topics: [{ name: 'orders', partitions }] })
  t.same([...stored], [-5])
})
