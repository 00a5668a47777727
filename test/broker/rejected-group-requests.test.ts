/** Invalid group requests over a socket: each gets the protocol's error, and the group is unchanged. */
import t, { type Test } from 'tap'
import { ErrorCode, errorName } from '../../src/protocol/domain/error-code.ts'
import { describeGroups } from '../../src/protocol/apis/describe-groups.ts'
import { findCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { heartbeat } from '../../src/protocol/apis/heartbeat.ts'
import { joinGroup } from '../../src/protocol/apis/join-group.ts'
import { leaveGroup } from '../../src/protocol/apis/leave-group.ts'
import { offsetCommit } from '../../src/protocol/apis/offset-commit.ts'
import { offsetDelete } from '../../src/protocol/apis/offset-delete.ts'
import { offsetFetch } from '../../src/protocol/apis/offset-fetch.ts'
import { syncGroup } from '../../src/protocol/apis/sync-group.ts'
import { openBroker, openClient } from './kit.ts'
import { createTopic } from './requests.ts'

const groupId = 'readers'
const protocolType = 'consumer'
const topicsMany = 10_000
const client = await openClient(t, await openBroker(t, { threads: 1 }))
await createTopic(client, 'orders', 2)

/** As consumers write it: version, topics, user data. */
function subscription (topics: readonly string[]): Uint8Array {
  const names = topics.map(topic => Buffer.concat([int(2, topic.length), Buffer.from(topic)]))
  return Buffer.concat([int(2, 0), int(4, topics.length), ...names, int(4, -1)])
}

function int (bytes: 2 | 4, value: number): Buffer {
  const buffer = Buffer.alloc(bytes)
  buffer.writeIntBE(value, 0, bytes)
  return buffer
}

const garbage = Buffer.from(Array.from({ length: 1000 }, (_, i) => i * 151 % 256))
const joining = { groupId, sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000, protocolType, memberId: '' }

async function join (
  t: Test,
  metadata: Uint8Array,
  group = groupId
): Promise<{ memberId: string, generationId: number }> {
  const request = { ...joining, groupId: group, protocols: [{ name: 'range', metadata }] }
  const { memberId, errorCode } = await client.call(joinGroup, 6, request)
  t.equal(errorCode, ErrorCode.MEMBER_ID_REQUIRED)
  const joined = await client.call(joinGroup, 6, { ...request, memberId })
  t.equal(joined.errorCode, ErrorCode.NONE)
  t.same(
    joined.members.map(({ metadata }) => Buffer.from(metadata)),
    [Buffer.from(metadata)],
    'the leader gets the metadata as it was sent'
  )
  return { memberId, generationId: joined.generationId }
}

async function isCoordinated (t: Test, group: string): Promise<void> {
  const { coordinators } = await client.call(findCoordinator, 4, { keyType: 0, coordinatorKeys: [group] })
  t.equal(coordinators[0]!.errorCode, ErrorCode.NONE)
}

let memberId = ''
let generationId = 0
let member = { groupId, memberId, generationId }

async function commit (
  memberId: string,
  generationIdOrMemberEpoch: number,
  partition: { index: number, committedOffset: number, committedMetadata?: string }
): Promise<number> {
  const { topics } = await client.call(offsetCommit, 8, {
    groupId,
    memberId,
    generationIdOrMemberEpoch,
    topics: [{ name: 'orders', partitions: [partition] }]
  })
  return topics[0]!.partitions[0]!.errorCode
}

async function state (): Promise<unknown> {
  const { groups } = await client.call(describeGroups, 5, { groups: [groupId] })
  const { groups: offsets } = await client.call(offsetFetch, 8, { groups: [{ groupId, topics: null }] })
  return { groups, offsets }
}

const stranger = 'somebody'
const strange = { protocols: [{ name: 'range', metadata: garbage }] }
const rejected: Readonly<Record<string, [expected: keyof typeof ErrorCode, ask: () => Promise<number>]>> = {
  'a heartbeat of a stranger': [
    'UNKNOWN_MEMBER_ID',
    async () => (await client.call(heartbeat, 4, { ...member, memberId: stranger })).errorCode
  ],
  'a heartbeat of an earlier generation': [
    'ILLEGAL_GENERATION',
    async () => (await client.call(heartbeat, 4, { ...member, generationId: generationId - 1 })).errorCode
  ],
  'a heartbeat of a generation to come': [
    'ILLEGAL_GENERATION',
    async () => (await client.call(heartbeat, 4, { ...member, generationId: generationId + 1 })).errorCode
  ],
  'a commit of a stranger': [
    'UNKNOWN_MEMBER_ID',
    async () => await commit(stranger, generationId, { index: 0, committedOffset: 1 })
  ],
  'a commit without a member': [
    'UNKNOWN_MEMBER_ID',
    async () => await commit('', -1, { index: 0, committedOffset: 1 })
  ],
  'a commit of an earlier generation': [
    'ILLEGAL_GENERATION',
    async () => await commit(memberId, generationId - 1, { index: 0, committedOffset: 1 })
  ],
  'a commit with too much metadata': [
    'OFFSET_METADATA_TOO_LARGE',
    async () =>
      await commit(memberId, generationId, { index: 0, committedOffset: 1, committedMetadata: 'm'.repeat(5000) })
  ],
  'a commit for a partition that is not there': [
    'UNKNOWN_TOPIC_OR_PARTITION',
    async () => await commit(memberId, generationId, { index: 2, committedOffset: 1 })
  ],
  'an assignment of a stranger': [
    'UNKNOWN_MEMBER_ID',
    async () =>
      (await client.call(syncGroup, 5, {
        ...member,
        memberId: stranger,
        protocolType,
        protocolName: 'range',
        assignments: [{ memberId, assignment: garbage }]
      })).errorCode
  ],
  'an assignment of an earlier generation': [
    'ILLEGAL_GENERATION',
    async () =>
      (await client.call(syncGroup, 5, {
        ...member,
        generationId: generationId - 1,
        protocolType,
        protocolName: 'range',
        assignments: [{ memberId, assignment: garbage }]
      })).errorCode
  ],
  'an assignment for another protocol': [
    'INCONSISTENT_GROUP_PROTOCOL',
    async () =>
      (await client.call(syncGroup, 5, { ...member, protocolType, protocolName: 'other', assignments: [] })).errorCode
  ],
  'a stranger leaves': [
    'UNKNOWN_MEMBER_ID',
    async () => (await client.call(leaveGroup, 4, { groupId, members: [{ memberId: stranger }] })).members[0]!.errorCode
  ],
  'a stranger joins with an id of its own': [
    'UNKNOWN_MEMBER_ID',
    async () => (await client.call(joinGroup, 6, { ...joining, ...strange, memberId: stranger })).errorCode
  ],
  'a join without protocols': [
    'INCONSISTENT_GROUP_PROTOCOL',
    async () => (await client.call(joinGroup, 6, { ...joining, protocols: [] })).errorCode
  ],
  'a join with a protocol that no other member has': [
    'INCONSISTENT_GROUP_PROTOCOL',
    async () =>
      (await client.call(joinGroup, 6, { ...joining, protocols: [{ name: 'other', metadata: garbage }] })).errorCode
  ],
  'a join of another kind of group': [
    'INCONSISTENT_GROUP_PROTOCOL',
    async () => (await client.call(joinGroup, 6, { ...joining, ...strange, protocolType: 'connect' })).errorCode
  ],
  'a join with a session of no time': [
    'INVALID_SESSION_TIMEOUT',
    async () => (await client.call(joinGroup, 6, { ...joining, ...strange, sessionTimeoutMs: -1 })).errorCode
  ],
  'a join without a group': [
    'INVALID_GROUP_ID',
    async () => (await client.call(joinGroup, 6, { ...joining, ...strange, groupId: '' })).errorCode
  ],
  'offsets that a member reads on from are deleted': [
    'GROUP_SUBSCRIBED_TO_TOPIC',
    async () =>
      (await client.call(offsetDelete, 0, { groupId, topics: [{ name: 'orders', partitions: [{ index: 0 }] }] }))
        .topics[0]!.partitions[0]!.errorCode
  ]
}

t.test('a member reads and commits', async t => {
  await isCoordinated(t, groupId)
  ;({ memberId, generationId } = await join(t, subscription(['orders'])))
  member = { groupId, memberId, generationId }
  const { errorCode } = await client.call(syncGroup, 5, {
    ...member,
    protocolType,
    protocolName: 'range',
    assignments: [{ memberId, assignment: new Uint8Array(8) }]
  })
  t.equal(errorCode, ErrorCode.NONE)
  t.equal(
    await commit(memberId, generationId, { index: 0, committedOffset: 7, committedMetadata: 'seven' }),
    ErrorCode.NONE
  )
})

for (const [what, [expected, ask]] of Object.entries(rejected)) {
  t.test(what, async t => {
    const before = await state()
    t.equal(errorName(await ask()), expected)
    t.same(await state(), before)
  })
}

t.test('after all that the member goes on', async t => {
  t.equal((await client.call(heartbeat, 4, member)).errorCode, ErrorCode.NONE)
  t.equal(await commit(memberId, generationId, { index: 0, committedOffset: 8 }), ErrorCode.NONE)
})

t.test("metadata is the clients' own: ten thousand topics, or bytes that nobody understands", async t => {
  await isCoordinated(t, 'many')
  await join(t, subscription(Array.from({ length: topicsMany }, (_, i) => `a-topic-with-a-name-${i}`)), 'many')
  await join(t, garbage, 'garbage')
})

t.test('an error message that quotes the longest name there can be is cut, and the broker goes on', async t => {
  const longest = 'x'.repeat(32767)
  const { groups } = await client.call(describeGroups, 6, { groups: [longest] })
  t.match(groups, [{
    groupId: longest,
    errorCode: ErrorCode.GROUP_ID_NOT_FOUND,
    errorMessage: /^there is no group x+$/
  }])
  t.equal(groups[0]!.errorMessage!.length, 32767)
})
