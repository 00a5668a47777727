import t from 'tap'
import { GroupTable } from '../../../../src/actors/coordinator/groups/group-table.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { TopicId } from '../../../../src/base/ids.ts'
import { objectBytes } from '../../../../src/actors/coordinator/groups/member.ts'
import { encode } from '../../../../src/base/encoding/msgpack.ts'
import { GroupKit } from './group-kit.ts'
import { LogKit } from './log-kit.ts'

const t0 = 't' as TopicId

function consumerMetadata (...topics: string[]): Uint8Array {
  const parts = topics.map(topic => Buffer.from([0, topic.length, ...Buffer.from(topic)]))
  return Buffer.concat([Buffer.from([0, 3, 0, 0, 0, topics.length]), ...parts, Buffer.from([255, 255, 255, 255])])
}

/** A stable group of one member that reads the topic `read`. */
function consumer (kit: GroupKit): { memberId: string, generation: number } {
  const { joining } = kit.enter({ protocols: [{ name: 'range', metadata: consumerMetadata('read') }] })
  const joined = kit.respond('joined', joining)
  kit.sync(joined)
  return joined
}

t.test('one commit, and all that is kept, have a size that can be sent', t => {
  const kit = new LogKit({ entryBytesMax: 10_000, bytesMax: 100_000 })
  const commit = (metadata: string, ...partitions: number[]): readonly number[] =>
    kit.ask('offsets-committed', {
      kind: 'offset-commit',
      groupId: 'g',
      generation: -1,
      memberId: '',
      instanceId: null,
      topics: [{
        id: t0,
        partitions: partitions.map(partition => ({ partition, offset: 5, leaderEpoch: 1, metadata }))
      }]
    }).errorCodes
  const large = 'm'.repeat(4000)
  for (const partition of [0, 1, 2, 3]) t.same(commit(large, partition), [0])
  t.same(
    commit(large, 0, 1, 2, 3),
    [0, 0, ErrorCode.INVALID_COMMIT_OFFSET_SIZE, ErrorCode.INVALID_COMMIT_OFFSET_SIZE],
    'also of what is there already'
  )
  t.ok(Math.max(...kit.log.entries.map(entry => encode(entry).length)) <= 10_000)
  let partition = 4
  while (commit('€'.repeat(1000), partition)[0] === 0) partition++
  t.ok(partition > 20)
  const { groups, usage } = kit.log.table
  t.equal(usage.bytes - groups.get('g')!.offsets.bytes, objectBytes + 1)
  t.ok(encode(kit.log.table.snapshot()).length <= 100_000)
  t.end()
})

t.test('a consumer without a group commits and finds its offsets', t => {
  const kit = new GroupKit()
  t.same(kit.committed(), [])
  t.equal(kit.commit({ offset: 7, metadata: 'note' }), 0)
  t.equal(kit.commit({ partition: 2, offset: 8 }), 0)
  t.equal(kit.commit({ topic: 'u', offset: 9 }), 0)
  t.same(kit.committed(), ['t-0=7', 't-2=8', 'u-0=9'])
  const { groups } = kit.ask('offsets-fetched', {
    kind: 'offset-fetch',
    groups: [
      { groupId: 'g', topics: [{ id: t0, partitions: [0, 1] }], isPartial: false },
      { groupId: 'g', topics: [{ id: t0, partitions: [0] }], isPartial: false },
      { groupId: 'g', topics: [{ id: t0, partitions: [0] }], isPartial: true },
      { groupId: 'none', topics: [{ id: t0, partitions: [0] }], isPartial: false },
      { groupId: 'none', topics: null, isPartial: false }
    ]
  })
  const found = { partition: 0, offset: 7, leaderEpoch: 3, metadata: 'note', errorCode: 0 }
  const nothing = { offset: -1, leaderEpoch: -1, metadata: '', errorCode: 0 }
  t.same(groups, [
    {
      groupId: 'g',
      errorCode: 0,
      topics: [{ id: t0, partitions: [found, { partition: 1, ...nothing }] }],
      others: ['u']
    },
    { groupId: 'g', errorCode: 0, topics: [{ id: t0, partitions: [found] }], others: [] },
    { groupId: 'g', errorCode: 0, topics: [{ id: t0, partitions: [found] }], others: ['u'] },
    { groupId: 'none', errorCode: 0, topics: [{ id: t0, partitions: [{ partition: 0, ...nothing }] }], others: [] },
    { groupId: 'none', errorCode: 0, topics: [], others: [] }
  ])
  t.equal(kit.state(), 'Empty')
  t.end()
})

