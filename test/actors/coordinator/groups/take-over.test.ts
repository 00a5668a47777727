/** Groups in a log: no reply reveals uncommitted state, and the next coordinator continues from the committed state. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { TopicId } from '../../../../src/base/ids.ts'
import type { Joined } from '../../../../src/actors/coordinator/groups/messages.ts'
import { noCatalog, joinFields, text } from './group-kit.ts'
import { LogKit } from './log-kit.ts'

const { REBALANCE_IN_PROGRESS, UNKNOWN_MEMBER_ID, ILLEGAL_GENERATION } = ErrorCode

/** Two members in one stable generation; `a` leads. */
function pair (kit = new LogKit()): { kit: LogKit, a: Joined, b: Joined } {
  const first = kit.enter()
  const second = kit.enter()
  const again = kit.sendJoin({ memberId: first.memberId })
  const [a, b] = [kit.respond('joined', again), kit.respond('joined', second.joining)]
  kit.sync(b)
  kit.sync(a, { [a.memberId]: 'for a', [b.memberId]: 'for b' })
  return { kit, a, b }
}

const commitOf = ({ memberId, generation }: Joined, offset: number) => ({
  kind: 'offset-commit' as const,
  groupId: 'g',
  generation,
  memberId,
  instanceId: null,
  topics: [{ id: 't' as TopicId, partitions: [{ partition: 0, offset, leaderEpoch: 1, metadata: null }] }]
})

t.test('each answer of a rebalance waits until what it tells of is committed', t => {
  const kit = new LogKit()
  kit.commits = false
  const { memberId } = kit.ask('joined', joinFields())
  const joining = kit.sendJoin({ memberId })
  t.ok(kit.waits(joining), 'the generation')
  kit.commitAll()
  const joined = kit.respond('joined', joining)
  const syncing = kit.sync(joined, { [memberId]: 'all' })
  t.ok(kit.waits(syncing), 'the assignment')
  kit.commitAll()
  t.equal(text(kit.respond('synced', syncing).assignment), 'all')
  const committing = kit.send(commitOf(joined, 7))
  t.ok(kit.waits(committing), 'an offset')
  kit.commitAll()
  t.equal(kit.respond('offsets-committed', committing).errorCodes[0], 0)
  const leaving = kit.send({ kind: 'leave-group', groupId: 'g', members: [{ memberId, instanceId: null }] })
  t.ok(kit.waits(leaving), 'the end')
  kit.commitAll()
  t.equal(kit.respond('left', leaving).errorCode, 0)
  const deleting = kit.send({ kind: 'delete-groups', groupIds: ['g'] })
  t.ok(kit.waits(deleting), 'the deletion')
  kit.commitAll()
  t.same(kit.respond('groups-deleted', deleting).groups, [{ groupId: 'g', errorCode: 0 }])
  t.same(kit.log.entries.map(({ kind }) => kind), ['group', 'assigned', 'offsets', 'group', 'gone'])
  t.same(kit.coordinator.usage, { bytes: 0, committedPartitions: 0, members: 0 })
  t.end()
})

t.test('what comes for a group while its step waits for the log is handled after it, in order', t => {
  const { kit, a, b } = pair()
  kit.commits = false
  const [again, andB] = [kit.sendJoin({ memberId: a.memberId }), kit.sendJoin({ memberId: b.memberId })]
  const committing = kit.send(commitOf(a, 7))
  const beating = kit.send({
    kind: 'heartbeat',
    groupId: 'g',
    generation: a.generation,
    memberId: a.memberId,
    instanceId: null
  })
  const other = kit.send(commitOf({ ...a, memberId: '', generation: -1 }, 7))
  t.ok([again, andB, committing, beating, other].every(each => kit.waits(each)))
  kit.commitAll()
  t.equal(kit.respond('joined', again).generation, a.generation + 1)
  t.equal(kit.respond('offsets-committed', committing).errorCodes[0], ILLEGAL_GENERATION)
  t.equal(kit.respond('heartbeat-taken', beating).errorCode, ILLEGAL_GENERATION)
  t.equal(kit.respond('offsets-committed', other).errorCodes[0], UNKNOWN_MEMBER_ID)
  t.end()
})

t.test('so many requests wait, and no more', t => {
  const { kit, a } = pair(new LogKit({ waitingMax: 2 }))
  kit.commits = false
  kit.sync(a, { [a.memberId]: 'nothing new' })
  kit.leave({ memberId: a.memberId, instanceId: null })
  const busy = kit.sendJoin({ memberId: a.memberId })
  t.equal(kit.respond('joined', busy).errorCode, UNKNOWN_MEMBER_ID)
  kit.advance(60_000)
  t.equal(kit.log.pending.length, 1, 'the rebalance ends without anybody')
  const beats = [1, 2, 3].map(() =>
    kit.send({ kind: 'heartbeat', groupId: 'g', generation: a.generation, memberId: a.memberId, instanceId: null })
  )
  t.same(beats.map(beat => kit.isSentOn(beat)), [false, false, true])
  kit.commitAll()
  t.same(beats.map(beat => kit.waits(beat)), [false, false, false])
  t.end()
})

