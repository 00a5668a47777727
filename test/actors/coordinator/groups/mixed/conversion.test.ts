/** A running group changes from the classic protocol to a consumer group, and back. */
import t from 'tap'
import { GroupTable } from '../../../../../src/actors/coordinator/groups/group-table.ts'
import { decode, encode } from '../../../../../src/base/encoding/msgpack.ts'
import type { Offset, Term } from '../../../../../src/base/ids.ts'
import { assignmentBytes } from '../../../../../src/client/consumer/assignment.ts'
import { ErrorCode } from '../../../../../src/protocol/domain/error-code.ts'
import { rewriteGroups } from '../../../../../src/backup/restore/restored-groups.ts'
import { TestMember } from '../assigned/member-kit.ts'
import { type ClassicMember, type ClassicOptions, MixedKit, mixedPair } from './mixed-kit.ts'

const { COORDINATOR_LOAD_IN_PROGRESS: waits, REBALANCE_IN_PROGRESS: rejoin } = ErrorCode

function classicGroup (options: ClassicOptions = {}, kit = new MixedKit()): { kit: MixedKit, old: ClassicMember } {
  const old = kit.classic(options)
  kit.shares(old)
  return { kit, old }
}

for (const isCooperative of [false, true]) {
  t.test(`${isCooperative ? 'cooperative' : 'eager'} members are replaced one at a time, and back`, async t => {
    const kit = new MixedKit()
    const members: Array<ClassicMember | TestMember> = [0, 1, 2].map(() => kit.classic({ isCooperative }))
    kit.shares(...members)
    for (let step = 0; step < 6; step++) {
      kit.leave({ memberId: members.shift()!.memberId, instanceId: null })
      members.push(step < 3 ? kit.join(`m${step}`) : kit.classic({ isCooperative }))
      t.same([kit.shares(...members), kit.listed()], [[2, 2, 2], [`g ${step < 5 ? 'consumer' : 'classic'} Stable`]])
    }
  })
}

t.test('a member commits with its generation right after the upgrade, and right after the downgrade', async t => {
  const { kit, old } = classicGroup()
  const modern = kit.join('modern')
  t.same([modern.errorCode, modern.owned, kit.commit(old)], [0, [], 0])
  kit.shares(old, modern)
  modern.beat({ epoch: -1 })
  for (let step = 0; step < 4; step++) old.beat()
  t.same([old.errorCode, kit.listed(), kit.commit(old)], [rejoin, ['g classic PreparingRebalance'], 0])
})

t.test('a newcomer waits for a rebalance, and then for what a cooperative member has yet to revoke', async t => {
  const { kit, old } = classicGroup({ isCooperative: true })
  const second = kit.classic({ isCooperative: true })
  for (const member of [second, second, old]) member.beat()
  const modern = kit.join('modern')
  t.equal(modern.errorCode, waits)
  old.beat()
  old.request()()
  t.same([kit.shares(modern, second), kit.listed()], [[0, 0], ['g consumer Reconciling']])
  t.same(kit.shares(old, second, modern), [2, 2, 2])
})

t.test('a client that got its member id before the upgrade joins after it', async t => {
  for (const hasMember of [false, true]) {
    const kit = new MixedKit()
    const members = hasMember ? [classicGroup({}, kit).old] : []
    const invited = kit.classic()
    t.same([invited.beat(), kit.join('modern').errorCode, invited.beat()], [ErrorCode.MEMBER_ID_REQUIRED, 0, 0])
    t.equal(kit.coordinator.usage.members, 2 + members.length)
  }
})

for (const kept of [0, 1, 2]) {
  t.test(`the coordinator changes when ${kept} of the two changes of an upgrade are stored`, async t => {
    const { kit, old } = classicGroup()
    const modern = new TestMember(kit, 'modern')
    kit.commits = false
    t.same([kit.waits(modern.send()), kit.listed()], [true, ['g classic Stable']])
    kit.commits = true
    kit.takeOver(kept)
    t.same([kit.commit(old), kit.shares(old, modern)], [0, [3, 3]])
  })
}

for (const kept of [0, 1, undefined]) {
  t.test(`a member joins during a downgrade, of which a new coordinator finds ${kept ?? 'all'}`, async t => {
    const { kit, old, modern } = mixedPair()
    modern.beat({ epoch: -1 })
    for (let step = 0; step < 3; step++) old.beat()
    kit.commits = false
    old.beat()
    const next = new TestMember(kit, 'next')
    t.ok(kit.waits(next.send()))
    kit.commits = true
    if (kept === undefined) kit.commitAll()
    else kit.takeOver(kept)
    t.same(kit.shares(old, next), [3, 3])
  })
}

