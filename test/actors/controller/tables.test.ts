/** The controller's in-memory tables: leaders, broker sessions and forwarded requests. */
import t from 'tap'
import type { Respond, PlainReply } from '../../../src/actors/controller/replies.ts'
import { Forwards } from '../../../src/actors/controller/forwards.ts'
import { Gossip } from '../../../src/actors/controller/gossip.ts'
import { LeadersTable, type LeaderReport } from '../../../src/actors/controller/leaders-table.ts'
import { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import { PeerList } from '../../../src/actors/controller/peer-list.ts'
import { Sessions } from '../../../src/actors/controller/active/sessions.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { ActorId, MemberId, Offset, PartitionIndex } from '../../../src/base/ids.ts'
import { ActorKit, KitOutbox } from '../../runtime/kit.ts'
import { founders, member, members, node, registered, topicId } from './records.ts'

const outbox = (): KitOutbox => new KitOutbox(new ActorKit({ receive: () => {} }))

const report = (change: Partial<{ [Field in keyof LeaderReport]: unknown }> = {}): LeaderReport =>
  ({
    topicId: topicId(1),
    partition: 0,
    term: 3,
    leader: 1,
    inSync: [1, 2],
    voters: [1, 2, 3],
    joint: false,
    generation: 0,
    saidAt: 100,
    ...change
  }) as LeaderReport

t.test('leaders: a newer term wins, within a term the later word; what is no news says so', async t => {
  const table = new LeadersTable({ partitionsMax: 10, isKnown: () => true })
  t.ok(table.learn(report()))
  t.notOk(table.learn(report({ saidAt: 200 })), 'the same again')
  t.notOk(table.learn(report({ saidAt: 150, inSync: [1] })), 'overtaken by a later word')
  t.match(table.get(topicId(1), 0), { inSync: [1, 2] })
  t.notOk(table.learn(report({ term: 2, leader: 2, saidAt: 900 })), 'an older term')
  t.match(table.get(topicId(1), 0), { term: 3, leader: 1 })
  t.ok(table.learn(report({ saidAt: 200, inSync: [1, 2, 3] })))
  t.ok(table.learn(report({ saidAt: 200, generation: 1 })))
  t.ok(table.learn(report({ saidAt: 201, generation: 1, joint: true })))
  t.ok(table.learn(report({ term: 4, leader: 2, saidAt: 1 })), 'another broker has another clock')
  t.same([...table.ledBy(member(2))].map(({ partition, term }) => [partition, term]), [[0, 4]])
  t.same([...table.ledBy(member(1))], [])
  for (const partition of [-1, 10, 1.5]) t.notOk(table.learn(report({ partition, term: 99 })), `partition ${partition}`)
})

t.test('leaders of topics that nobody has heard of are kept, as many as fit', async t => {
  const known = new Set<string>()
  const table = new LeadersTable({ partitionsMax: 10, isKnown: id => known.has(id) })
  table.learn(report({ topicId: topicId(1) }))
  known.add(topicId(1))
  table.markKnown(topicId(1))
  for (let number = 2; number < 1500; number++) table.learn(report({ topicId: topicId(number) }))
  t.ok(table.get(topicId(1), 0), 'one that was met stays')
  t.equal(table.get(topicId(2), 0), undefined, 'the oldest stranger is forgotten')
  t.ok(table.get(topicId(1499), 0))
  table.forget(topicId(1))
  t.equal(table.get(topicId(1), 0), undefined)
})

t.test('gossip sends changes after each turn, and the whole table to a returning broker and periodically', async t => {
  const leaders = new LeadersTable({ partitionsMax: 2000, isKnown: () => true })
  const gossip = new Gossip({ self: member(1), leaders, links: 9 as ActorId, others: () => members(2, 3) })
  for (let partition = 0; partition < 1200; partition++) {
    leaders.learn(report({ partition, leader: partition % 2 === 0 ? 1 : 2 }))
  }
  const out = outbox()
  gossip.add(report({ saidAt: 1 }), out)
  gossip.add(report({ saidAt: 2 }), out)
  t.same(out.told, [])
  gossip.flush(out)
  t.match(
    out.toldTo(9 as ActorId),
    [2, 3].map(to => ({ kind: 'controller-out', to, body: { kind: 'leaders-told', leaders: [{ saidAt: 2 }] } })),
    'the newest of each partition'
  )
  const later = outbox()
  gossip.flush(later)
  t.same(later.told, [])
  gossip.sendAllTo(member(3), later)
  const told = later.told.map(({ message }) =>
    message as unknown as { to: MemberId, body: { leaders: LeaderReport[] } }
  )
  t.same(told.map(({ to, body }) => [to, body.leaders.length]), [[3, 500], [3, 100]], 'only what is led here')
  const seen = new Set<PartitionIndex>()
  for (let round = 0; round < 30; round++) {
    const again = outbox()
    gossip.refresh(again)
    for (const { message } of again.told) {
      for (const { partition } of (message as unknown as typeof told[number]).body.leaders) seen.add(partition)
    }
  }
  t.equal(seen.size, 600)
})

const request = { kind: 'drain-broker', nodeId: node(1), drain: true } as const
const reply = { kind: 'broker-drained', errorCode: 0, errorMessage: null, partitionsLeft: 3 } as const

t.test('forwards: an answer waits for this broker, and for nothing else', async t => {
  const forwards = new Forwards(7)
  const replies: PlainReply[] = []
  const respond: Respond = reply => replies.push(reply)
  const out = outbox()
  const first = forwards.add(request, respond, member(2), out, 0)!
  t.match(first, { kind: 'forward', life: 7, request })
  forwards.onReply(
    { kind: 'forward-answered', life: 8, number: first.number, reply, endOffset: 0 as Offset },
    5 as Offset,
    out
  )
  t.same(replies, [], 'meant for an earlier life')
  forwards.onReply(
    { kind: 'forward-answered', life: 7, number: first.number, reply, endOffset: 9 as Offset },
    5 as Offset,
    out
  )
  t.same(replies, [])
  forwards.replayed(8 as Offset, out)
  t.same(replies, [])
  forwards.lost(member(2), out)
  t.same(replies, [], 'it has answered')
  forwards.replayed(9 as Offset, out)
  t.same(replies, [reply])
  forwards.onReply(
    { kind: 'forward-answered', life: 7, number: first.number, reply, endOffset: 0 as Offset },
    99 as Offset,
    out
  )
  t.equal(replies.length, 1, 'once')
  const second = forwards.add(request, respond, member(2), out, 0)!
  forwards.onReply(
    { kind: 'forward-answered', life: 7, number: second.number, reply, endOffset: 99 as Offset },
    9 as Offset,
    out
  )
  forwards.expire(9_999, out)
  t.equal(replies.length, 1)
  forwards.expire(10_000, out)
  t.same(replies[1], reply, 'true all the same')
  forwards.add(request, respond, member(2), out, 0)
  forwards.lost(member(3), out)
  t.equal(forwards.count, 1)
  forwards.expire(10_000, out)
  t.match(replies[2], { kind: 'broker-drained', errorCode: ErrorCode.REQUEST_TIMED_OUT })
})

t.test('forwards: no more than there is room for', async t => {
  const forwards = new Forwards(7)
  let rejected: PlainReply | undefined
  const out = outbox()
  for (let i = 0; i < 10_000; i++) t.ok(forwards.add(request, () => {}, member(2), out, 0) !== undefined || i)
  t.equal(
    forwards.add(
      request,
      reply => {
        rejected = reply
      },
      member(2),
      out,
      0
    ),
    undefined
  )
  t.match(rejected, { errorCode: ErrorCode.NOT_CONTROLLER })
})

t.test("sessions: only a broker's own word prolongs its session", async t => {
  const sessions = new Sessions(6000)
  t.ok(sessions.isExpired(node(1), 0))
  t.equal(sessions.silentMs(node(1), 0), -1)
  sessions.begin(node(1), 0)
  t.ok(sessions.isAlive(node(1), 6000))
  t.ok(sessions.isExpired(node(1), 6001))
  t.notOk(sessions.isReady(node(1)))
  sessions.beat(node(1), { leaving: false, ready: true, bytes: 5 }, 6000)
  t.ok(sessions.isReady(node(1)))
  sessions.begin(node(1), 9000)
  t.equal(sessions.silentMs(node(1), 9000), 3000)
  sessions.link(node(1), false)
  t.notOk(sessions.isAlive(node(1), 9000))
  t.notOk(sessions.isExpired(node(1), 9000))
  sessions.link(node(1), true)
  t.ok(sessions.isAlive(node(1), 9000))
  sessions.link(node(1), true)
  t.ok(sessions.isExpired(node(1), 12_001))
  sessions.link(node(1), false)
  sessions.beat(node(1), { leaving: true, ready: true, bytes: 5 }, 13_000)
  t.ok(sessions.isAlive(node(1), 13_000), 'who is heard is there, whatever the links say')
  t.ok(sessions.isLeaving(node(1)))
})

t.test('peers: what was heard counts more than a log that is behind it, and less than what the log says after it', async t => {
  const state = new MetadataState(founders(2))
  const list = new PeerList({
    self: member(1),
    links: [9 as ActorId],
    state,
    known: [],
    shutOut: () => []
  })
  const out = outbox()
  /** Where the links look for broker 2 once the log has come to that registration. */
  const after = (raftHost: string): string => {
    state.apply(registered(2, { raftHost }))
    list.tell(out)
    return list.all().at(-1)!.host
  }
  t.equal(after('first'), 'first')
  list.learn([{ member: member(2), nodeId: node(2), host: 'third', port: 9093 }], out, 0)
  t.equal(after('second'), 'third', 'the log is old')
  t.equal(after('third'), 'third')
  t.equal(after('fourth'), 'fourth', 'it has moved since')
  list.learn([{ member: member(2), nodeId: node(2), host: 'fourth', port: 9093 }], out, 0)
  t.equal(after('fifth'), 'fifth', 'the log knew what was heard')
})

t.test('forwards: a read of the metadata is answered when this broker has replayed that far, or not at all', async t => {
  const forwards = new Forwards(7)
  const out = outbox()
  const replies: PlainReply[] = []
  const { number } = forwards.add(
    { kind: 'read-metadata', timeoutMs: 2000 },
    reply => {
      replies.push(reply)
    },
    member(2),
    out,
    0
  )!
  const reply: PlainReply = { kind: 'metadata-read', errorCode: ErrorCode.NONE, errorMessage: null }
  forwards.onReply({ kind: 'forward-answered', life: 7, number, reply, endOffset: 9 as Offset }, 5 as Offset, out)
  forwards.expire(100_000, out)
  t.match(replies, [{ errorCode: ErrorCode.REQUEST_TIMED_OUT }])
})