t.test('commits do not wait for one another', t => {
  const { kit, a, b } = pair()
  kit.commits = false
  const commits = [kit.send(commitOf(a, 1)), kit.send(commitOf(b, 2)), kit.send(commitOf(a, 3))]
  t.equal(kit.log.pending.length, 3)
  kit.commitOne()
  t.same(commits.map(commit => kit.waits(commit)), [false, true, true])
  kit.commits = true
  t.same(kit.committed(), ['t-0=3'])
  t.end()
})

t.test('time spent waiting for the log does not count against the members', t => {
  const { kit, a, b } = pair()
  kit.commits = false
  const joins = [a, b].map(({ memberId }) => kit.sendJoin({ memberId }))
  kit.advance(600_000)
  kit.commits = true
  kit.commitAll()
  kit.advance(9_000)
  t.same(joins.map(joining => kit.heartbeat(kit.respond('joined', joining))), [0, 0])
  kit.advance(10_001)
  t.equal(kit.state(), 'Empty')
  t.end()
})

for (const kept of [0, 1]) {
  t.test(`1: a coordinator is deposed with an answer waiting, and its commit is ${kept === 0 ? 'lost' : 'there'}`, t => {
    const { kit, a } = pair()
    kit.send(commitOf(a, 5))
    kit.commits = false
    const committing = kit.send(commitOf(a, 6))
    kit.takeOver(kept)
    t.ok(kit.isSentOn(committing))
    kit.commits = true
    t.same(kit.committed(), [`t-0=${5 + kept}`])
    t.equal(kit.heartbeat(a), 0, 'the members stay')
    t.end()
  })
}

t.test('2: one that was deposed and does not know it answers no reads', t => {
  const { kit, a } = pair()
  kit.send(commitOf(a, 5))
  kit.commits = false
  const fetching = kit.send({ kind: 'offset-fetch', groups: [{ groupId: 'g', topics: null, isPartial: false }] })
  kit.advance(5_000)
  t.ok(kit.waits(fetching))
  kit.takeOver()
  t.ok(kit.isSentOn(fetching))
  t.end()
})

t.test('4: it dies between the generation and its assignment', t => {
  const { kit, a, b } = pair()
  kit.commits = false
  const joins = [a, b].map(({ memberId }) => kit.sendJoin({ memberId }))
  const late = kit.sendJoin({ memberId: a.memberId })
  kit.takeOver(1)
  t.ok([...joins, late].every(joining => kit.isSentOn(joining)), 'nobody is told of the generation')
  kit.commits = true
  t.equal(kit.state(), 'PreparingRebalance')
  t.equal(kit.heartbeat({ ...a, generation: a.generation + 1 }), REBALANCE_IN_PROGRESS)
  const again = [a, b].map(({ memberId }) => kit.sendJoin({ memberId }))
  t.same(
    again.map(joining => kit.respond('joined', joining).generation),
    [a.generation + 2, a.generation + 2],
    'which is given to nobody else'
  )
  t.equal(kit.respond('joined', again[0]!).leader, a.memberId)
  t.end()
})

t.test('it dies with the assignment under way: lost, all join again; committed, it holds', t => {
  for (const kept of [0, 1]) {
    const kit = new LogKit()
    const { memberId, joining } = kit.enter()
    const joined = kit.respond('joined', joining)
    kit.commits = false
    const syncing = kit.sync(joined, { [memberId]: 'all' })
    kit.takeOver(kept)
    t.ok(kit.isSentOn(syncing))
    kit.commits = true
    const { errorCode, assignment } = kit.respond('synced', kit.sync(joined))
    t.same([errorCode, text(assignment)], kept === 1 ? [0, 'all'] : [REBALANCE_IN_PROGRESS, ''])
  }
  t.end()
})

t.test('5: a member leaves, and the coordinator dies before the next generation: the new one waits for it until its session is over', t => {
  const { kit, a, b } = pair()
  t.same(kit.leave({ memberId: b.memberId, instanceId: null }), [0])
  t.equal(kit.heartbeat(a), REBALANCE_IN_PROGRESS)
  kit.takeOver()
  t.equal(kit.heartbeat(a), 0)
  kit.advance(9_999)
  kit.heartbeat(a)
  t.equal(kit.state(), 'Stable')
  kit.advance(2)
  t.equal(kit.heartbeat(a), REBALANCE_IN_PROGRESS)
  t.match(kit.respond('joined', kit.sendJoin({ memberId: a.memberId })), {
    generation: a.generation + 1,
    members: [{ memberId: a.memberId }]
  })
  t.end()
})

