/** The requests of classic members in a consumer group. */
import t from 'tap'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { subscriptionBytes } from '../../../../../src/client/consumer/assignment.ts'
import { ErrorCode } from '../../../../../src/protocol/domain/error-code.ts'
import { labels } from '../assigned/member-kit.ts'
import { type ClassicMember, MixedKit, mixedPair } from './mixed-kit.ts'

const {
  FENCED_INSTANCE_ID: fenced,
  ILLEGAL_GENERATION: illegal,
  INCONSISTENT_GROUP_PROTOCOL: inconsistent,
  REBALANCE_IN_PROGRESS: rejoin,
  UNKNOWN_MEMBER_ID: unknown
} = ErrorCode

function commitInTransaction (
  kit: MixedKit,
  { memberId, generation }: Pick<ClassicMember, 'memberId' | 'generation'>,
  instanceId: string | null = null
): number {
  const topics = [{ id: 't' as TopicId, partitions: [{ partition: 0, offset: 1, leaderEpoch: 0, metadata: null }] }]
  const producer = { transactionalId: 'x', producerId: 1, epoch: 0, connection: kit.now, adds: true }
  const sent = kit.send({
    kind: 'transaction-offset-commit',
    groupId: 'g',
    memberId,
    generation,
    instanceId,
    topics,
    ...producer
  })
  kit.reply()
  return kit.respond('offsets-committed', sent).errorCodes[0]!
}

t.test('a late duplicate of a join releases nothing, and the member only has to rejoin', async t => {
  const { kit, old, modern } = mixedPair()
  old.next = 'join'
  const late = old.request()
  kit.shares(old, modern)
  const third = kit.join('third')
  late()
  t.same([kit.shares(modern, third), old.beat(), kit.shares(old, modern, third)], [[2, 1], rejoin, [2, 2, 2]])
})

t.test('the coordinator changes between a join and its sync', async t => {
  const { kit, old, modern } = mixedPair()
  const third = kit.join('third')
  t.same([old.beat(), old.beat()], [rejoin, 0])
  kit.takeOver()
  t.same([old.beat(), kit.shares(old, modern, third)], [0, [2, 2, 2]])
})

t.test('a member whose partitions stay does not rejoin for a newcomer or a new coordinator', async t => {
  const { kit, old, modern } = mixedPair()
  const { generation } = old
  kit.takeOver()
  t.same([kit.shares(old, modern, kit.join('other', { topics: ['u'] })), old.generation], [[3, 3, 0], generation])
})

for (const [request, steps] of [['joins', 1], ['syncs', 2]] as const) {
  t.test(`a member that sends heartbeats but never ${request} is removed after its rebalance timeout`, async t => {
    const { kit, old, modern } = mixedPair()
    kit.world.topics = { t: 8 }
    for (let step = 0; step < steps; step++) old.beat()
    const codes = Array.from({ length: 8 }, () => kit.shares(modern) && kit.heartbeat(old))
    t.same([codes, kit.shares(modern)], [[...Array(7).fill(rejoin), unknown], [8]])
  })
}

t.test('a cooperative member outlasts its own session timeout, and joins with its old partitions', async t => {
  const { kit, old, modern } = mixedPair({ isCooperative: true })
  t.same([kit.shares(modern), kit.shares(modern)], [[3], [6]])
  old.next = 'join'
  t.same([kit.commit(old), old.beat(), kit.shares(old, modern)], [unknown, unknown, [3, 3]])
})

t.test('an expired member starts again without its id, but keeps claiming its old partitions', async t => {
  const { kit, old, modern } = mixedPair({ isCooperative: true })
  const { owned } = old
  for (let round = 0; round < 10; round++) kit.shares(modern)
  old.next = 'join'
  t.equal(old.beat(), ErrorCode.UNKNOWN_MEMBER_ID)
  for (let attempt = 0; attempt < 10 && old.errorCode !== ErrorCode.NONE; attempt++) {
    old.owned = owned
    old.beat({ memberIdRequired: true })
  }
  t.equal(old.errorCode, ErrorCode.NONE)
  t.same(kit.shares(old, modern), [3, 3])
})

t.test('a commit from before a join is rejected, also in a transaction', async t => {
  const { kit, old, modern } = mixedPair()
  const before = { memberId: old.memberId, generation: old.generation }
  kit.shares(old, modern, kit.join('third'))
  t.same([before, old].map(one => [kit.commit(one), commitInTransaction(kit, one)]), [[illegal, illegal], [0, 0]])
})