t.test('while there are members only they commit, under their generation', t => {
  const kit = new GroupKit()
  const { memberId, generation } = consumer(kit)
  t.equal(kit.commit({ memberId, generation }), 0)
  t.equal(kit.commit({ memberId, generation: generation + 1 }), ErrorCode.ILLEGAL_GENERATION)
  t.equal(kit.commit({ memberId: 'x', generation }), ErrorCode.UNKNOWN_MEMBER_ID)
  t.equal(kit.commit(), ErrorCode.UNKNOWN_MEMBER_ID)
  t.equal(kit.commit({ groupId: 'none', generation: 1, memberId }), ErrorCode.ILLEGAL_GENERATION)
  const b = kit.enter()
  t.equal(kit.commit({ memberId, generation, offset: 6 }), 0, 'the old generation commits until it joins the next')
  const joined = kit.respond('joined', kit.sendJoin({ memberId }))
  t.equal(kit.commit({ memberId, generation: joined.generation }), ErrorCode.REBALANCE_IN_PROGRESS)
  kit.leave({ memberId, instanceId: null }, { memberId: b.memberId, instanceId: null })
  t.equal(kit.commit({ offset: 7 }), 0)
  t.same(kit.committed(), ['t-0=7'])
  t.end()
})

t.test('bounds', t => {
  const kit = new GroupKit({ offsetMetadataBytesMax: 4, committedPartitionsMax: 2 })
  t.equal(kit.commit({ metadata: 'four' }), 0)
  t.equal(kit.commit({ metadata: 'fünf' }), ErrorCode.OFFSET_METADATA_TOO_LARGE)
  t.equal(kit.commit({ partition: 1 }), 0)
  t.equal(kit.commit({ groupId: 'other' }), ErrorCode.INVALID_COMMIT_OFFSET_SIZE)
  t.equal(kit.commit({ partition: 1, offset: 6 }), 0, 'a partition that is there can go on')
  const small = new GroupKit({ bytesMax: 2_000 })
  t.equal(small.commit({ metadata: 'x'.repeat(2_001) }), ErrorCode.INVALID_COMMIT_OFFSET_SIZE)
  t.equal(small.commit(), 0)
  t.equal(small.commit({ metadata: 'x'.repeat(2_001) }), ErrorCode.INVALID_COMMIT_OFFSET_SIZE)
  t.end()
})

t.test('offsets of an empty group are forgotten after a while without commits', t => {
  const kit = new GroupKit({ offsetsRetentionMs: 1_000_000 })
  kit.commit()
  kit.advance(900_000)
  kit.commit({ offset: 6 })
  kit.advance(900_000)
  t.same(kit.committed(), ['t-0=6'])
  consumer(kit)
  kit.advance(100_001 + 10_000)
  t.same(kit.committed(), ['t-0=6'], 'a member came in between')
  kit.advance(1_000_000)
  t.equal(kit.coordinator.groupCount, 0)
  t.same(kit.coordinator.usage, { bytes: 0, committedPartitions: 0, members: 0 })
  t.end()
})

