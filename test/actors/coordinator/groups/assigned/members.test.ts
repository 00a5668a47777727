import t from 'tap'
import { subscribedTopics } from '../../../../../src/actors/coordinator/groups/subscription.ts'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { ErrorCode } from '../../../../../src/protocol/domain/error-code.ts'
import { joinFields } from '../group-kit.ts'
import { type Fields, labels, MemberKit, TestMember } from './member-kit.ts'

const id = 't' as TopicId
const [all, halves] = ['t0 t1 t2 t3', ['t0 t1', 't2 t3']]
const share: Fields = { type: 'share' }

/** Returns a group whose member `a` will be told in its next heartbeat to give two partitions to `b`. */
function pair (): { kit: MemberKit, a: TestMember, b: TestMember } {
  const kit = new MemberKit()
  const a = kit.join('a')
  kit.advance(1000)
  return { kit, a, b: kit.join('b') }
}

t.test('a partition moves only after its owner has reported it gone with the current epoch', async t => {
  const { kit, a, b } = pair()
  const { epoch, owned } = a
  t.equal(labels(owned).join(' '), all, 'the first member starts at once')
  a.beat()
  for (const fields of [{ owned: null }, { owned }, { epoch, owned: [] }, { epoch: 0 }]) {
    t.match(a.peek(fields), { errorCode: 0, intervalMs: 500 })
    kit.takeOver()
    t.same(kit.run(b), [''])
  }
  t.same(kit.listed(), ['g consumer Reconciling'])
  t.same(kit.run(a, b), halves)
  kit.takeOver()
  kit.commits = false
  t.match(a.peek(), { assignment: null, intervalMs: 5000 })
  t.same(kit.run(a, b), halves)
  t.same(kit.log.pending, [], 'a stable group writes nothing, even at a new coordinator')
})

for (const cause of ['it is slow', 'a response is lost', 'it joins again']) {
  t.test(`a member that reports only changes gives up partitions that it lacks because ${cause}`, async t => {
    const { kit, a, b } = pair()
    if (cause !== 'it is slow') a.peek({ owned: null })
    a.beat(cause === 'it joins again' ? { epoch: 0 } : { owned: [{ id, partitions: [0, 1] }] })
    t.same(kit.run(b), [''])
    for (let round = 0, reported = a.owned; round < 3; round++) {
      const owned = a.owned === reported ? null : a.owned
      reported = a.owned
      a.beat({ owned })
    }
    t.same(kit.run(b), ['t2 t3'])
  })
}

t.test('a static member that restarts with another subscription inherits only what it names', async t => {
  const kit = new MemberKit()
  kit.world.topics = { t: 1, u: 1, v: 1 }
  kit.join('a', { instanceId: 'i', topics: ['t', 'u'] }).beat({ epoch: -2 })
  const next = kit.join('next', { instanceId: 'i', topics: ['u'], pattern: 'v' })
  t.same([labels(next.owned), kit.run(next)], [['u0'], ['u0 v0']])
})