t.test('members of the assignor range keep getting ranges until the downgrade', async t => {
  const { kit, modern } = mixedPair()
  const assignor = (): string =>
    kit.ask('groups-described', { kind: 'describe-groups', groupIds: ['g'] }).groups[0]!.protocolName
  t.equal(assignor(), 'uniform')
  modern.beat({ epoch: -1 })
  t.same([assignor(), kit.listed({ types: ['classic'] })], ['range', []])
})

t.test('the last member of the newer protocol expires', async t => {
  const { kit, old } = mixedPair()
  for (let round = 0; round < 7; round++) kit.shares(old)
  t.same([kit.shares(old), kit.listed()], [[6], ['g classic Stable']])
})

t.test('an assignor that needs user data keeps the protocols apart, in both directions', async t => {
  const streams = { assignor: 'stream', sends: 'tasks', assigns: 'tasks' }
  const { kit, old } = classicGroup(streams)
  const modern = kit.join('modern')
  t.same(kit.shares(old, modern), [6, 0])
  t.match(modern.peek(), { errorCode: waits, errorMessage: /user data/ })
  kit.leave({ memberId: old.memberId, instanceId: null })
  const next = kit.classic(streams)
  t.same([kit.shares(modern, next), next.errorCode], [[6, 0], waits])
})

t.test('user data that members can do without is no obstacle', async t => {
  for (const options of [{ assignor: 'cooperative-sticky', assigns: 'hint' }, { assignor: 'own' }]) {
    const { kit, old, modern } = mixedPair({ ...options, sends: 'hint' })
    t.same(kit.shares(old, modern, kit.classic({ ...options, sends: 'hint' })), [2, 2, 2])
  }
})

t.test('an assignment that is malformed, doubled or unknown to the coordinator prevents the upgrade', async t => {
  const of = (topic: string, ...partitions: number[]): Uint8Array => assignmentBytes([{ topic, partitions }])
  for (const assignment of [of('t', 0).subarray(0, 14), of('t', 0, 0), of('t', 2 ** 31 - 1), of('t', -1), of('u', 0)]) {
    const kit = new MixedKit()
    const old = kit.classic()
    old.beat({ memberIdRequired: false })
    const { memberId, generation } = old
    const fields = { groupId: 'g', memberId, generation, instanceId: null, protocolType: null, protocolName: null }
    kit.send({ kind: 'sync-group', ...fields, assignments: [{ memberId, assignment }] })
    t.same([kit.join('modern').errorCode, kit.listed()], [waits, ['g classic Stable']])
  }
})

t.test('a join that fails leaves the classic group alone', async t => {
  for (const config of [{ membersMax: 1 }, { allMembersMax: 2 }, { entryBytesMax: 1000 }]) {
    const { kit, old } = classicGroup({}, new MixedKit(config))
    t.same([kit.join('modern').errorCode, old.beat()], [waits, 0])
  }
  const { kit, old } = classicGroup()
  t.equal(kit.join('modern', { pattern: '(' }).errorCode, ErrorCode.INVALID_REGULAR_EXPRESSION)
  t.equal(kit.join('modern', { type: 'share' }).errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  kit.world.isDiskFull = true
  t.same([kit.join('modern').errorCode, old.beat(), kit.listed()], [waits, 0, ['g classic Stable']])
})

t.test('members of both protocols share a topic, also under a new coordinator', async t => {
  for (const order of [[0, 1], [1, 0]]) {
    const kit = new MixedKit()
    const members = order.map(index => index === 0 ? kit.classic() : new TestMember(kit, 'modern'))
    t.same(kit.shares(...members), [3, 3])
    kit.world.topics = { t: 8 }
    kit.takeOver()
    t.same(kit.shares(...members), [4, 4])
  }
})

t.test('a snapshot keeps a mixed group, and a restored backup keeps its offsets without its members', async t => {
  const { kit, old } = mixedPair()
  kit.commit(old)
  const copy = new GroupTable()
  copy.restore(decode(encode(kit.log.table.snapshot())))
  const group = copy.groups.get('g')!
  t.same([copy.form, copy.usage, group.roster!.classicCount], ['groups-4', kit.log.table.usage, 1])
  rewriteGroups(copy, () => ({ end: 9 as Offset, visibleEnd: 9 as Offset, lastTerm: 9 as Term }), 0)
  copy.checkInvariants()
  t.same([group.memberCount, group.offsets.list()], [0, [{ id: 't', offsets: [[0, 5]] }]])
})