t.test('6: timers of an earlier coordinator mean nothing to the next', t => {
  const { kit, a } = pair()
  t.equal(kit.timers.size, 1)
  kit.takeOver()
  t.equal(kit.timers.size, 1)
  kit.deliver({ kind: 'group-timer' })
  kit.deliver({ kind: 'group-timer' })
  t.equal(kit.heartbeat(a), 0)
  t.equal(kit.timers.size, 1)
  t.end()
})

t.test('7: a topic is deleted and made again under its name', t => {
  const kit = new LogKit()
  kit.commit({ topic: 'old' })
  kit.commits = false
  kit.deliver({ kind: 'forget-topic', id: 'old' as TopicId })
  const late = kit.send(commitOf({ memberId: '', generation: -1 } as Joined, 1))
  kit.takeOver(1)
  kit.commits = true
  t.ok(kit.isSentOn(late))
  t.same(kit.committed(), [])
  kit.commit({ topic: 'new', offset: 1 })
  t.same(kit.committed(), ['new-0=1'])
  t.end()
})

t.test('the controller is asked for deleted topics, so that one whose deletion was lost, or came before a late commit, goes too', t => {
  const kit = new LogKit()
  kit.commit()
  kit.commits = false
  kit.deliver({ kind: 'forget-topic', id: 't' as TopicId })
  kit.takeOver()
  kit.commits = true
  t.same(kit.checked, ['t'], 'by who begins to lead')
  kit.deliver({ kind: 'forget-topic', id: 't' as TopicId })
  t.same(kit.committed(), [])
  kit.commit({ topic: 'late' })
  kit.commit({ topic: 'other', groupId: 'h' })
  kit.commit({ topic: 'late', groupId: 'h' })
  kit.advance(60_000)
  t.same(kit.checked, ['late', 'other'], 'and once a minute')
  t.end()
})

t.test('8: a commit waits while its member is removed: it was decided before, and counts', t => {
  const { kit, a, b } = pair()
  kit.commits = false
  const committing = kit.send(commitOf(b, 9))
  const leaving = kit.send({
    kind: 'leave-group',
    groupId: 'g',
    members: [a, b].map(({ memberId }) => ({ memberId, instanceId: null }))
  })
  t.ok(kit.waits(committing) && kit.waits(leaving))
  kit.commits = true
  kit.commitAll()
  t.equal(kit.respond('offsets-committed', committing).errorCodes[0], 0)
  t.same(kit.committed(), ['t-0=9'])
  t.end()
})

t.test('a static member has its place after a take-over, also with the id of its newest process', t => {
  const kit = new LogKit()
  const old = kit.respond('joined', kit.sendJoin({ instanceId: 'i' }))
  kit.sync(old, { [old.memberId]: 'all' }, { instanceId: 'i' })
  kit.commits = false
  const joining = kit.sendJoin({ instanceId: 'i' })
  t.ok(kit.waits(joining))
  kit.commits = true
  kit.commitAll()
  const joined = kit.respond('joined', joining)
  kit.takeOver()
  t.equal(kit.heartbeat(old, 'i'), ErrorCode.FENCED_INSTANCE_ID)
  t.equal(kit.heartbeat(joined, 'i'), 0)
  t.equal(text(kit.respond('synced', kit.sync(joined, {}, { instanceId: 'i' })).assignment), 'all')
  t.end()
})

t.test('the next coordinator goes on counting the time of an empty group', t => {
  const kit = new LogKit({ offsetsRetentionMs: 1_000_000 })
  kit.commit()
  kit.advance(900_000)
  kit.takeOver()
  t.equal(kit.coordinator.groupCount, 1)
  kit.advance(160_001)
  t.equal(kit.coordinator.groupCount, 0)
  t.end()
})

t.test('a coordinator keeps offsets for as long as any broker would', t => {
  let longestMs = 5_000_000
  const catalog = { ...noCatalog, offsetsRetentionMs: () => longestMs }
  const kit = new LogKit({ offsetsRetentionMs: 1_000_000 }, { catalog })
  kit.commit()
  kit.takeOver()
  kit.advance(4_000_000)
  t.same(kit.committed(), ['t-0=5'])
  longestMs = -1
  kit.advance(4_000_000)
  t.same(kit.committed(), ['t-0=5'], 'one has no retention')
  longestMs = 1_000_000
  kit.advance(60_001)
  t.equal(kit.coordinator.groupCount, 0, 'until all have lowered the setting')
  t.end()
})

