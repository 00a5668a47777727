/** Groups that leave liveness to the links between brokers. A tick is 50 ms with the default settings. */
import t from 'tap'
import type { MemberId } from '../../../src/base/ids.ts'
import type { RaftMessage } from '../../../src/replication/raft/messages.ts'
import type { RaftLinks } from '../../../src/replication/raft/io.ts'
import { ThreadLinks } from '../../../src/replication/replica/pacing/thread-links.ts'
import { Group, textsOf, unlimitedLinks } from './kit.ts'

const [one, two, three] = [1, 2, 3] as [MemberId, MemberId, MemberId]
const lost = (): boolean => false
const withoutOne = ({ from, to }: RaftMessage): boolean => from !== one && to !== one
const terms = (group: Group): number[] => [1, 2, 3].map(id => group.at(id).raft.term)
const isAsleep = (group: Group): boolean => group.members.values().every(({ raft }) => raft.quiescent)

/** Returns a group that member 1 leads, and that is still awake from a write. */
function written (links: Partial<RaftLinks> = {}): Group {
  const group = new Group([1, 2, 3], { links: { ...unlimitedLinks, ...links } })
  group.elect(1).propose('a')
  group.settle()
  return group
}

/** Runs the group, and returns the messages that were sent. */
function record (group: Group, ticks: number, arrives = (_: RaftMessage) => true): RaftMessage[] {
  const sent: RaftMessage[] = []
  group.run(ticks, message => sent.push(message) > 0 && arrives(message))
  return sent
}

t.test('a write costs each follower one heartbeat, which brings the high watermark and sleep', async t => {
  const group = written()
  t.same(record(group, 2).map(({ kind }) => kind), ['heartbeat', 'heartbeat'])
  t.ok(isAsleep(group))
  t.equal(group.at(3).raft.highWatermark, 1)
})

t.test('a short pause between writes costs heartbeats only if consumers may read from followers', async t => {
  for (const [hasFollowerReads, expected] of [[false, 0], [true, 100]] as const) {
    const group = written({ hasFollowerReads })
    let heartbeats = 0
    for (let write = 0; write < 50; write++) {
      group.at(1).propose('b')
      heartbeats += record(group, 2).filter(({ kind }) => kind === 'heartbeat').length
    }
    t.equal(heartbeats, expected)
    group.run(2)
    t.ok(isAsleep(group))
    t.equal(group.at(3).raft.highWatermark, 51)
  }
})

t.test('acknowledgements replace heartbeats, unless a broker of an earlier version may follow', async t => {
  for (const [allRely, expected] of [[true, 0], [false, 200]] as const) {
    const group = written({ allRely })
    let heartbeats = 0
    for (let tick = 0; tick < 200; tick++) {
      group.at(1).propose('b')
      heartbeats += record(group, 1).filter(({ kind }) => kind === 'heartbeat').length
    }
    t.equal(heartbeats, expected)
    t.same(terms(group), [1, 1, 1])
  }
})

t.test('four seconds without a message cause no election, and few retries', async t => {
  const group = written()
  group.at(1).propose('b')
  const sent = record(group, 80, lost)
  t.notOk(sent.some(({ kind }) => kind === 'pre-vote'))
  t.ok(sent.filter(({ to }) => to === two).length < 10)
  group.run(25)
  t.same([terms(group), textsOf(group.at(2))], [[1, 1, 1], ['a', 'b']])
})

t.test('a lost append is retried at once, or with the regular heartbeat if the budget is spent', async t => {
  for (const mayRetry of [true, false]) {
    const group = written({ mayRetry: () => mayRetry })
    group.at(1).propose('b')
    group.settle(lost)
    group.run(3)
    t.equal(group.at(1).raft.highWatermark, mayRetry ? 2 : 1)
    group.run(20)
    t.equal(group.at(1).raft.highWatermark, 2)
  }
})