t.test('a static member keeps its partitions across protocols, and each predecessor is fenced', async t => {
  const kit = new MixedKit()
  const assignor = 'roundrobin'
  const [first, other] = [kit.classic({ instanceId: 'i', assignor }), kit.classic({ assignor })]
  kit.shares(first, other)
  const [owned, generation] = [labels(first.owned), other.generation]
  const second = kit.join('second', { instanceId: 'i' })
  t.same([labels(second.owned), first.beat(), first.beat(), kit.commit(first)], [owned, fenced, fenced, fenced])
  t.same([kit.shares(second, other), other.generation], [[3, 3], generation])
  const third = kit.classic({ instanceId: 'i', assignor })
  t.same([third.beat(), third.beat(), labels(third.owned), second.peek().errorCode], [0, 0, owned, fenced])
  kit.takeOver()
  t.same([first.beat(), commitInTransaction(kit, first, 'i'), second.peek().errorCode], Array(3).fill(fenced))
  t.same([kit.shares(third, other), kit.listed()], [[3, 3], ['g classic Stable']])
})

t.test('a static member is replaced while it revokes, or while it is away', async t => {
  const { kit, old, modern } = mixedPair({ instanceId: 'i', isCooperative: true })
  const third = kit.join('third')
  for (let step = 0; step < 3; step++) old.beat()
  const successor = kit.join('successor', { instanceId: 'i' })
  t.same(kit.shares(successor, modern, third), [2, 2, 2])
  successor.beat({ epoch: -2 })
  t.same(kit.shares(kit.classic({ instanceId: 'i' }), modern, third), [2, 2, 2])
})

t.test('a member id counts only with its own protocol', async t => {
  const { kit, old, modern } = mixedPair()
  t.equal(kit.heartbeat({ memberId: 'modern', generation: modern.epoch }), unknown)
  t.equal(kit.classic().beat({ memberId: 'modern' }), unknown)
  for (const epoch of [0, -1, old.generation]) {
    t.equal(modern.peek({ memberId: old.memberId, epoch }).errorCode, unknown)
  }
})

t.test('a join needs a subscription, an assignor of the other classic members, and room', async t => {
  const { kit } = mixedPair()
  const join = (name: string, metadata: Uint8Array): number =>
    kit.classic().beat({ protocols: [{ name, metadata }], memberIdRequired: false })
  const valid = subscriptionBytes(['t'])
  t.same([join('other', valid), join('range', valid.subarray(0, 8))], [inconsistent, inconsistent])
  t.equal(kit.classic().beat({ protocols: [] }), inconsistent)
  t.equal(kit.classic().beat({ sessionTimeoutMs: 1 }), ErrorCode.INVALID_SESSION_TIMEOUT)
  t.equal(join('range', new Uint8Array(8 << 20)), ErrorCode.GROUP_MAX_SIZE_REACHED)
  t.equal(join('range', Uint8Array.from(valid).with(1, 1)), 0, 'version 1 without its field')
})

t.test('a member changes its topics before the target is computed again', async t => {
  const { kit, old, modern } = mixedPair()
  kit.world.topics = { t: 6, u: 2 }
  modern.beat()
  Object.assign(old, { topics: ['u'], next: 'join' })
  t.same([old.beat(), old.beat(), old.owned, kit.shares(old, modern)], [0, 0, [], [2, 6]])
})

t.test('a pattern shares topics with names, and a member gets no topic that it may not describe', async t => {
  const { kit, old, modern } = mixedPair()
  const third = kit.join('third', { topics: [], pattern: 't.*' })
  t.same(kit.shares(old, modern, third), [2, 2, 2])
  kit.world.denied.push('classic t')
  t.same(kit.shares(old, modern, third), [0, 3, 3])
})

t.test('a cooperative member keeps claiming the partitions of a topic that was recreated', async t => {
  const { kit, old, modern } = mixedPair({ isCooperative: true })
  kit.world.topics = { "t'": 12 }
  kit.deliver({ kind: 'forget-topic', id: 't' as TopicId })
  modern.beat()
  t.same([kit.shares(old, modern), kit.listed()], [[6, 6], ['g consumer Stable']])
})

t.test('while the log rejects writes, members keep reading', async t => {
  const { kit, old, modern } = mixedPair()
  const third = kit.classic()
  kit.world.topics = { t: 9 }
  kit.world.isDiskFull = true
  t.same(kit.shares(old, third), [3, 0])
  kit.world.isDiskFull = false
  t.same(kit.shares(old, modern, third), [3, 3, 3])
})

t.test('an administrator sees both protocols, and deletes the group after removing its members', async t => {
  const { kit } = mixedPair({ instanceId: 'i' })
  const deleted = (): number =>
    kit.ask('groups-deleted', { kind: 'delete-groups', groupIds: ['g'] }).groups[0]!.errorCode
  t.match(kit.ask('members-described', { kind: 'describe-members', type: 'consumer', groupIds: ['g'] }).groups, [
    { members: [{ isClassic: true, topics: ['t'] }, { isClassic: false }] }
  ])
  t.same([deleted(), kit.commit()], [ErrorCode.NON_EMPTY_GROUP, unknown])
  t.same(kit.leave({ memberId: '', instanceId: 'i' }, { memberId: 'modern', instanceId: null }), [0, 0])
  t.same([deleted(), kit.coordinator.usage], [0, { bytes: 0, committedPartitions: 0, members: 0 }])
})
