import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { bytes, GroupKit, joinFields, text } from './group-kit.ts'

/** Two members in one stable generation; `a` leads. */
function pair (kit = new GroupKit()) {
  const a = kit.enter()
  const b = kit.enter()
  const a2 = kit.sendJoin({ memberId: a.memberId })
  const joinedA = kit.respond('joined', a2)
  const joinedB = kit.respond('joined', b.joining)
  const syncB = kit.sync(joinedB)
  const syncA = kit.sync(joinedA, { [a.memberId]: 'for a', [b.memberId]: 'for b' })
  return { kit, a: a.memberId, b: b.memberId, joinedA, joinedB, syncA, syncB }
}

t.test('a newcomer is told its id first, then leads a generation of its own', t => {
  const kit = new GroupKit()
  const first = kit.ask('joined', joinFields())
  t.equal(first.errorCode, ErrorCode.MEMBER_ID_REQUIRED)
  t.match(first.memberId, /^client-[0-9a-f]{32}$/)
  t.equal(kit.state(), 'Empty')
  const joined = kit.respond('joined', kit.sendJoin({ memberId: first.memberId }))
  t.match(joined, {
    errorCode: 0,
    generation: 1,
    leader: first.memberId,
    memberId: first.memberId,
    protocolName: 'range',
    protocolType: 'consumer',
    skipAssignment: false
  })
  t.same(joined.members.map(member => [member.memberId, text(member.metadata)]), [[first.memberId, 'm']])
  t.equal(kit.state(), 'CompletingRebalance')
  const synced = kit.respond('synced', kit.sync(joined, { [first.memberId]: 'all' }))
  t.match(synced, { errorCode: 0, protocolName: 'range', protocolType: 'consumer' })
  t.equal(text(synced.assignment), 'all')
  t.equal(kit.state(), 'Stable')
  t.end()
})

t.test('old clients and static members join at the first request', t => {
  const kit = new GroupKit()
  t.equal(kit.respond('joined', kit.sendJoin({ memberIdRequired: false })).generation, 1)
  const other = new GroupKit()
  const joined = other.respond('joined', other.sendJoin({ instanceId: 'i' }))
  t.equal(joined.generation, 1)
  t.match(joined.memberId, /^i-/)
  t.end()
})

t.test('a second member starts a rebalance that waits for the first', t => {
  const kit = new GroupKit()
  const a = kit.enter()
  const first = kit.respond('joined', a.joining)
  kit.sync(first, { [a.memberId]: 'all' })
  const b = kit.enter()
  t.ok(kit.waits(b.joining))
  t.equal(kit.state(), 'PreparingRebalance')
  t.equal(kit.heartbeat(first), ErrorCode.REBALANCE_IN_PROGRESS)
  const again = kit.sendJoin({ memberId: a.memberId })
  const joinedA = kit.respond('joined', again)
  const joinedB = kit.respond('joined', b.joining)
  t.equal(joinedA.generation, 2)
  t.equal(joinedB.generation, 2)
  t.equal(joinedA.leader, a.memberId)
  t.equal(joinedA.members.length, 2)
  t.equal(joinedB.members.length, 0, 'only the leader is told who is there')
  const syncB = kit.sync(joinedB)
  t.ok(kit.waits(syncB), 'a follower waits for the assignment')
  const syncA = kit.sync(joinedA, { [a.memberId]: 'for a', [b.memberId]: 'for b', stranger: 'x' })
  t.equal(text(kit.respond('synced', syncA).assignment), 'for a')
  t.equal(text(kit.respond('synced', syncB).assignment), 'for b')
  t.equal(kit.heartbeat(first), ErrorCode.ILLEGAL_GENERATION)
  t.equal(kit.heartbeat(joinedA), ErrorCode.NONE)
  t.end()
})

t.test('the first members of a group are gathered for a while', t => {
  const kit = new GroupKit({ initialRebalanceDelayMs: 100 })
  const a = kit.enter()
  kit.advance(60)
  const b = kit.enter()
  kit.advance(60)
  t.ok(kit.waits(a.joining), 'the second member started the wait anew')
  kit.advance(60)
  t.ok(kit.waits(a.joining))
  kit.advance(20)
  t.equal(kit.respond('joined', a.joining).generation, 1)
  t.equal(kit.respond('joined', b.joining).generation, 1)
  t.end()
})

