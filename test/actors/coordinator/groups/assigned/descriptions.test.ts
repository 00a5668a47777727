/** What operators and partition leaders learn about consumer groups and share groups. */
import t from 'tap'
import type { GroupMembers } from '../../../../../src/actors/coordinator/groups/assigned/messages.ts'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { ErrorCode } from '../../../../../src/protocol/domain/error-code.ts'
import { labels, MemberKit, TestMember } from './member-kit.ts'

const describe = (kit: MemberKit, ...groupIds: string[]) =>
  kit.ask('members-described', { kind: 'describe-members', type: 'consumer', groupIds }).groups

t.test('a description has the partitions that each member holds, revokes and should have', async t => {
  const kit = new MemberKit()
  const a = kit.join('a')
  kit.advance(1000)
  kit.join('b')
  a.beat()
  const { state, members } = describe(kit, 'g')[0] as GroupMembers
  t.same(
    [state, members.map(({ assigned, revoking, target }) => [assigned, revoking, target].map(labels))],
    ['Reconciling', [[['t0', 't1'], ['t2', 't3'], ['t0', 't1']], [[], [], ['t2', 't3']]]]
  )
  kit.join('s', { type: 'share', groupId: 'shared' })
  const { GROUP_ID_NOT_FOUND: notFound, INVALID_GROUP_ID: invalid } = ErrorCode
  t.match(describe(kit, 'shared', 'none', ''), [notFound, notFound, invalid].map(errorCode => ({ errorCode })))
})

t.test('the group uses the assignor that most members ask for, and has none while it is empty', async t => {
  const kit = new MemberKit()
  const protocolName = (): string =>
    kit.ask('groups-described', { kind: 'describe-groups', groupIds: ['g'] }).groups[0]!.protocolName
  const names: string[] = []
  const members = [null, 'range', 'uniform'].map((assignor, index) => {
    const member = kit.join(`m${index}`, { assignor })
    names.push(protocolName())
    return member
  })
  for (const member of members) member.beat({ epoch: -1 })
  t.same([...names, protocolName()], ['uniform', 'range', 'uniform', ''])
})

t.test('a member gets an id only with its join', async t => {
  const member = new TestMember(new MemberKit(), '')
  t.match(member.peek(), { errorCode: ErrorCode.NONE, memberId: /^[0-9a-f]{32}$/ })
  t.equal(member.peek({ epoch: 1 }).errorCode, ErrorCode.INVALID_REQUEST)
})

t.test('a member is told its partitions in ascending order', async t => {
  const kit = new MemberKit()
  const [a, b] = [kit.join('a'), kit.join('b')]
  kit.run(a, b)
  a.beat({ epoch: -1 })
  kit.run(b)
  t.same(b.owned[0]!.partitions, [0, 1, 2, 3])
})

t.test('a leader may open the share state of a topic that a member holds or subscribes to', async t => {
  const kit = new MemberKit()
  kit.world.topics = { t: 1, u: 1, v: 1 }
  const opens = (): string[] =>
    (['t', 'u', 'v'] as TopicId[]).filter(topicId =>
      kit.ask('share-state-opened', { kind: 'open-share-state', groupId: 'g', topicId, partition: 0 }).errorCode === 0
    )
  const a = kit.join('a', { type: 'share' })
  a.beat({ topics: ['u'] })
  t.same([labels(a.owned), opens()], [['t0'], ['t', 'u']])
  t.same([kit.run(a), opens()], [['u0'], ['u']])
})

t.test("the metrics get a share group's order and losses, and its members get stand-ins", async t => {
  const kit = new MemberKit()
  kit.send({ kind: 'reset-share-offsets', groupId: 'g', topics: [['t' as TopicId, [[0, 3]]]] })
  const [a, b] = [kit.join('a', { type: 'share' }), kit.join('b', { type: 'share' })]
  kit.run(a, b)
  b.beat({ isStopping: true })
  t.same(kit.run(a, b), ['t0 t1 t2 t3', ''])
  t.match(kit.ask('committed-listed', { kind: 'list-committed' }).groups, [
    { members: 2, isOrdered: false, lostCount: 0, topics: [{ id: 't', offsets: [[0, 3, 0]] }] }
  ])
})