t.test('when the date is moved, all that is over goes at once', t => {
  const kit = new LogKit({ offsetsRetentionMs: 1_000_000 })
  kit.checkInterval = 500
  for (let i = 0; i < 1500; i++) kit.commit({ groupId: `g${i}` })
  const follow = (): boolean => kit.coordinator.followDate(kit.outbox, kit.now)
  t.ok(follow())
  t.notOk(follow(), 'nothing is over')
  t.equal(kit.coordinator.groupCount, 1500)
  kit.now += 1_000_001
  kit.commits = false
  t.ok(follow())
  t.ok(follow(), 'the log has not taken it yet')
  kit.commits = true
  kit.commitAll()
  t.equal(kit.coordinator.groupCount, 500, 'so many at a time')
  let rounds = 0
  while (follow() && rounds < 10) {
    rounds++
    kit.commitAll()
  }
  t.same([kit.coordinator.groupCount, rounds], [0, 1])
  t.end()
})

t.test('offsets of a topic that no member reads any more expire', t => {
  const kit = new LogKit({ offsetsRetentionMs: 1_000_000 })
  const advance = (ms: number): void => {
    for (let left = ms; left > 0; left -= 5_000) {
      kit.advance(5_000)
      if (kit.heartbeat(member) !== 0) throw new Error('the member is gone')
    }
  }
  const { memberId, generation } = consumer(kit)
  const member = { memberId, generation }
  for (const topic of ['read', 'left', 'late']) kit.commit({ ...member, topic })
  advance(900_000)
  kit.commit({ ...member, topic: 'late' })
  kit.takeOver()
  t.same(kit.committed(), ['read-0=5', 'left-0=5', 'late-0=5'])
  advance(200_000)
  t.same(kit.committed(), ['read-0=5', 'late-0=5'])
  advance(700_000)
  kit.commits = false
  const committing = kit.send({
    kind: 'offset-commit',
    groupId: 'g',
    ...member,
    instanceId: null,
    topics: [{ id: 'late' as TopicId, partitions: [{ partition: 0, offset: 6, leaderEpoch: 1, metadata: null }] }]
  })
  advance(150_000)
  t.same(kit.log.pending.flatMap(({ entries }) => entries.map(({ kind }) => kind)).slice(0, 2), [
    'offsets',
    'offsets-expired'
  ])
  kit.commits = true
  kit.commitAll()
  t.notOk(kit.waits(committing))
  t.same(kit.committed(), ['read-0=5', 'late-0=6'], 'a commit that was under way keeps them')
  advance(1_100_000)
  t.same(kit.committed(), ['read-0=5'])
  t.end()
})

t.test('nothing expires while a group rebalances, or while nobody knows what its members read', t => {
  const old = (): LogKit => {
    const kit = new LogKit({ offsetsRetentionMs: 1_000_000, sessionTimeoutMaxMs: 1e9 })
    kit.commit()
    return kit
  }
  const slow = { sessionTimeoutMs: 1e9, rebalanceTimeoutMs: 1e9 }
  for (const protocol of [
    { protocolType: 'connect', metadata: consumerMetadata('read') },
    { protocolType: 'consumer', metadata: Uint8Array.of(1) }
  ]) {
    const kit = old()
    const { joining } = kit.enter({
      ...slow,
      protocolType: protocol.protocolType,
      protocols: [{ name: 'range', metadata: protocol.metadata }]
    })
    kit.sync(kit.respond('joined', joining))
    kit.advance(2_000_000)
    t.same([kit.state(), ...kit.committed()], ['Stable', 't-0=5'], protocol.protocolType)
  }
  const kit = old()
  const protocols = [{ name: 'range', metadata: consumerMetadata('read') }]
  const joined = kit.respond('joined', kit.enter({ ...slow, protocols }).joining)
  kit.advance(2_000_000)
  t.same([kit.state(), ...kit.committed()], ['CompletingRebalance', 't-0=5'])
  kit.sync(joined)
  kit.advance(60_000)
  t.same([kit.state(), ...kit.committed()], ['Stable'])
  t.end()
})

t.test('a group without members loses offsets by topic, none before its last member has been gone as long', t => {
  const kit = new LogKit({ offsetsRetentionMs: 1_000_000 })
  for (const topic of ['t', 'read']) kit.commit({ topic })
  kit.advance(500_000)
  const { memberId } = consumer(kit)
  kit.leave({ memberId, instanceId: null })
  kit.advance(600_000)
  kit.commit({ topic: 'read', offset: 6 })
  t.same(kit.committed(), ['t-0=5', 'read-0=6'])
  kit.advance(500_000)
  t.same(kit.committed(), ['read-0=6'])
  t.end()
})