t.test('gathering ends when all members have left, so that offsets can be reset at once', t => {
  const kit = new GroupKit({ initialRebalanceDelayMs: 100 })
  const [a, b] = [kit.enter(), kit.enter()]
  kit.leave({ memberId: a.memberId, instanceId: null })
  t.ok(kit.waits(b.joining), 'the other member still waits for more')
  kit.leave({ memberId: b.memberId, instanceId: null })
  t.equal(kit.commit(), 0)
  t.end()
})

t.test('gathering ends with the rebalance timeout, whoever comes', t => {
  const kit = new GroupKit({ initialRebalanceDelayMs: 100 })
  const a = kit.enter({ rebalanceTimeoutMs: 250 })
  for (let i = 0; i < 5; i++) {
    kit.enter({ rebalanceTimeoutMs: 250 })
    kit.advance(50)
  }
  t.notOk(kit.waits(a.joining))
  t.end()
})

t.test('a member that does not come again is removed when the rebalance timeout is over', t => {
  const { kit, a, joinedB } = pair()
  const c = kit.enter({ rebalanceTimeoutMs: 20_000 })
  kit.sendJoin({ memberId: a })
  for (let i = 0; i < 12; i++) {
    t.ok(kit.waits(c.joining))
    kit.advance(5000)
    kit.heartbeat(joinedB)
  }
  t.match(kit.respond('joined', c.joining), { errorCode: 0, generation: joinedB.generation + 1 })
  t.same(describeMembers(kit).map(({ memberId }) => memberId), [a, c.memberId])
  t.end()
})

function describeMembers (kit: GroupKit) {
  return kit.ask('groups-described', { kind: 'describe-groups', groupIds: ['g'] }).groups[0]!.members
}

t.test('the member that has been there longest leads on when the leader goes', t => {
  const { kit, a, b, joinedB } = pair()
  t.same(kit.leave({ memberId: a, instanceId: null }), [0])
  t.equal(kit.heartbeat(joinedB), ErrorCode.REBALANCE_IN_PROGRESS)
  const joined = kit.respond('joined', kit.sendJoin({ memberId: b }))
  t.match(joined, { leader: b, generation: joinedB.generation + 1 })
  t.equal(kit.heartbeat({ memberId: a, generation: joined.generation }), ErrorCode.UNKNOWN_MEMBER_ID)
  t.end()
})

t.test('a leader that does not come again loses the lead', t => {
  const { kit, a, b, joinedB } = pair()
  kit.advance(9_000)
  kit.heartbeat(joinedB)
  kit.advance(1_001)
  t.equal(kit.heartbeat(joinedB), ErrorCode.REBALANCE_IN_PROGRESS)
  t.match(kit.respond('joined', kit.sendJoin({ memberId: b })), { leader: b })
  t.notOk(describeMembers(kit).some(({ memberId }) => memberId === a))
  t.end()
})

t.test('a leader that never assigns frees the others after the rebalance timeout', t => {
  const kit = new GroupKit()
  const a = kit.enter()
  const b = kit.enter()
  const joinedA = kit.respond('joined', kit.sendJoin({ memberId: a.memberId }))
  const waiting = kit.sync(kit.respond('joined', b.joining))
  for (let i = 0; i < 12; i++) {
    t.ok(kit.waits(waiting))
    kit.advance(5_000)
    kit.heartbeat(joinedA)
  }
  t.equal(kit.respond('synced', waiting).errorCode, ErrorCode.REBALANCE_IN_PROGRESS)
  t.equal(kit.heartbeat(joinedA), ErrorCode.UNKNOWN_MEMBER_ID)
  t.match(kit.respond('joined', kit.sendJoin({ memberId: b.memberId })), { leader: b.memberId, errorCode: 0 })
  t.end()
})

t.test('a session ends without heartbeats, and goes on with them or with commits', t => {
  const { kit, a, joinedA, joinedB } = pair()
  for (let i = 0; i < 5; i++) {
    kit.advance(9_000)
    t.equal(kit.heartbeat(joinedB), 0)
    t.equal(kit.commit({ memberId: a, generation: joinedA.generation }), 0)
  }
  kit.advance(10_001)
  t.equal(kit.heartbeat(joinedA), ErrorCode.UNKNOWN_MEMBER_ID)
  t.equal(kit.state(), 'Empty')
  t.ok(kit.timers.size <= 1, 'of an empty group one timer is left')
  t.end()
})