t.test('a lost response is repeated, and other epochs are fenced', async t => {
  const { kit, a, b } = pair()
  const { epoch } = a
  for (let lost = 0; lost < 3; lost++) t.same(labels(a.peek({ owned: null }).assignment), ['t0', 't1'])
  kit.run(a, b)
  for (const other of [epoch, 99]) t.equal(a.peek({ epoch: other }).errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
})

t.test('a response waits for the commit, and that wait does not end sessions', async t => {
  const { kit, a } = pair()
  kit.commits = false
  const sent = a.send()
  kit.advance(100_000)
  t.ok(kit.waits(sent))
  kit.commitAll()
  kit.advance(1000)
  t.same([kit.waits(sent), kit.log.pending], [false, []])
  const lost = new TestMember(kit, 'c').send()
  kit.takeOver()
  t.ok(kit.isSentOn(lost))
  t.equal(kit.coordinator.memberCount, 2)
})

t.test('a member is removed after its rebalance timeout or its session timeout', async t => {
  const { kit, a, b } = pair()
  for (let round = 0; round < 5; round++, kit.run(b)) a.beat({ owned: null })
  t.same([a.errorCode, kit.run(b)], [ErrorCode.UNKNOWN_MEMBER_ID, [all]])
  kit.advance(45_000)
  t.same(kit.listed(), ['g consumer Empty'])
  kit.advance(11 * 60_000)
  t.same(kit.coordinator.usage, { bytes: 0, committedPartitions: 0, members: 0 })
  t.same([kit.timers.size, kit.log.table.form], [0, 'groups-1'])
})

t.test('members stay while the disk is full', async t => {
  const { kit, a, b } = pair()
  kit.run(a, b)
  kit.world.isDiskFull = true
  t.ok(kit.isSentOn(new TestMember(kit, 'c').send()))
  for (let round = 0; round < 20; round++) kit.run(a)
  t.same(kit.run(a), ['t0 t1'])
  kit.world.isDiskFull = false
  t.same(kit.run(a), [all])
})

t.test('a commit with an older epoch counts only for partitions held ever since', async t => {
  const { kit, a, b } = pair()
  const old = { memberId: 'a', generation: a.epoch }
  a.beat()
  t.equal(kit.commit({ ...old, partition: 3 }), 0, 'while the member revokes')
  kit.run(a, b)
  b.beat({ epoch: -1 })
  t.same(kit.run(a), [all])
  t.same([0, 3].map(partition => kit.commit({ ...old, partition })), [0, ErrorCode.STALE_MEMBER_EPOCH])
  t.equal(kit.commit({ ...old, generation: 99 }), ErrorCode.STALE_MEMBER_EPOCH)
  t.equal(kit.commit(), ErrorCode.UNKNOWN_MEMBER_ID)
  const producer = { transactionalId: 'x', producerId: 1, epoch: 0, connection: kit.now, adds: true, instanceId: null }
  for (const [partition, errorCode] of [[0, 0], [3, ErrorCode.ILLEGAL_GENERATION]] as const) {
    const topics = [{ id, partitions: [{ partition, offset: 9, leaderEpoch: 0, metadata: null }] }]
    const sent = kit.send({ kind: 'transaction-offset-commit', groupId: 'g', ...old, ...producer, topics })
    if (kit.waits(sent)) kit.reply()
    t.same(kit.respond('offsets-committed', sent).errorCodes, [errorCode])
  }
})

t.test('a static member passes its partitions to its successor', async t => {
  const kit = new MemberKit()
  const [a, b] = [kit.join('a', { instanceId: 'i' }), kit.join('b')]
  kit.run(a, b)
  const next = kit.join('next', { instanceId: 'i' })
  t.equal(next.errorCode, ErrorCode.UNRELEASED_INSTANCE_ID)
  t.equal(a.peek({ epoch: -2, instanceId: null }).epoch, -2)
  t.equal(a.peek().errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
  kit.takeOver()
  t.same(kit.run(b), ['t2 t3'])
  t.same(kit.run(next, b), halves)
  t.equal(a.peek({ epoch: -2 }).errorCode, ErrorCode.FENCED_INSTANCE_ID)
  t.same(kit.leave({ memberId: 'a', instanceId: 'i' }), [ErrorCode.FENCED_INSTANCE_ID])
  t.same(kit.leave({ memberId: '', instanceId: 'i' }, { memberId: 'x', instanceId: null }), [
    0,
    ErrorCode.UNKNOWN_MEMBER_ID
  ])
  t.same(kit.run(b), [all])
})

for (const fields of [{}, { topics: null, pattern: 't.*' }, share]) {
  t.test(`lagging metadata revokes nothing, but a deletion does: ${JSON.stringify(fields)}`, async t => {
    const kit = new MemberKit()
    const members = [kit.join('a', fields), kit.join('b', fields)]
    const before = kit.run(...members)
    t.same(before.join(' ').split(' ').sort().join(' '), all)
    for (const topics of [{}, { t: 1 }, { "t'": 2 }] as Array<Record<string, number>>) {
      kit.world.topics = topics
      kit.takeOver()
      t.same(kit.run(...members), before)
    }
    t.same(kit.checked, ['t'])
    kit.deliver({ kind: 'forget-topic', id })
    t.same(kit.run(...members), ["t'0", "t'1"])
  })
}

t.test('a position in a deleted topic is not committed for a new topic with its name', async t => {
  const kit = new MemberKit()
  const a = kit.join('a')
  const commit = (): number => kit.commit({ memberId: 'a', generation: a.epoch, topic: "t'" })
  kit.world.topics = { "t'": 1 }
  t.equal(commit(), 0)
  kit.deliver({ kind: 'forget-topic', id })
  t.same([kit.run(a), kit.committed()], [["t'0"], []])
  t.same([commit(), kit.committed()], [0, ["t'-0=5"]])
})

t.test('a pattern follows the topics and the rights of each member', async t => {
  const kit = new MemberKit()
  kit.world.topics = { t: 2, other: 1 }
  kit.world.denied.push('a top', 'b top')
  const [a, b] = [kit.join('a', { topics: [], pattern: 't.*' }), kit.join('b', { topics: [], pattern: 't.*' })]
  t.same(kit.run(a, b), ['t0', 't1'])
  kit.world.topics = { t: 2, top: 1, two: 2, other: 1 }
  t.same(kit.run(a, b), ['t0 two0', 't1 two1'])
  kit.world.areAclsCurrent = false
  kit.world.denied.push('a two')
  t.same(kit.run(a, b), ['t0 two0', 't1 two1'])
  kit.world.areAclsCurrent = true
  t.same(kit.run(a, b), ['t0 t1', 'two0 two1'])
  const { members } = kit.ask('groups-described', { kind: 'describe-groups', groupIds: ['g'] }).groups[0]!
  t.same(members.map(({ metadata }) => [...subscribedTopics(metadata)!]), [['t'], ['two']])
  b.beat({ pattern: '', topics: ['other'] })
  t.same(kit.run(a, b), ['t0 t1', 'other0'])
})

t.test('a long pattern works at every coordinator', async t => {
  const kit = new MemberKit()
  kit.world.topics = { 'prod.eu-west.team99.x': 1, other: 1 }
  const pattern = Array.from({ length: 100 }, (_, index) => `(^prod\\.eu-west\\.team${index}\\..*)`).join('|')
  const a = new TestMember(kit, 'a', { topics: [], pattern })
  t.same(kit.run(a), ['prod.eu-west.team99.x0'])
  kit.takeOver()
  t.same(kit.run(a), ['prod.eu-west.team99.x0'])
})

t.test('the interval of a rebalance grows while responses or commits are slow', async t => {
  const { kit, a, b } = pair()
  const intervalAfter = (ms: number): number => {
    kit.advance(ms)
    a.peek({ epoch: 0 })
    return b.peek().intervalMs
  }
  t.same([510, 600, 800, 4000].map(intervalAfter), [500, 800, 800, 5000])
  for (let round = 0; round < 12; round++) intervalAfter(5000)
  t.equal(intervalAfter(0), 500, 'the delay is forgotten')
  kit.commits = false
  new TestMember(kit, 'c').send()
  kit.advance(400)
  kit.commitAll()
  t.equal(b.peek().intervalMs, 1700)
  t.same([2400, 9000].map(intervalMsMin => b.peek({ intervalMsMin }).intervalMs), [2400, 5000])
})

t.test('an empty group changes its protocol, and keeps its offsets', async t => {
  const kit = new MemberKit()
  kit.commit()
  const { memberId } = kit.enter()
  const a = kit.join('a')
  t.equal(a.errorCode, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  kit.leave({ memberId, instanceId: null })
  t.same(kit.run(a), [all])
  t.equal(kit.ask('joined', joinFields()).errorCode, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  a.beat({ epoch: -1 })
  t.equal(kit.join('s', share).errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  kit.sync(kit.respond('joined', kit.enter().joining))
  kit.takeOver()
  t.same([kit.listed(), kit.committed()], [['g classic Stable'], ['t-0=5']])
})

t.test('offsets that members read are neither deleted nor expired', async t => {
  const kit = new MemberKit({ offsetsRetentionMs: 10_000 })
  for (const topic of ['t', 'old']) kit.commit({ topic })
  const a = kit.join('a', { topics: [], pattern: 't' })
  for (let round = 0; round < 25; round++) kit.run(a)
  kit.send({ kind: 'offset-delete', groupId: 'g', topics: [{ id, name: 't', partitions: [0] }] })
  kit.send({ kind: 'delete-groups', groupIds: ['g'] })
  t.same(kit.committed(), ['t-0=5'])
  t.match(kit.ask('committed-listed', { kind: 'list-committed' }).groups, [{
    members: 1,
    subscribed: ['t']
  }])
})

t.test('a share group shares partitions, serves no other type, and never expires', async t => {
  const kit = new MemberKit()
  kit.world.topics = { t: 1 }
  const members = ['a', 'b', 'c'].map(name => kit.join(name, { ...share, topics: ['t', 'u'] }))
  t.same(kit.run(...members), ['t0', 't0', 't0'])
  kit.world.topics = { t: 3, u: 1 }
  t.same(kit.run(...members), ['t0 u0', 't1 u0', 't2 u0'])
  kit.takeOver()
  const { roster } = kit.log.table.groups.get('g')!
  t.same([...roster!.firstCounts], [['t', 1], ['u', 0]], 'later partitions are read from their start')
  t.equal(roster!.membersOn('u' as TopicId, 0), 3)
  kit.advance(8 * 24 * 3_600_000)
  t.same([kit.listed({ types: ['Share'] }), kit.listed({ types: ['consumer'] })], [['g share Empty'], []])
  t.same([kit.join('d').errorCode, kit.commit()], [ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.GROUP_ID_NOT_FOUND])
  t.equal(kit.ask('joined', joinFields()).errorCode, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  kit.send({ kind: 'delete-groups', groupIds: ['g'] })
  t.equal(kit.coordinator.usage.bytes, 0)
})

t.test('invalid heartbeats and those beyond a limit leave nothing behind', async t => {
  const cases: Array<[keyof typeof ErrorCode, Fields, ConstructorParameters<typeof MemberKit>[0]?]> = [
    ['INVALID_REQUEST', { groupId: '' }],
    ['INVALID_REQUEST', { instanceId: 'i'.repeat(40_000) }],
    ['INVALID_REQUEST', { topics: null }],
    ['INVALID_REQUEST', { owned: null }],
    ['INVALID_REQUEST', { rebalanceTimeoutMs: null }],
    ['INVALID_REQUEST', { epoch: -3 }],
    ['INVALID_REQUEST', { ...share, topics: [] }],
    ['UNKNOWN_MEMBER_ID', { groupId: 'h', epoch: 1 }],
    ['UNSUPPORTED_ASSIGNOR', { assignor: 'simple' }],
    ['INVALID_REGULAR_EXPRESSION', { pattern: '(' }],
    ['INVALID_REGULAR_EXPRESSION', { pattern: 'b' }, { patternsMax: 1 }],
    ['GROUP_MAX_SIZE_REACHED', {}, { membersMax: 1 }],
    ['COORDINATOR_NOT_AVAILABLE', { pattern: 'b' }, { allPatternsMax: 1 }],
    ['COORDINATOR_NOT_AVAILABLE', {}, { allMembersMax: 1 }],
    ['COORDINATOR_NOT_AVAILABLE', { groupId: 'h' }, { groupsMax: 1 }],
    ['COORDINATOR_NOT_AVAILABLE', {}, { bytesMax: 1600 }]
  ]
  for (const [error, fields, config] of cases) {
    const kit = new MemberKit(config)
    const a = kit.join('a', { pattern: 'a' })
    const { usage } = kit.coordinator
    t.same(
      [kit.join('b', fields).errorCode, kit.coordinator.usage, kit.run(a)],
      [ErrorCode[error], usage, [all]],
      error
    )
  }
})

t.test('a revocation has its whole timeout, whatever the member changes and however slow the log is', async t => {
  const { kit, a } = pair()
  a.beat()
  kit.advance(4000)
  kit.commits = false
  a.send({ owned: null, rackId: 'other' })
  kit.advance(1000)
  kit.commits = true
  kit.commitAll()
  kit.advance(5999)
  t.equal(kit.coordinator.memberCount, 2)
  kit.advance(1)
  t.equal(kit.coordinator.memberCount, 1)
})

t.test('only a transaction that names no member at all may commit without one', async t => {
  const { kit } = pair()
  const topics = [{ id, partitions: [{ partition: 0, offset: 9, leaderEpoch: 0, metadata: null }] }]
  const producer = { transactionalId: 'x', producerId: 1, epoch: 0, connection: kit.now, adds: true }
  const anonymous = { groupId: 'g', generation: -1, memberId: '', instanceId: null }
  const errorCodes = [{}, { generation: 0 }, { memberId: 'x' }, { instanceId: 'i' }].flatMap(fields => {
    const sent = kit.send({ kind: 'transaction-offset-commit', ...anonymous, ...producer, topics, ...fields })
    kit.reply()
    return kit.respond('offsets-committed', sent).errorCodes
  })
  t.same(errorCodes, [0, ...Array(3).fill(ErrorCode.UNKNOWN_MEMBER_ID)])
})

t.test('an empty consumer group takes commits without a member, and needs the newest snapshot format', async t => {
  const kit = new MemberKit()
  kit.join('a').beat({ epoch: -1 })
  t.same([kit.commit(), kit.log.table.form], [0, 'groups-3'])
})