t.test('a read needs real responses, and is retried amid acknowledgements', async t => {
  const group = written()
  const leader = group.at(1).raft.leading!
  const { round } = leader.readIndex()!
  group.settle(lost)
  t.equal(leader.confirmedRound, 0)
  for (let tick = 0; tick < 4; tick++) {
    group.at(1).propose('b')
    group.run(1)
  }
  t.equal(leader.confirmedRound, round)
})

t.test('the backstop replaces a leader that stops on a broker that stays up', async t => {
  const group = written()
  group.at(1).crash()
  group.run(110)
  t.equal(group.leader?.raft.term, 2)
})

t.test('a leader that gets no responses steps down, and tells the followers', async t => {
  const group = written()
  group.at(1).propose('b')
  group.run(110, ({ to }) => to !== one)
  t.not(group.at(1).raft.role, 'leader')
  t.not(group.at(2).raft.leader, one)
})

t.test('a leader whose followers are reported down waits for one to two election timeouts', async t => {
  for (let silentTicks = 10; silentTicks < 20; silentTicks++) {
    const group = written()
    const { raft } = group.at(1)
    group.at(1).propose('b')
    group.run(silentTicks, lost)
    for (const member of [two, three]) raft.peerStatus(member, false)
    group.run(10, lost)
    t.equal(raft.role, 'leader', 'the reports may be false alarms')
    group.run(10, lost)
    t.not(raft.role, 'leader')
  }
})

t.test('followers that all miss the announcement of sleep keep their leader', async t => {
  const group = written()
  group.run(2, lost)
  group.run(200)
  t.same(terms(group), [1, 1, 1])
  t.ok(isAsleep(group))
})

t.test('a queued campaign is cancelled by the return of the same process, but not of a new one', async t => {
  for (const wasFalseAlarm of [true, false]) {
    const group = written({ queueCampaign: () => 20 })
    for (const id of [2, 3]) group.at(id).raft.peerStatus(one, false)
    t.notOk(record(group, 15, withoutOne).some(({ kind }) => kind === 'pre-vote'))
    for (const id of [2, 3]) group.at(id).raft.peerStatus(one, true, wasFalseAlarm)
    group.run(15, withoutOne)
    t.equal(group.at(2).raft.term, wasFalseAlarm ? 1 : 2)
  }
})

t.test('a leader sleeps until a restarted follower has opened, and finds one that does not ask', async t => {
  const group = written()
  const { raft } = group.at(1)
  group.at(3).crash()
  raft.peerStatus(three, false)
  group.run(10)
  raft.peerStatus(three, true)
  t.ok(raft.quiescent)
  group.at(1).propose('b')
  group.run(5)
  t.ok(raft.quiescent && raft.leading!.awaitsReturn)
  group.at(3).restart()
  group.run(30, ({ kind }) => kind !== 'pre-vote')
  t.same(textsOf(group.at(3)), ['a', 'b'])
  t.ok(raft.leading!.progress.get(three)!.syncStatus.isInSync && isAsleep(group))
  t.notOk(raft.leading!.awaitsReturn)
})

t.test('a new group waits for its preferred leader, unless that is down', async t => {
  for (const down of [[], [one]]) {
    const group = new Group([1, 2, 3], { links: { ...unlimitedLinks, down: new Set(down) } })
    group.at(1).crash()
    group.run(40)
    t.equal(group.leader !== undefined, down.length > 0)
    group.run(70)
    t.ok(group.leader)
  }
})

t.test("a thread's budgets spread a crowd, are bounded, and are free again later", async t => {
  let now = 0
  const links = new ThreadLinks({ monotonicMs: () => now } as never, 50)
  const many = <T>(call: () => T): T[] => Array.from({ length: 10_000 }, call)
  const waits = many(() => links.queueCampaign())
  t.same([waits[31], waits[32], Math.max(...waits)], [0, 1, 99])
  t.same([...new Set(many(() => links.queueTick(5)))], [1, 2, 3, 4, 5])
  t.equal(many(() => links.mayRetry(two)).filter(Boolean).length, 16)
  t.ok(links.mayRetry(three), 'each link has its own budget')
  now = 5000
  t.same([links.queueCampaign(), links.queueTick(5), links.mayRetry(two)], [0, 1, true])
})
