/** What a leader tells operators about blocked keys, and how it skips a record for them. */
import t from 'tap'
import { TakenLocks } from '../../../../src/actors/partition/share/operator/taken-locks.ts'
import { Window } from '../../../../src/actors/partition/share/window.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { skipHoldMs } from '../../../../src/protocol/domain/share-skip.ts'
import { AcknowledgeType } from '../../../../src/protocol/record/acknowledge-type.ts'
import { Leader, lowerLimits, range } from './kit.ts'

const done = { errorCode: ErrorCode.NONE, refusal: null }

t.test('only the first unfinished record of a key is skipped, also at a leader that has scanned nothing', async t => {
  lowerLimits(t, { windowMax: 4 })
  const leader = new Leader('key').append('abaaaaa')
  leader.take('A', 2)
  leader.acknowledge('A', 'accept', [1])
  leader.changeLeader()
  t.hasStrict(leader.skip(3), { refusal: 'not-first', headOffset: 0 })
  t.same([1, 6, 7].map(offset => leader.skip(offset).refusal), ['finished', 'not-reached', 'beyond-end'])
  t.hasStrict(leader.skip(0), done)
  t.equal(leader.acknowledge('A', 'renew', [0]).errorCode, ErrorCode.INVALID_RECORD_STATE)
  leader.changeLeader()
  t.same(leader.drain('B').flat(), [2, 3, 4, 5, 6])
  t.same(leader.reports, ['operator 0'])
})

t.test('a parked record is not taken for a finished one', async t => {
  lowerLimits(t, { windowMax: 20 })
  const leader = new Leader('key', { backoffMs: 30_000 }).append(...Array(5).fill('ab'.repeat(10)))
  leader.acknowledge('A', 'release', leader.take('A', 1))
  for (let round = 0; round < 20; round++) {
    leader.drain('B')
    leader.pass(200)
  }
  t.hasStrict(leader.describe(), { parkedKeyCount: 1, parkedCount: 49, keys: [{ waitingCount: 49 }] })
  leader.changeLeader()
  t.hasStrict(leader.skip(40), { refusal: 'not-first', headOffset: 0 })
  t.equal(leader.skip(41).refusal, 'finished')
  const replies = [leader.skip(0), leader.skip(2)]
  leader.pass(100)
  t.hasStrict(replies, [done, done])
  t.same(leader.take('B'), [4])
})

