/** When a follower is caught up, in sync and dependable. A heartbeat interval has 2 ticks, and an election timeout 10. */
import t from 'tap'
import type { MemberId, Offset } from '../../../src/base/ids.ts'
import { InSyncSet, isDependable, SyncStatus } from '../../../src/replication/raft/in-sync.ts'
import { Lag } from '../../../src/replication/raft/lag.ts'

const [one, two, three] = [1, 2, 3] as [MemberId, MemberId, MemberId]
const at = (offset: number): Offset => offset as Offset

/** A new leader whose log ends at `end`, and its view of member 2. */
function leading ({ end = 10, announced = [] as MemberId[], lagTicksMax = 60, isDown = false } = {}) {
  const raft = {
    self: one,
    inSync: Object.assign(new InSyncSet(lagTicksMax), { announced }),
    highWatermark: at(end),
    log: { endOffset: at(end), writable: true },
    io: { isUnfit: (_: MemberId): boolean => false },
    timing: { heartbeatTicks: 2, electionTicks: 10 },
    isDown: () => isDown
  }
  const position = { member: two, state: 'replicate' as 'probe' | 'replicate', match: at(0), next: at(end) }
  const syncStatus = new SyncStatus(raft, position)
  /** Lets heartbeats pass, and returns the ticks until `holds` ends. */
  const ticksWhile = (holds: () => boolean): number => {
    let ticks = 0
    for (; holds() && ticks < 200; ticks += 2) syncStatus.passed(2)
    return ticks
  }
  return { raft, position, syncStatus, ticksWhile }
}

t.test('a new leader counts as in sync who was announced, or all if its log is empty, unless they are down', async t => {
  const cases = [{}, { announced: [two] }, { end: 0 }, { end: 0, isDown: true }]
  t.same(cases.map(options => leading(options).syncStatus.isInSync), [false, true, true, false])
  const set = Object.assign(new InSyncSet(), { announced: [one, two, three] })
  set.wentDown(two)
  t.same(set.announced, [one, three])
})

t.test('an inherited follower must get the earlier terms within a timeout, and sooner if it lacks commits', async t => {
  const ticksLeft = (prepare: (syncStatus: SyncStatus) => void): number => {
    const { syncStatus, ticksWhile } = leading({ announced: [two] })
    prepare(syncStatus)
    return ticksWhile(() => syncStatus.isInSync)
  }
  t.same([9, 10].map(end => ticksLeft(syncStatus => syncStatus.holds(at(end), false))), [10, 60])
  t.same([9, 10].map(end => ticksLeft(syncStatus => syncStatus.endsAt(at(end)))), [4, 10])
  const afterRoundTrip = (ticks: number): number =>
    ticksLeft(syncStatus => {
      syncStatus.passed(ticks)
      syncStatus.endsAt(at(9))
    })
  t.same([1, 4].map(afterRoundTrip), [6, 6])
})

t.test('a follower joins once it is caught up and holds what was committed at its return', async t => {
  const { raft, syncStatus } = leading()
  const joins = (end: number, isCaughtUp: boolean): boolean => {
    syncStatus.holds(at(end), isCaughtUp)
    return syncStatus.isInSync
  }
  raft.highWatermark = at(12)
  t.same([joins(11, true), joins(12, false)], [false, false])
  raft.highWatermark = at(20)
  t.same([joins(12, true), joins(13, true), raft.inSync.version], [true, true, 1])
  for (let i = 0; i < 2; i++) syncStatus.leave()
  t.same([joins(19, true), raft.inSync.version, joins(20, true)], [false, 2, true])
  syncStatus.leave()
  raft.isDown = () => true
  t.notOk(joins(20, true))
})

t.test('a follower that stays behind first stops to count for commits, and later leaves', async t => {
  const { raft, position, syncStatus, ticksWhile } = leading({ end: 0 })
  raft.log.endOffset = at(1)
  t.same([ticksWhile(() => syncStatus.keepsUp), syncStatus.behindTicks, raft.inSync.version], [44, 40, 1])
  t.same([ticksWhile(() => syncStatus.isInSync), raft.inSync.version], [20, 2])
  position.match = at(1)
  syncStatus.passed(2)
  t.same([syncStatus.behindTicks, syncStatus.keepsUp, raft.inSync.version], [0, false, 3])
  position.state = 'probe'
  t.notOk(syncStatus.isCaughtUp)
})