t.test('a commit that is under way when its group expires keeps it', t => {
  const kit = new LogKit({ offsetsRetentionMs: 1_000_000 })
  kit.commit()
  kit.advance(950_000)
  kit.commits = false
  const committing = kit.send(commitOf({ memberId: '', generation: -1 } as Joined, 6))
  kit.advance(120_000)
  t.same(kit.log.pending.flatMap(({ entries }) => entries.map(({ kind }) => kind)).slice(0, 2), ['offsets', 'gone'])
  kit.commits = true
  kit.commitAll()
  t.notOk(kit.waits(committing))
  t.same(kit.committed(), ['t-0=6'])
  t.end()
})

t.test('a group that grows too large for the log takes nobody more', t => {
  const kit = new LogKit({ entryBytesMax: 4_000 })
  const protocols = [{ name: 'range', metadata: new Uint8Array(1_800) }]
  const first = kit.respond('joined', kit.sendJoin({ protocols, memberIdRequired: false }))
  t.equal(first.errorCode, 0)
  t.equal(
    kit.respond('joined', kit.sendJoin({ protocols, memberIdRequired: false })).errorCode,
    ErrorCode.GROUP_MAX_SIZE_REACHED
  )
  t.equal(
    kit.respond('joined', kit.sendJoin({ protocols, memberId: first.memberId })).errorCode,
    0,
    'who is in it comes again'
  )
  t.equal(
    kit.respond('synced', kit.sync(first, { [first.memberId]: 'x'.repeat(4_001) })).errorCode,
    ErrorCode.UNKNOWN_SERVER_ERROR
  )
  t.equal(
    kit.commit({ memberId: 'x', metadata: 'x'.repeat(4_001), groupId: 'h' }),
    ErrorCode.INVALID_COMMIT_OFFSET_SIZE
  )
  t.end()
})

t.test('a group within its limits leaves the rest of the partition to others, also at the next coordinator', t => {
  const kit = new LogKit({ entryBytesMax: 40_000, bytesMax: 80_000 })
  const large = { protocols: [{ name: 'range', metadata: new Uint8Array(38_000) }], memberIdRequired: false }
  let joined = kit.respond('joined', kit.sendJoin(large))
  for (const groupId of ['h', 'i']) {
    t.equal(kit.respond('synced', kit.sync(joined, { [joined.memberId]: 'x'.repeat(30_000) })).errorCode, 0)
    if (groupId === 'i') kit.takeOver()
    t.equal(kit.respond('joined', kit.sendJoin({ groupId, memberIdRequired: false })).errorCode, 0)
    joined = kit.respond('joined', kit.sendJoin({ ...large, memberId: joined.memberId }))
    t.equal(joined.errorCode, 0)
  }
  t.end()
})

t.test('names count for the size of a partition, and its members still rebalance when it is full', t => {
  for (const name of ['protocolType', 'groupId', 'clientId']) {
    const kit = new LogKit({ bytesMax: 50_000 })
    const { memberId } = kit.respond('joined', kit.sendJoin({ memberIdRequired: false }))
    const codes = Array.from({ length: 10 }, (_, index) =>
      kit.respond(
        'joined',
        kit.sendJoin({
          groupId: `other ${index}`,
          [name]: 'ä'.repeat(5000) + index,
          memberIdRequired: false
        })
      ).errorCode)
    t.same(codes, [0, 0, 0, 0, ...Array(6).fill(ErrorCode.COORDINATOR_NOT_AVAILABLE)], name)
    for (let partition = 0; kit.commit({ groupId: 'filler', partition }) === 0 && partition < 1000;) partition++
    t.equal(kit.respond('joined', kit.sendJoin({ memberId })).errorCode, 0)
  }
  t.end()
})

t.test('a member that repeats its commit and joins under a new id does not wait another whole session', t => {
  const { kit, a, b } = pair()
  kit.takeOver()
  kit.advance(9_000)
  t.equal(kit.commit({ memberId: b.memberId, generation: b.generation }), 0)
  const { joining } = kit.enter()
  kit.sendJoin({ memberId: a.memberId })
  kit.advance(3_000)
  t.ok(kit.waits(joining), 'the old id still has time for a heartbeat')
  kit.advance(500)
  t.match(kit.respond('joined', joining), { errorCode: 0, generation: b.generation + 1 })
  t.end()
})

t.test('after a take-over, a first commit shortens no session, and later commits renew it in full', t => {
  const { kit, a, b } = pair()
  kit.takeOver()
  for (let round = 0; round < 4; round++) {
    for (const { memberId, generation } of [a, b]) t.equal(kit.commit({ memberId, generation }), 0)
    kit.advance(9_000)
  }
  t.equal(kit.state(), 'Stable')
  t.end()
})

t.test('a rebalance that a new coordinator takes over has its whole timeout', async t => {
  const kit = new LogKit()
  kit.enter({ rebalanceTimeoutMs: 5000 })
  kit.takeOver()
  kit.advance(4999)
  t.equal(kit.state(), 'PreparingRebalance')
  kit.advance(1)
  t.equal(kit.state(), 'Empty')
})