t.test('a skip waits for its save, and a leader whose state was reset refuses nothing', async t => {
  const leader = new Leader('key').append('aa')
  leader.take('A')
  leader.coordinator = 'slow'
  const reply = leader.skip(0)
  t.same(reply, {})
  leader.pass(4000)
  t.equal(reply.errorCode, ErrorCode.REQUEST_TIMED_OUT)
  leader.coordinator = 'up'
  leader.pass(0)
  leader.stateEpoch++
  t.equal(leader.skip(0).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
})

t.test('a hold excludes members and other skips, also at a new leader, until cancelled or abandoned', async t => {
  const leader = new Leader('key', { locksMax: 1 }).append('aa')
  leader.take('A')
  t.hasStrict(leader.skip(0, 'hold'), { ...done, deliveryCount: 1, hasLapsed: false })
  leader.skip(0, 'hold')
  leader.skip(0, 'cancel')
  t.equal(leader.acknowledge('A', 'renew', [0]).errorCode, ErrorCode.NONE)
  leader.skip(0, 'hold')
  leader.changeLeader()
  t.equal(leader.skip(0, 'hold', '2').refusal, 'busy')
  leader.pass(skipHoldMs)
  t.same(leader.take('B'), [], 'the first member may not have noticed yet')
  t.hasStrict(leader.skip(0, 'hold', '2'), { ...done, hasLapsed: true })
  t.equal(leader.skip(0).refusal, 'busy')
  t.hasStrict(leader.skip(0, 'finish', '2'), done)
  t.same(leader.take('B'), [1])
})

t.test("a member's accept does not end a hold, and still finishes its other records", async t => {
  for (const lateMs of [0, 31_000]) {
    const leader = new Leader('key').append('abab')
    leader.take('A')
    leader.pass(lateMs)
    leader.skip(0, 'hold')
    t.equal(leader.acknowledge('A', 'accept', [0, 1]).errorCode, ErrorCode.INVALID_RECORD_STATE)
    t.same(leader.take('B'), [3])
  }
})

t.test("a skip does not cost Java's consumer the other records of its poll", async t => {
  const leader = new Leader('key', { lockMs: 30_000, backoffMs: 0 }).append('abc')
  const poll = [0, 1, 2].flatMap(() => leader.takeAhead('A'))
  leader.skip(1, 'hold')
  t.equal(leader.acknowledge('A', 'renew', poll).errorCode, ErrorCode.NONE)
  leader.skip(1)
  for (let renewal = 0; renewal < 4; renewal++) {
    leader.pass(20_000)
    t.equal(leader.acknowledge('A', 'renew', poll).errorCode, ErrorCode.NONE)
  }
  t.same(leader.take('B'), [])
  t.equal(leader.acknowledge('A', 'renew', [1]).errorCode, ErrorCode.INVALID_RECORD_STATE, 'alone, it is refused')
  t.equal(leader.acknowledge('A', 'release', poll).errorCode, ErrorCode.NONE)
  t.same(leader.take('B'), [0, 2])
})

t.test('the record of an abandoned skip is delivered again', async t => {
  const leader = new Leader('key').append('aa')
  leader.skip(0, 'hold')
  leader.changeLeader()
  t.same(leader.take('A'), [])
  leader.pass(skipHoldMs + 100)
  t.same(leader.take('A'), [0])
  t.hasStrict(leader.skip(0, 'hold', '2'), { ...done, hasLapsed: true })
})

t.test('the monitor sees what waits for a hung member that sends nothing', async t => {
  const leader = new Leader('key').append('a')
  const look = () => {
    for (let round = 0; round < 3; round++) leader.describe(true)
    leader.pass(2000)
    return leader.describe(true)
  }
  leader.take('A')
  t.same(look().keys, [])
  leader.append('aa')
  t.hasStrict(look().keys, [{ offset: 0, waitingCount: 2, runningMs: 4000 }])
  leader.changeLeader()
  t.hasStrict(look().keys, [{ offset: 0, waitingCount: 2, memberId: 'A' }])
  leader.visible.logStart = 1
  leader.changeLeader()
  t.hasStrict(look(), { waitReason: 'inherited-lock', keys: [{ offset: 0, waitingCount: 2 }] })
  t.hasStrict(leader.skip(0), done)
  t.same(leader.take('B'), [1])
})

t.test('a hung key is listed among many failing ones, and errors are bounded', async t => {
  lowerLimits(t, { errorsMax: 2 })
  const leader = new Leader('key').append('abcdefghijklmno'.repeat(2))
  const failing = leader.take('A').slice(0, -1)
  leader.reportError('B', 5, 'not the holder')
  for (const offset of failing) leader.reportError('A', offset, `error ${offset}`)
  leader.acknowledge('A', 'release', failing)
  t.notMatch(JSON.stringify(leader.describe(true).keys), 'error 0')
  leader.pass(2000)
  const { keys, keyCount } = leader.describe()
  t.same([keyCount, keys.length, keys.at(-1).offset], [15, 10, 14])
  t.same(keys.flatMap(({ lastError }: any) => lastError ?? []), ['error 0', 'error 1'])
})

for (const [parkedKeysMax, isFull] of [[0, true], [10, false]] as const) {
  t.test(`a healthy burst beside an idle member, with ${parkedKeysMax} parked keys`, async t => {
    lowerLimits(t, { windowMax: 100, parkedKeysMax })
    const leader = new Leader('key').append('a'.repeat(300), 'b')
    for (let round = 0; round < 20; round++) {
      leader.acknowledge('A', 'accept', leader.take('A'))
      leader.pass(100)
    }
    t.hasStrict(leader.describe(), { isStarved: isFull, waitReason: isFull ? 'window-full' : null })
  })
}

t.test('failing keys are listed first, then slow ones, and then those with the most waiting records', async t => {
  const leader = new Leader('key', { backoffMs: 30_000 }).append('abcdefg', 'bbcdeee')
  leader.pass(999)
  leader.take('A', 4)
  leader.describe()
  leader.acknowledge('A', 'release', [0])
  leader.pass(100)
  leader.acknowledge('A', 'release', [1])
  leader.acknowledge('A', 'giveBack', [2])
  leader.take('B', 5)
  leader.acknowledge('B', 'giveBack', [2, 6])
  leader.describe()
  const offsets = (keysMax?: number): number[] => leader.describe(false, keysMax).keys.map((key: any) => key.offset)
  leader.pass(899)
  t.same(offsets(), [1, 0, 4, 2, 3])
  leader.pass(1)
  t.same(offsets(), [1, 0, 3, 4, 2])
  leader.pass(100)
  t.same(offsets(), [1, 0, 4, 3, 5, 2], 'a slow key without a backlog counts while others lack a member')
  t.same([1, 2, 3].map(offsets), [[0], [0, 3], [1, 0, 3]], 'the oldest failure and the oldest lock stay')
  t.hasStrict(leader.describe(), { windowCount: 14, lockCount: 3, availableOffset: 2, keyCount: 6, isLoading: false })
  t.same([...leader.groups.measure(leader.now)], [{ isWindowFull: false, failingMs: 1100 }])
  leader.take('B')
  t.same([leader.describe().availableOffset, offsets()], [-1, [1, 0, 4, 3, 2]])
})

t.test('a description says when the keys of a saved state are not all known', async t => {
  const leader = new Leader('key').append('aab')
  leader.take('A')
  leader.changeLeader()
  leader.acknowledge('A', 'renew', [0])
  t.hasStrict(leader.describe(), { isLoading: true, windowCount: 3, keys: [] })
  leader.take('A')
  t.hasStrict(leader.append('c').describe(), { isLoading: false, keyCount: 1 })
})

t.test('a full window is blocked if half of it waits behind heads that have failed or were renewed', async t => {
  lowerLimits(t, { windowMax: 10, parkedKeysMax: 0 })
  for (const type of ['release', 'renew'] as const) {
    for (const [keys, isBlocked] of [['aaaaabbbbb', true], ['aaaabbbbbb', false], ['aaaaaabbb', false]] as const) {
      const leader = new Leader('key').append(keys)
      leader.take('A')
      leader.acknowledge('A', type, [0])
      t.equal(leader.describe().isWindowFull, isBlocked, `${keys} after a ${type}`)
    }
  }
})

t.test('a window is starved if it has not advanced by half in a second, until a lock after the last fetch', async t => {
  lowerLimits(t, { windowMax: 10, parkedKeysMax: 0 })
  const after = (advance: number, ms: number, count = 30): Leader => {
    const leader = new Leader('key', { lockMs: 5000 }).append('a'.repeat(count))
    leader.pass(3000)
    for (const offset of leader.take('A')) leader.acknowledge('A', 'accept', [offset])
    for (let left = advance - 1; left > 0; left--) leader.acknowledge('A', 'accept', leader.take('A'))
    leader.pass(ms)
    leader.take('A')
    return leader
  }
  const leaders = [after(4, 1000), after(4, 999), after(5, 1000), after(4, 1000, 14)]
  t.same(leaders.map(leader => leader.describe().isStarved), [true, false, false, false])
  const [starved] = leaders as [Leader]
  starved.acknowledge('A', 'accept', [4])
  starved.pass(4999)
  t.equal(starved.describe().isStarved, true)
  starved.pass(1)
  t.equal(starved.describe().isStarved, false)
})

t.test("a cancel ends neither a member's lock nor a hold that an earlier leader has granted", async t => {
  const leader = new Leader('key').append('ab')
  leader.take('A', 1)
  leader.skip(1, 'hold')
  t.hasStrict(leader.skip(0, 'cancel'), done)
  leader.changeLeader()
  t.hasStrict(leader.skip(1, 'cancel'), done)
  t.same([leader.take('B'), leader.describe().lockCount], [[], 2])
})

t.test('the last hundred taken locks are left out of the ranges of releases and renewals', async t => {
  const taken = new TakenLocks()
  const window = new Window(1000, new Map())
  for (const offset of [7, 3, 5]) taken.add(offset, 'A')
  taken.add(4, 'B')
  const { accept, release, renew } = AcknowledgeType
  t.same(taken.omitFrom([3, 7, release], 'A', window), [4, 4, release, 6, 6, release])
  t.same(taken.omitFrom([2, 3, accept, 4, 6, renew], 'A', window), [2, 3, accept, 4, 4, renew, 6, 6, renew])
  t.same(taken.omitFrom([2, 3, accept, 5, 5, renew], 'A', window), [2, 3, accept, 5, 5, renew])
  for (const offset of range(100, 197)) taken.add(offset, 'B')
  t.same(taken.omitFrom([3, 7, release], 'A', window), [4, 4, release, 6, 7, release])
})