t.test('a follower leaves after three ignored probes, unless it has stored something meanwhile', async t => {
  const { syncStatus } = leading({ end: 0 })
  const afterProbe = (): boolean => {
    syncStatus.ignoredProbe()
    return syncStatus.isInSync
  }
  t.same([afterProbe(), afterProbe()], [true, true])
  syncStatus.advanced()
  t.same([afterProbe(), afterProbe(), afterProbe()], [true, true, false])
  syncStatus.holds(at(0), true)
  t.ok(afterProbe())
})

t.test('a follower is dependable if it is in sync, can append, and is on a fit broker', async t => {
  const { raft, syncStatus } = leading({ end: 0 })
  const own = (announced: MemberId[]): boolean =>
    isDependable({ ...raft, inSync: Object.assign(raft.inSync, { announced }) })
  t.same([own([]), own([one]), own([two]), syncStatus.isDependable], [true, true, false, true])
  raft.io.isUnfit = () => true
  t.same([own([]), syncStatus.isDependable], [false, false])
  raft.io.isUnfit = () => false
  raft.log.writable = false
  syncStatus.leave()
  t.same([own([]), syncStatus.isDependable], [false, false])
})

/** The leader appends one entry a tick. The follower acknowledges, after each round, what was sent at its beginning. */
function rounds (...durations: number[]) {
  const lag = new Lag(at(0), 2)
  const state = { match: at(0), end: at(1) }
  const pass = (ticks: number): void => {
    for (let i = 0; i < ticks; i++) lag.passed(1, state.match, at(++state.end))
  }
  lag.acknowledged(state.match, state.end, state.end)
  const lags = durations.map(ticks => {
    const sent = state.end
    pass(ticks)
    lag.acknowledged(state.match = sent, state.end, state.end)
    return lag.ticksAt(sent)
  })
  return { lag, lags, state, pass }
}

t.test('a distant follower keeps up while its rounds grow by at most two heartbeats over the last three', async t => {
  t.same(rounds(1, 4, 5).lags, [0, 4, Infinity])
  t.same(rounds(10, 10, 10, 10, 14, 15, 14, 18).lags, [Infinity, Infinity, Infinity, 10, 14, Infinity, 14, 18])
})

t.test('it no longer does once a round is overdue, or after it has been away', async t => {
  const { lag, state, pass } = rounds(10, 10, 10, 10)
  pass(23)
  t.equal(lag.ticksAt(state.match), 10)
  pass(1)
  t.equal(lag.ticksAt(state.match), Infinity)
  const away = rounds(4)
  away.lag.reset()
  t.equal(away.lag.ticksAt(away.state.match), Infinity)
})

t.test('a round goes on through acknowledgements of its parts, but not if the leader is still sending a backlog', async t => {
  const lagAfterPart = (unsent: number): number => {
    const { lag, state, pass } = rounds(4)
    const sent = state.end
    pass(2)
    lag.acknowledged(at(sent - 2), at(sent - unsent), state.end)
    pass(1)
    lag.acknowledged(sent, state.end, state.end)
    return lag.ticksAt(sent)
  }
  t.same([0, 1].map(lagAfterPart), [3, 4])
})

t.test('a round of an idle follower begins with the next append, and one of a near follower is not counted', async t => {
  const lag = new Lag(at(5), 2)
  for (const end of [5, 5, 6, 7, 8]) lag.passed(2, at(5), at(end))
  lag.acknowledged(at(6), at(8), at(8))
  t.equal(lag.ticksAt(at(6)), 4)
  lag.passed(2, at(6), at(9))
  lag.acknowledged(at(8), at(9), at(9))
  t.same([lag.ticksAt(at(7)), lag.ticksAt(at(8))], [4, 0])
  lag.slept()
  t.equal(lag.ticksAt(at(8)), 4, 'after a sleep, only the whole log is recent')
})

t.test('steady rounds are caught up only if two of them fit into the lag limit', async t => {
  const after = (lagTicksMax: number): unknown[] => {
    const { raft, position, syncStatus } = leading({ end: 0, lagTicksMax })
    for (const end of [1, 2, 3]) {
      raft.log.endOffset = position.next = at(end)
      syncStatus.passed(2)
    }
    position.match = at(1)
    syncStatus.advanced()
    syncStatus.holds(at(1), syncStatus.isCaughtUp)
    return [syncStatus.isCaughtUp, syncStatus.behindTicks]
  }
  t.same([8, 9].map(after), [[false, 2], [true, 4]])
})