t.test('offsets are deleted unless a member reads the topic', t => {
  const kit = new GroupKit()
  const remove = (...names: string[]) =>
    kit.ask('offsets-deleted', {
      kind: 'offset-delete',
      groupId: 'g',
      topics: names.map(name => ({ id: name as TopicId, name, partitions: [0, 1] }))
    })
  t.equal(remove('t').errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  kit.commit({ topic: 't' })
  kit.commit({ topic: 'read' })
  const { memberId } = consumer(kit)
  const { topics } = remove('t', 'read')
  t.same(topics.map(({ partitions }) => partitions.map(({ errorCode }) => errorCode)), [
    [0, 0],
    [ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC, ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC]
  ])
  t.same(kit.committed(), ['read-0=5'])
  kit.leave({ memberId, instanceId: null })
  t.equal(remove('read').errorCode, 0)
  t.same(kit.committed(), [])
  t.equal(kit.coordinator.usage.committedPartitions, 0)
  kit.sendJoin({ protocolType: 'connect', memberIdRequired: false })
  t.equal(remove('t').errorCode, ErrorCode.NON_EMPTY_GROUP)
  t.end()
})

t.test('a member whose metadata nobody understands may read anything', t => {
  const kit = new GroupKit()
  kit.commit()
  const { joining } = kit.enter({ protocols: [{ name: 'range', metadata: Uint8Array.of(0, 1, 0, 0, 0, 9, 0, 200) }] })
  kit.sync(kit.respond('joined', joining))
  const { topics } = kit.ask('offsets-deleted', {
    kind: 'offset-delete',
    groupId: 'g',
    topics: [{ id: t0, name: 't', partitions: [0] }]
  })
  t.equal(topics[0]!.partitions[0]!.errorCode, ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC)
  t.end()
})

t.test('a deleted topic takes its offsets along', t => {
  const kit = new GroupKit()
  for (const groupId of ['g', 'h']) for (const topic of ['t', 'u']) kit.commit({ groupId, topic })
  kit.deliver({ kind: 'forget-topic', id: t0 })
  t.same(kit.committed('g'), ['u-0=5'])
  t.same(kit.committed('h'), ['u-0=5'])
  t.end()
})

t.test('groups are listed, filtered and deleted', t => {
  const kit = new GroupKit()
  const { memberId } = consumer(kit)
  kit.commit({ groupId: 'simple' })
  const list = (states: string[] = [], types: string[] = []) =>
    kit.ask('groups-listed', { kind: 'list-groups', states, types }).groups
  t.same(list(), [
    { groupId: 'g', protocolType: 'consumer', state: 'Stable', type: 'classic' },
    { groupId: 'simple', protocolType: '', state: 'Empty', type: 'classic' }
  ])
  t.same(list(['empty', 'dead']).map(({ groupId }) => groupId), ['simple'])
  t.same(list(['STABLE'], ['Classic']).map(({ groupId }) => groupId), ['g'])
  t.same(list([], ['consumer']), [])
  const remove = () =>
    kit.ask('groups-deleted', { kind: 'delete-groups', groupIds: ['g', 'simple', 'none'] }).groups.map((
      { errorCode }
    ) => errorCode)
  t.same(remove(), [ErrorCode.NON_EMPTY_GROUP, 0, ErrorCode.GROUP_ID_NOT_FOUND])
  kit.leave({ memberId, instanceId: null })
  t.same(remove(), [0, ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.GROUP_ID_NOT_FOUND])
  t.same(kit.coordinator.usage, { bytes: 0, committedPartitions: 0, members: 0 })
  t.equal(kit.timers.size, 0)
  t.end()
})

t.test('all offsets are listed, with the topics that members read', t => {
  const kit = new GroupKit()
  const { memberId, generation } = consumer(kit)
  for (const topic of ['read', 'left']) kit.commit({ memberId, generation, topic, partition: 3, offset: 8 })
  for (const partition of [0, 1, 2]) kit.commit({ groupId: 'alone', topic: 'read', partition })
  const list = (): object => kit.ask('committed-listed', { kind: 'list-committed' })
  const g = {
    groupId: 'g',
    members: 1,
    subscribed: ['read'],
    topics: [{ id: 'read', offsets: [[3, 8]] }, { id: 'left', offsets: [[3, 8]] }]
  }
  const alone = {
    groupId: 'alone',
    members: 0,
    subscribed: null,
    topics: [{ id: 'read', offsets: [[0, 5], [1, 5], [2, 5]] }]
  }
  t.match(list(), { groups: [g, alone] })
  kit.leave({ memberId, instanceId: null })
  t.match(list(), { groups: [{ ...g, members: 0, subscribed: null }, alone] }, 'a later member may read all of them')
  t.end()
})

t.test('a listed group is idle since its last member or commit', t => {
  const kit = new GroupKit()
  const { memberId, generation } = consumer(kit)
  kit.commit({ memberId, generation, topic: 'read' })
  const idleMs = (): number => kit.ask('committed-listed', { kind: 'list-committed' }).groups[0]!.idleMs
  kit.advance(1000)
  t.equal(idleMs(), 0)
  kit.leave({ memberId, instanceId: null })
  kit.advance(5000)
  t.equal(idleMs(), 5000)
  kit.commit({ topic: 'read' })
  kit.advance(2000)
  t.equal(idleMs(), 2000)
  t.end()
})

t.test('generation 0 is a generation, and needs a member', async t => {
  const kit = new GroupKit()
  t.equal(kit.commit({ generation: 0 }), ErrorCode.ILLEGAL_GENERATION)
  kit.sendJoin()
  t.equal(kit.commit({ generation: 0 }), ErrorCode.UNKNOWN_MEMBER_ID)
})

t.test('offsets and groups expire exactly after their retention, and other checks write nothing', async t => {
  const kit = new LogKit({ offsetsRetentionMs: 120_000 })
  for (const groupId of ['g', 'h']) kit.commit({ groupId })
  kit.advance(1)
  kit.commit({ topic: 'later' })
  kit.advance(119_998)
  t.equal(kit.log.entries.length, 3)
  kit.advance(1)
  t.same([kit.committed(), kit.state('h')], [['later-0=5'], 'Dead'])
})

t.test('requests that change no offset write nothing', async t => {
  const kit = new LogKit({ offsetsRetentionMs: 1000 })
  const { memberId, generation } = consumer(kit)
  kit.commit({ memberId, generation, topic: 'read' })
  const { length } = kit.log.entries
  kit.commit({ memberId: 'stranger', generation })
  kit.send({ kind: 'offset-delete', groupId: 'g', topics: [{ id: t0, name: 't', partitions: [] }] })
  kit.advance(2000)
  kit.deliver({ kind: 'topics-named', names: [['read' as TopicId, 'read']] })
  t.equal(kit.log.entries.length, length)
})

t.test('that a group has begun outlasts its topics and a snapshot, but not the deletion of its offsets', t => {
  const [table, copy] = [new GroupTable(), new GroupTable()]
  const commit = { kind: 'offsets', id: 'g', at: 1, topics: [[t0, [[0, 5, -1, '']]]] } as const
  table.apply(commit)
  t.equal(table.form, 'groups-1')
  for (const id of ['g', 'missing']) table.apply({ kind: 'begun', id })
  table.apply({ kind: 'topic-gone', id: t0 })
  copy.restore(table.snapshot())
  t.same([copy.form, [...copy.groups.keys()], copy.groups.get('g')!.hasBegun], ['groups-4', ['g'], true])
  copy.apply(commit)
  copy.apply({ kind: 'offsets-gone', id: 'g', topics: [[t0, [0]]] })
  t.same([copy.form, copy.groups.get('g')!.hasBegun], ['groups-1', false])
  t.end()
})