t.test('a member that waits for an answer keeps its session', t => {
  const kit = new GroupKit()
  const a = kit.enter()
  const first = kit.respond('joined', a.joining)
  kit.sync(first)
  const b = kit.enter()
  kit.advance(9_999)
  kit.heartbeat(first)
  kit.advance(9_999)
  t.ok(kit.waits(b.joining))
  t.equal(kit.respond('joined', kit.sendJoin({ memberId: a.memberId })).generation, 2)
  t.equal(kit.respond('joined', b.joining).errorCode, 0)
  t.end()
})

t.test('a newcomer whose first join waits too long is removed and told so', t => {
  const kit = new GroupKit({ newMemberJoinTimeoutMs: 20_000 })
  const a = kit.enter({ rebalanceTimeoutMs: 600_000 })
  const first = kit.respond('joined', a.joining)
  kit.sync(first)
  const b = kit.enter()
  for (let i = 0; i < 4; i++) {
    kit.advance(5_001)
    kit.heartbeat(first)
  }
  t.match(kit.respond('joined', b.joining), { errorCode: ErrorCode.UNKNOWN_MEMBER_ID, memberId: '' })
  t.end()
})

t.test('a newcomer that never comes with its id is forgotten', t => {
  const kit = new GroupKit()
  const { memberId } = kit.ask('joined', joinFields())
  kit.advance(10_001)
  t.equal(kit.respond('joined', kit.sendJoin({ memberId })).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
  t.end()
})

t.test('a rebalance waits for a newcomer that knows its id', t => {
  const { kit, a, b } = pair()
  const c = kit.ask('joined', joinFields())
  const again = kit.sendJoin({ memberId: a })
  const againB = kit.sendJoin({ memberId: b })
  t.ok(kit.waits(again))
  t.ok(kit.waits(againB))
  kit.advance(1_000)
  const joining = kit.sendJoin({ memberId: c.memberId })
  t.equal(kit.respond('joined', joining).generation, kit.respond('joined', again).generation)
  t.end()
})

t.test('a rebalance does not wait long for a newcomer that does not come with its id, which stays valid', t => {
  const { kit, a, b } = pair()
  const c = kit.ask('joined', joinFields())
  const again = [a, b].map(memberId => kit.sendJoin({ memberId }))
  kit.advance(2_999)
  t.same(again.map(joining => kit.waits(joining)), [true, true])
  kit.advance(1)
  const joined = again.map(joining => kit.respond('joined', joining))
  kit.sync(joined[0]!)
  t.equal(kit.state(), 'Stable')
  kit.advance(6_000)
  t.ok(kit.waits(kit.sendJoin({ memberId: c.memberId })))
  t.equal(kit.state(), 'PreparingRebalance')
  t.end()
})

t.test('a repeated join tells what is known already, unless it says something new', t => {
  const { kit, a, b, joinedB } = pair()
  t.match(kit.respond('joined', kit.sendJoin({ memberId: b })), {
    errorCode: 0,
    generation: joinedB.generation,
    members: []
  })
  t.equal(kit.state(), 'Stable')
  const changed = kit.sendJoin({ memberId: b, protocols: [{ name: 'range', metadata: bytes('other') }] })
  t.ok(kit.waits(changed))
  t.equal(kit.state(), 'PreparingRebalance')
  const joined = kit.respond('joined', kit.sendJoin({ memberId: a }))
  t.same(joined.members.map(member => text(member.metadata)), ['m', 'other'])
  t.match(kit.respond('joined', kit.sendJoin({ memberId: a })), { generation: joined.generation, members: [{}, {}] })
  t.end()
})

t.test('a leader that joins again asks for a rebalance', t => {
  const { kit, a, b } = pair()
  const again = kit.sendJoin({ memberId: a })
  t.ok(kit.waits(again))
  kit.sendJoin({ memberId: b })
  t.notOk(kit.waits(again))
  t.end()
})

t.test('a join that its client gave up is answered when the next one comes', t => {
  const { kit, a, b, joinedA } = pair()
  const c = kit.enter()
  const givenUp = kit.sendJoin({ memberId: a })
  const again = kit.sendJoin({ memberId: a })
  t.equal(kit.respond('joined', givenUp).errorCode, ErrorCode.REBALANCE_IN_PROGRESS)
  kit.sendJoin({ memberId: b })
  t.equal(kit.respond('joined', again).generation, joinedA.generation + 1)
  t.notOk(kit.waits(c.joining))
  t.end()
})

t.test('a new rebalance answers the members that wait for an assignment', t => {
  const kit = new GroupKit()
  const a = kit.enter()
  const b = kit.enter()
  kit.sendJoin({ memberId: a.memberId })
  const joinedB = kit.respond('joined', b.joining)
  const waiting = kit.sync(joinedB)
  kit.leave({ memberId: a.memberId, instanceId: null })
  t.equal(kit.respond('synced', waiting).errorCode, ErrorCode.REBALANCE_IN_PROGRESS)
  t.equal(kit.respond('synced', kit.sync(joinedB)).errorCode, ErrorCode.REBALANCE_IN_PROGRESS)
  t.end()
})

t.test('the group takes the protocol that most members like and all understand', t => {
  const kit = new GroupKit({ initialRebalanceDelayMs: 10 })
  const protocols = (...names: string[]) => names.map(name => ({ name, metadata: bytes(name) }))
  const a = kit.enter({ protocols: protocols('sticky', 'range', 'robin') })
  const b = kit.enter({ protocols: protocols('robin', 'range') })
  const c = kit.enter({ protocols: protocols('range', 'robin') })
  kit.advance(100)
  const joined = kit.respond('joined', a.joining)
  t.equal(joined.protocolName, 'range')
  t.same(joined.members.map(member => text(member.metadata)), ['range', 'range', 'range'])
  t.notOk(kit.waits(b.joining) || kit.waits(c.joining))
  t.equal(
    kit.respond('joined', kit.sendJoin({ protocols: protocols('sticky') })).errorCode,
    ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  )
  t.equal(
    kit.respond('joined', kit.sendJoin({ protocolType: 'connect' })).errorCode,
    ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  )
  t.equal(kit.respond('joined', kit.sendJoin({ protocols: [] })).errorCode, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  t.end()
})

t.test('requests that do not fit are refused', t => {
  const { kit, a, joinedA, joinedB } = pair()
  const sync = (fields: object) =>
    kit.ask('synced', {
      kind: 'sync-group',
      groupId: 'g',
      generation: joinedB.generation,
      memberId: joinedB.memberId,
      instanceId: null,
      protocolType: null,
      protocolName: null,
      assignments: [],
      ...fields
    }).errorCode
  t.equal(sync({}), 0)
  t.equal(sync({ protocolType: 'consumer', protocolName: 'range' }), 0)
  t.equal(sync({ protocolType: 'connect' }), ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  t.equal(sync({ protocolName: 'robin' }), ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  t.equal(sync({ generation: joinedB.generation - 1 }), ErrorCode.ILLEGAL_GENERATION)
  t.equal(sync({ memberId: 'x' }), ErrorCode.UNKNOWN_MEMBER_ID)
  t.equal(sync({ groupId: 'none' }), ErrorCode.UNKNOWN_MEMBER_ID)
  t.equal(sync({ groupId: '' }), ErrorCode.INVALID_GROUP_ID)
  t.equal(sync({ instanceId: 'i' }), ErrorCode.UNKNOWN_MEMBER_ID)
  t.equal(kit.heartbeat({ memberId: 'x', generation: joinedA.generation }), ErrorCode.UNKNOWN_MEMBER_ID)
  t.equal(kit.heartbeat({ memberId: a, generation: 99 }), ErrorCode.ILLEGAL_GENERATION)
  t.equal(
    kit.ask('heartbeat-taken', { kind: 'heartbeat', groupId: '', memberId: a, generation: 1, instanceId: null })
      .errorCode,
    ErrorCode.INVALID_GROUP_ID
  )
  t.equal(
    kit.ask('heartbeat-taken', { kind: 'heartbeat', groupId: 'no', memberId: a, generation: 1, instanceId: null })
      .errorCode,
    ErrorCode.UNKNOWN_MEMBER_ID
  )
  t.equal(kit.respond('joined', kit.sendJoin({ memberId: 'x' })).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
  t.equal(
    kit.respond('joined', kit.sendJoin({ memberId: 'x', groupId: 'none' })).errorCode,
    ErrorCode.UNKNOWN_MEMBER_ID
  )
  t.equal(kit.respond('joined', kit.sendJoin({ groupId: '' })).errorCode, ErrorCode.INVALID_GROUP_ID)
  t.equal(kit.respond('joined', kit.sendJoin({ sessionTimeoutMs: 5_999 })).errorCode, ErrorCode.INVALID_SESSION_TIMEOUT)
  t.equal(
    kit.respond('joined', kit.sendJoin({ sessionTimeoutMs: 1_800_001 })).errorCode,
    ErrorCode.INVALID_SESSION_TIMEOUT
  )
  t.same(kit.leave({ memberId: 'x', instanceId: null }), [ErrorCode.UNKNOWN_MEMBER_ID])
  t.equal(kit.ask('left', { kind: 'leave-group', groupId: '', members: [] }).errorCode, ErrorCode.INVALID_GROUP_ID)
  t.same(
    kit.ask('left', { kind: 'leave-group', groupId: 'none', members: [{ memberId: 'x', instanceId: null }] }).members
      .map(m => m.errorCode),
    [ErrorCode.UNKNOWN_MEMBER_ID]
  )
  t.equal(kit.state(), 'Stable')
  t.end()
})

t.test('several members leave with one request, newcomers too', t => {
  const { kit, a, b } = pair()
  const c = kit.ask('joined', joinFields())
  t.same(
    kit.leave(
      { memberId: c.memberId, instanceId: null },
      { memberId: b, instanceId: null },
      { memberId: 'x', instanceId: null }
    ),
    [0, 0, ErrorCode.UNKNOWN_MEMBER_ID]
  )
  t.equal(kit.state(), 'PreparingRebalance')
  t.same(kit.leave({ memberId: a, instanceId: null }), [0])
  t.equal(kit.state(), 'Empty')
  t.end()
})

t.test('a member that leaves gets answers to what it waits for', t => {
  const { kit, a } = pair()
  const c = kit.enter()
  kit.leave({ memberId: c.memberId, instanceId: null })
  t.equal(kit.respond('joined', c.joining).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
  t.ok(kit.waits(kit.sendJoin({ memberId: a })))
  t.end()
})

/** A consumer's metadata, as far as all versions have it. */
function subscription (...topics: string[]): Uint8Array {
  return Buffer.concat([
    Buffer.from([0, 0, 0, 0, 0, topics.length]),
    ...topics.flatMap(topic => [Buffer.from([0, topic.length]), bytes(topic)])
  ])
}

t.test('static members', t => {
  t.test('a restarted one goes on in its place, without a rebalance', t => {
    const kit = new GroupKit()
    const old = kit.respond('joined', kit.sendJoin({ instanceId: 'i' }))
    kit.sync(old, { [old.memberId]: 'all' }, { instanceId: 'i' })
    const joined = kit.respond('joined', kit.sendJoin({ instanceId: 'i' }))
    t.match(joined, {
      errorCode: 0,
      generation: 1,
      leader: joined.memberId,
      skipAssignment: true,
      members: [{ memberId: joined.memberId, instanceId: 'i' }]
    })
    t.not(joined.memberId, old.memberId)
    t.equal(text(kit.respond('synced', kit.sync(joined, {}, { instanceId: 'i' })).assignment), 'all')
    t.equal(kit.heartbeat(old, 'i'), ErrorCode.FENCED_INSTANCE_ID)
    t.equal(kit.heartbeat(old), ErrorCode.UNKNOWN_MEMBER_ID)
    t.equal(kit.heartbeat(joined, 'i'), 0)
    const ofOldClient = kit.respond('joined', kit.sendJoin({ instanceId: 'i', canSkipAssignment: false }))
    t.match(
      ofOldClient,
      { leader: joined.memberId, skipAssignment: false, members: [] },
      'it must not take itself for the leader'
    )
    kit.advance(9_000)
    t.equal(kit.heartbeat(ofOldClient, 'i'), 0)
    kit.advance(10_001)
    t.equal(kit.state(), 'Empty')
    t.end()
  })

  t.test('one that changes the protocol starts a rebalance', t => {
    const kit = new GroupKit()
    const protocols = (...names: string[]) => names.map(name => ({ name, metadata: bytes(name) }))
    const old = kit.respond('joined', kit.sendJoin({ instanceId: 'i', protocols: protocols('range', 'robin') }))
    kit.sync(old, {}, { instanceId: 'i' })
    const joined = kit.respond('joined', kit.sendJoin({ instanceId: 'i', protocols: protocols('robin') }))
    t.match(joined, { generation: 2, protocolName: 'robin' })
    t.end()
  })

  t.test('one that is alone may come back with any protocol, one among others only with theirs', t => {
    const kit = new GroupKit()
    const protocols = (...names: string[]) => names.map(name => ({ name, metadata: bytes(name) }))
    kit.sync(
      kit.respond('joined', kit.sendJoin({ instanceId: 'i', protocols: protocols('range') })),
      {},
      { instanceId: 'i' }
    )
    const joined = kit.respond('joined', kit.sendJoin({ instanceId: 'i', protocols: protocols('sticky') }))
    t.match(joined, { errorCode: 0, generation: 2, protocolName: 'sticky' })
    const other = kit.sendJoin({ instanceId: 'j', protocols: protocols('sticky') })
    t.equal(
      kit.respond('joined', kit.sendJoin({ instanceId: 'i', protocols: protocols('range') })).errorCode,
      ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    )
    t.ok(kit.waits(other))
    t.end()
  })

  t.test('a copy fences the first while both wait', t => {
    const { kit } = pair()
    const first = kit.sendJoin({ instanceId: 'i' })
    const second = kit.sendJoin({ instanceId: 'i' })
    t.equal(kit.respond('joined', first).errorCode, ErrorCode.FENCED_INSTANCE_ID)
    t.ok(kit.waits(second))
    t.end()
  })

  t.test('one that is away stays until its session ends, and does not lead', t => {
    const kit = new GroupKit({ initialRebalanceDelayMs: 10 })
    const s = kit.sendJoin({ instanceId: 'i', sessionTimeoutMs: 100_000, rebalanceTimeoutMs: 20_000 })
    const b = kit.enter({ rebalanceTimeoutMs: 20_000 })
    kit.advance(100)
    const joined = kit.respond('joined', s)
    const sync = kit.sync(kit.respond('joined', b.joining))
    kit.sync(joined, {}, { instanceId: 'i' })
    t.equal(kit.respond('synced', sync).errorCode, 0)
    const c = kit.enter({ rebalanceTimeoutMs: 20_000 })
    kit.sendJoin({ memberId: b.memberId, rebalanceTimeoutMs: 20_000 })
    kit.advance(19_999)
    t.ok(kit.waits(c.joining))
    kit.advance(1)
    t.match(kit.respond('joined', c.joining), { generation: 2, leader: b.memberId })
    t.equal(describeMembers(kit).length, 3)
    t.end()
  })

  t.test('one that is away keeps its place until its session ends: no rebalance shortens or prolongs it', t => {
    const kit = new GroupKit({ initialRebalanceDelayMs: 10 })
    const away = kit.sendJoin({ instanceId: 'i', sessionTimeoutMs: 100_000, rebalanceTimeoutMs: 20_000 })
    const other = { rebalanceTimeoutMs: 20_000, sessionTimeoutMs: 1_000_000 }
    const { memberId, joining } = kit.enter(other)
    kit.advance(20)
    const joined = kit.respond('joined', away)
    kit.sync(kit.respond('joined', joining))
    kit.sync(joined, {}, { instanceId: 'i' })
    const again = kit.sendJoin({ ...other, memberId, protocols: [{ name: 'range', metadata: bytes('new') }] })
    kit.advance(20_000)
    kit.sync(kit.respond('joined', again))
    kit.advance(79_999)
    t.equal(kit.state(), 'Stable')
    t.equal(describeMembers(kit).length, 2)
    kit.advance(1)
    t.same(describeMembers(kit).map(member => member.memberId), [memberId])
    t.end()
  })

  t.test('one that reads other topics than before gets them by a rebalance', t => {
    const kit = new GroupKit()
    const join = (...topics: string[]) =>
      kit.respond(
        'joined',
        kit.sendJoin({ instanceId: 'i', protocols: [{ name: 'range', metadata: subscription(...topics) }] })
      )
    kit.sync(join('a', 'b'), {}, { instanceId: 'i' })
    t.match(join('b', 'a'), { generation: 1 })
    t.match(join('b', 'a', 'c'), { generation: 2, skipAssignment: false })
    t.end()
  })

  t.test('an administrator removes one by its instance id', t => {
    const kit = new GroupKit()
    kit.sync(kit.respond('joined', kit.sendJoin({ instanceId: 'i' })), {}, { instanceId: 'i' })
    t.same(kit.leave({ memberId: '', instanceId: 'none' }, { memberId: 'x', instanceId: 'i' }), [
      ErrorCode.UNKNOWN_MEMBER_ID,
      ErrorCode.FENCED_INSTANCE_ID
    ])
    t.same(kit.leave({ memberId: '', instanceId: 'i' }), [0])
    t.equal(kit.state(), 'Empty')
    t.end()
  })
  t.end()
})

t.test('bounds', t => {
  t.test('members of a group', t => {
    const { kit, b } = pair(new GroupKit({ membersMax: 2 }))
    const c = kit.ask('joined', joinFields())
    t.equal(c.errorCode, ErrorCode.MEMBER_ID_REQUIRED)
    t.match(kit.respond('joined', kit.sendJoin({ memberId: c.memberId })), {
      errorCode: ErrorCode.GROUP_MAX_SIZE_REACHED,
      memberId: ''
    })
    t.equal(kit.state(), 'Stable')
    kit.leave({ memberId: b, instanceId: null })
    t.ok(kit.waits(kit.enter().joining))
    t.end()
  })
  t.test('newcomers of a group', t => {
    const kit = new GroupKit({ membersMax: 2 })
    const errors = [1, 2, 3].map(() => kit.ask('joined', joinFields()).errorCode)
    t.same(errors, [ErrorCode.MEMBER_ID_REQUIRED, ErrorCode.MEMBER_ID_REQUIRED, ErrorCode.GROUP_MAX_SIZE_REACHED])
    t.end()
  })
  t.test('groups', t => {
    const kit = new GroupKit({ groupsMax: 2 })
    const errors = ['a', 'b', 'c'].map(groupId => kit.ask('joined', joinFields({ groupId })).errorCode)
    t.same(errors, [ErrorCode.MEMBER_ID_REQUIRED, ErrorCode.MEMBER_ID_REQUIRED, ErrorCode.COORDINATOR_NOT_AVAILABLE])
    t.equal(kit.commit({ groupId: 'd' }), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    kit.advance(600_001)
    t.equal(kit.coordinator.groupCount, 0, 'unused groups are forgotten')
    t.same(kit.coordinator.usage, { bytes: 0, committedPartitions: 0, members: 0 })
    t.equal(kit.timers.size, 0)
    t.end()
  })
  t.test('members of all groups: each has a timer', t => {
    const kit = new GroupKit({ allMembersMax: 3 })
    const joins = ['a', 'a', 'b', 'c'].map(groupId => kit.ask('joined', joinFields({ groupId })))
    t.same(joins.map(({ errorCode }) => errorCode), [
      ...Array(3).fill(ErrorCode.MEMBER_ID_REQUIRED),
      ErrorCode.COORDINATOR_NOT_AVAILABLE
    ])
    const { memberId } = joins[2]!
    const joining = kit.sendJoin({ groupId: 'b', memberId })
    kit.advance(200)
    t.match(kit.respond('joined', joining), { errorCode: 0, memberId }, 'who has its id comes in')
    kit.advance(600_001)
    t.equal(kit.coordinator.usage.members, 0)
    t.end()
  })
  t.test('bytes', t => {
    const kit = new GroupKit({ bytesMax: 4_000 })
    const big = [{ name: 'range', metadata: new Uint8Array(5_000) }]
    t.equal(kit.respond('joined', kit.sendJoin({ protocols: big })).errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
    t.equal(kit.coordinator.groupCount, 0)
    const { joining, memberId } = kit.enter()
    const joined = kit.respond('joined', joining)
    t.equal(
      kit.respond('synced', kit.sync(joined, { [memberId]: 'x'.repeat(5_000) })).errorCode,
      ErrorCode.COORDINATOR_NOT_AVAILABLE
    )
    t.equal(kit.state(), 'CompletingRebalance')
    t.equal(kit.respond('synced', kit.sync(joined, { [memberId]: 'x' })).errorCode, 0)
    t.end()
  })
  t.end()
})

t.test('what a request lends is copied', t => {
  const kit = new GroupKit()
  const metadata = bytes('mine')
  const { memberId, joining } = kit.enter({ protocols: [{ name: 'range', metadata }] })
  metadata.fill(0)
  const joined = kit.respond('joined', joining)
  t.equal(text(joined.members[0]!.metadata), 'mine')
  kit.sync(joined, { [memberId]: 'a' })
  const { groups } = kit.ask('groups-described', { kind: 'describe-groups', groupIds: ['g', 'none'] })
  t.match(groups[0], {
    state: 'Stable',
    protocolType: 'consumer',
    protocolName: 'range',
    members: [{ memberId, instanceId: null, clientId: 'client', clientHost: '/127.0.0.1' }]
  })
  t.same(groups[0]!.members.map(member => [text(member.metadata), text(member.assignment)]), [['mine', 'a']])
  t.match(groups[1], { state: 'Dead', errorCode: 0, members: [] })
  t.end()
})

t.test('a rebalance ends when the last client that it awaited is rejected', async t => {
  const { kit, a, b } = pair(new GroupKit({ membersMax: 2 }))
  const c = kit.ask('joined', joinFields())
  const again = [a, b].map(memberId => kit.sendJoin({ memberId }))
  t.equal(kit.ask('joined', joinFields({ memberId: c.memberId })).errorCode, ErrorCode.GROUP_MAX_SIZE_REACHED)
  t.same(again.map(joining => kit.respond('joined', joining).generation), [3, 3])
})

t.test('a first join needs a protocol type, a protocol, and a session timeout within the bounds', async t => {
  const cases = [{ protocolType: '' }, { protocols: [] }, { sessionTimeoutMs: 6000 }, { sessionTimeoutMs: 1_800_000 }]
  const { INCONSISTENT_GROUP_PROTOCOL: inconsistent, MEMBER_ID_REQUIRED: accepted } = ErrorCode
  const errorCodes = cases.map(fields => new GroupKit().ask('joined', joinFields(fields)).errorCode)
  t.same(errorCodes, [inconsistent, inconsistent, accepted, accepted])
})

t.test('a join is a repetition only if all of its protocols and their bytes are the same', async t => {
  const kit = new GroupKit()
  const protocolsOf = (last: string) => [
    { name: 'range', metadata: bytes('m') },
    { name: 'robin', metadata: bytes(last) }
  ]
  const { memberId } = kit.enter({ protocols: protocolsOf('x') })
  const generations = ['x', 'y', 'yy']
    .map(last => kit.ask('joined', joinFields({ memberId, protocols: protocolsOf(last) })).generation)
  t.same(generations, [1, 2, 3])
})

t.test('the longest-standing member breaks a tie between protocols', async t => {
  const kit = new GroupKit({ initialRebalanceDelayMs: 10 })
  const [first] = [['robin', 'range'], ['range', 'robin']]
    .map(names => kit.enter({ protocols: names.map(name => ({ name, metadata: bytes(name) })) }))
  kit.advance(20)
  t.equal(kit.respond('joined', first!.joining).protocolName, 'robin')
})

t.test("a new member's heartbeat does not shorten the time that its first join may wait", async t => {
  const kit = new GroupKit()
  const { generation } = kit.respond('joined', kit.enter({ sessionTimeoutMs: 60_000 }).joining)
  const { memberId, joining } = kit.enter()
  kit.heartbeat({ memberId, generation })
  kit.advance(20_000)
  t.ok(kit.waits(joining))
})

t.test('a restarted static follower stays a follower, also if its subscription cannot be compared', async t => {
  const kit = new GroupKit({ initialRebalanceDelayMs: 10 })
  const protocols = [{ name: 'range', metadata: subscription('t') }]
  const joins = [kit.sendJoin({ instanceId: 'i' }), kit.sendJoin({ instanceId: 'j' })]
  kit.advance(20)
  const leader = kit.respond('joined', joins[0]!)
  kit.sync(leader)
  for (const fields of [{ protocols }, {}]) {
    const joined = kit.ask('joined', joinFields({ instanceId: 'j', ...fields }))
    t.same([joined.generation, joined.leader, joined.members], [1, leader.memberId, []])
  }
})

for (const rebalanceTimeoutMs of [0, 2000]) {
  t.test(`a rebalance with a timeout of ${rebalanceTimeoutMs} ms goes on while only absent static members remain`, async t => {
    const kit = new GroupKit()
    const protocols = [{ name: 'range', metadata: bytes('new') }]
    const { memberId } = kit.ask('joined', joinFields({ instanceId: 'i', rebalanceTimeoutMs }))
    kit.sendJoin({ instanceId: 'j', rebalanceTimeoutMs })
    kit.leave({ memberId: '', instanceId: 'j' })
    kit.advance(rebalanceTimeoutMs + 1)
    t.same([kit.state(), [...kit.timers.values()].every(({ dueMs }) => dueMs > kit.now)], ['PreparingRebalance', true])
    t.equal(kit.ask('joined', joinFields({ memberId, instanceId: 'i', protocols })).generation, 2)
  })
}
