/** The exact waits of a voter with log loss, and of a leader between two heartbeats. */
import t from 'tap'
import type { MemberId, Offset, Term } from '../../../src/base/ids.ts'
import { LogLossGuard } from '../../../src/replication/raft/log-loss.ts'
import { votersOnly } from '../../../src/replication/raft/configuration.ts'
import { backstopTicks, HeartbeatTimer } from '../../../src/replication/raft/heartbeat-timer.ts'

const logOf = (endOffset: number) => ({ lastTerm: 1 as Term, endOffset: endOffset as Offset })
const ids = (members: readonly number[]): MemberId[] => members as MemberId[]
const windowTicks = 6

interface Heard {
  readonly heard: readonly number[]
  /** The log ends of the members from 2 on that campaign. Member 1 has 5 entries. */
  readonly candidates?: readonly number[]
  readonly intended?: readonly number[]
  readonly learners?: readonly number[]
}

/** Returns how many windows pass while `holds` does, if member 1 of three voters hears the same in each. */
function windowsWhile (guard: LogLossGuard, holds: () => boolean, { heard, candidates = [], ...known }: Heard): number {
  const configuration = { ...votersOnly(ids([1, 2, 3])), learners: ids(known.learners ?? []) }
  for (let ticks = 0; ticks < 70 * windowTicks; ticks++) {
    if (!holds()) return ticks / windowTicks
    for (const member of ids(heard)) guard.heard(member)
    candidates.forEach((end, index) => guard.heardCandidate(index + 2 as MemberId, logOf(end), end > 5))
    guard.tick(configuration, ids(known.intended ?? []), logOf(5))
  }
  return Infinity
}

const guardOf = (how: 'maybe' | 'surely' = 'maybe'): LogLossGuard =>
  new LogLossGuard(how, 1 as MemberId, windowTicks / 2)

t.test('a suspected loss ends after 5 windows with all voters or 60 with a majority, and a sure one never', async t => {
  const cases: Array<[Heard, number]> = [
    [{ heard: [2, 3] }, 5],
    [{ heard: [2] }, 60],
    [{ heard: [] }, Infinity],
    [{ heard: [2, 3], intended: [1, 4] }, 60],
    [{ heard: [4], intended: [1, 4] }, 60],
    [{ heard: [2, 3], candidates: [5, 4] }, 5],
    [{ heard: [2, 3], candidates: [5, 4], learners: [4] }, 60],
    [{ heard: [2, 3], candidates: [5, 6] }, Infinity]
  ]
  for (const [heard, windows] of cases) {
    const found = [guardOf(), guardOf('surely')].map(one => windowsWhile(one, () => one.lasts, heard))
    t.same(found, [windows, Infinity], JSON.stringify(heard))
  }
  t.same([guardOf().isSure, guardOf('surely').isSure], [false, true])
})

t.test('after 5 windows of campaigns it prefers the longest log, and a leader restarts the wait', async t => {
  const guard = guardOf()
  const campaigns = { heard: [2, 3], candidates: [6, 7] }
  t.equal(windowsWhile(guard, () => !guard.prefers(logOf(7)), campaigns), 5)
  t.notOk(guard.prefers(logOf(6)))
  guard.heardLeader()
  t.notOk(guard.prefers(logOf(7)))
  t.equal(windowsWhile(guard, () => guard.lasts, { heard: [2, 3] }), 5)
})

t.test('it yields to a longer log for 5 windows, until it has followed a leader', async t => {
  const guard = guardOf()
  windowsWhile(guard, () => guard.lasts, { heard: [2, 3] })
  const yieldsAfter = (isAhead: boolean): number => {
    guard.heardCandidate(2 as MemberId, logOf(9), isAhead)
    return windowsWhile(guard, () => guard.yields, { heard: [] })
  }
  t.same([yieldsAfter(false), yieldsAfter(true)], [0, 5])
  guard.heardLeader()
  t.equal(yieldsAfter(true), 0)
})

const timing = { heartbeatTicks: 2, electionTicks: 10, checkQuorum: true }

/** Returns the ticks between the heartbeats that a follower needs. */
function gaps (timer: HeartbeatTimer, count: number, isWaiting: boolean, mark = 0): string[] {
  return Array.from({ length: count }, () => {
    let need
    let ticks = 0
    for (; need === undefined && ticks < 100; ticks++) need = timer.step(1, timing, isWaiting, mark as Offset)
    timer.sentHeartbeat(mark as Offset)
    return `${need} ${ticks}`
  })
}

t.test('retries back off up to the regular heartbeat, and begin again after progress', async t => {
  const timer = new HeartbeatTimer()
  t.same(gaps(timer, 1, false), ['due 20'])
  t.same(gaps(timer, 6, true), ['retry 3', 'retry 5', 'retry 9', 'retry 17', 'due 20', 'due 20'])
  timer.progressed()
  timer.sentHeartbeat(0 as Offset)
  t.same(gaps(timer, 1, true), ['retry 3'], 'a heartbeat that was no retry does not count')
  t.equal(backstopTicks(timing), 100)
})

t.test('a high watermark gets one step in which an append may carry it', async t => {
  const timer = new HeartbeatTimer()
  t.same(gaps(timer, 2, false, 5), ['retry 2', 'due 20'])
  timer.sentAppend(6 as Offset)
  t.same(gaps(timer, 1, false, 6), ['due 20'])
})
