/** Expired locks, late acknowledgements, and the longer locks of clients that buffer responses. */
import t from 'tap'
import { LockDurations } from '../../../../src/actors/partition/share/lock-durations.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { Leader, lowerLimits } from './kit.ts'

const lockMs = 10_000
const refused = ErrorCode.INVALID_RECORD_STATE
const ordered = (keys: string, leaders = 1): Leader =>
  Object.assign(new Leader('key', { lockMs }), { leaders }).append(keys)

/** Anna has taken all heads, and her locks have expired. */
function afterExpiry (keys: string): Leader {
  const leader = ordered(keys)
  leader.take('anna')
  leader.pass(lockMs)
  return leader
}

function secondsUntilFree (leader: Leader): number {
  let seconds = 0
  for (; seconds < 1000 && !leader.take('ben').includes(0); seconds++) leader.pass(1000)
  return seconds
}

t.test('a late accept counts for each record that no other member has had', async t => {
  for (const changesLeader of [false, true]) {
    const leader = afterExpiry('abab')
    if (changesLeader) leader.changeLeader()
    t.same(leader.take('ben', 1), [0])
    t.equal(leader.acknowledge('carl', 'accept', [1]).errorCode, refused)
    t.equal(leader.acknowledge('anna', 'accept', [0, 1]).errorCode, refused)
    t.same(leader.take('carl'), [3])
    leader.acknowledge('ben', 'release', [0])
    t.equal(leader.acknowledge('anna', 'accept', [0]).errorCode, refused)
  }
})

t.test('it counts after the group has become empty and its state was closed', async t => {
  const leader = afterExpiry('aa')
  leader.isGroupEmpty = true
  leader.pass(120_000)
  t.same(leader.take('anna'), [])
  const reply = leader.acknowledge('anna', 'accept', [0])
  leader.pass(1000)
  t.same([reply.errorCode, leader.saves.at(-1)!.startOffset], [0, 1])
})

t.test('without order, it counts after an expiry or a change of leader, and no member is barred', async t => {
  const leader = new Leader('none', { lockMs }).append('ab')
  leader.take('anna')
  leader.pass(lockMs)
  t.equal(leader.acknowledge('anna', 'accept', [0]).errorCode, 0)
  t.same(leader.take('anna'), [1])
  leader.changeLeader()
  t.equal(leader.acknowledge('anna', 'accept', [1]).errorCode, 0)
  t.same(leader.take('ben'), [])
})

t.test('the last holder gets other records, but not the expired one', async t => {
  const ends: Record<string, (leader: Leader) => unknown> = {
    'another lock time': leader => leader.pass(lockMs),
    'a new session': leader => leader.openSession('anna'),
    'giving it back': leader => leader.acknowledge('anna', 'giveBack', [0]),
    'a release and its back-off': leader => [leader.acknowledge('anna', 'release', [0]), leader.pass(1000)]
  }
  for (const [name, end] of Object.entries(ends)) {
    const leader = afterExpiry('aa')
    leader.changeLeader()
    leader.openSession('ben')
    t.equal(leader.acknowledge('anna', 'renew', [0]).errorCode, refused)
    const first = leader.subscribe('anna')
    t.same(first, {})
    leader.append('b')
    t.equal(first.count, 1)
    t.same(leader.drain('anna'), [[2]])
    const second = leader.subscribe('anna')
    end(leader)
    t.same([second.count, leader.take('anna')], [1, [0]], `until ${name}`)
  }
})

t.test("a bar outlasts another member's attempt, and ends with a refused acknowledgement", async t => {
  const leader = afterExpiry('aa')
  leader.acknowledge('ben', 'release', leader.take('ben'))
  leader.pass(3000)
  t.same(leader.take('anna'), [])
  t.equal(leader.acknowledge('anna', 'accept', [0]).errorCode, refused)
  t.same(leader.take('anna'), [0])
})

t.test('a lock from an earlier session causes no bar', async t => {
  const leader = ordered('a')
  leader.take('anna')
  leader.openSession('anna')
  leader.pass(lockMs)
  t.same(leader.take('anna'), [0])
})

t.test('members that all need longer than the lock still finish a record', async t => {
  for (const [members, workSeconds] of [[2, 15], [2, 55], [5, 25]] as const) {
    const leader = ordered('a')
    const endsAt = new Map<string, number>()
    for (let second = 0; second < 300; second++, leader.pass(1000)) {
      for (const member of 'vwxyz'.slice(0, members)) {
        if (endsAt.get(member) === second && endsAt.delete(member)) leader.acknowledge(member, 'accept', [0])
        if (!endsAt.has(member) && leader.take(member).length > 0) endsAt.set(member, second + workSeconds)
      }
    }
    t.equal(leader.saves.at(-1)!.startOffset, 1, `${members} members that need ${workSeconds} s`)
  }
})

t.test('accepting a parked record does not finish it', async t => {
  lowerLimits(t, { windowMax: 10 })
  const leader = ordered(`${'a'.repeat(30)}b`)
  leader.acknowledge('anna', 'release', leader.take('anna', 1))
  leader.pass(600)
  t.same(leader.drain('anna'), [[30]])
  leader.acknowledge('anna', 'accept', [20])
  const delivered: number[] = []
  for (let round = 0; round < 30; round++, leader.pass(1000)) delivered.push(...leader.drain('anna').flat())
  t.same(delivered, Array.from({ length: 30 }, (_, offset) => offset))
})

t.test('a lock allows for leaders and open responses, also at the next leader', async t => {
  for (const [leaders, open, seconds] of [[1, 0, 10], [1, 2, 30], [3, 0, 40], [3, 2, 50], [50, 1, 320]] as const) {
    const leader = ordered('a', leaders)
    leader.takeAhead('anna', open)
    leader.changeLeader()
    t.equal(secondsUntilFree(leader), seconds, `${leaders} leaders and ${open} responses`)
  }
})

t.test('the SDK and unordered groups keep one duration', async t => {
  const sdk = ordered('a', 3)
  const unordered = Object.assign(new Leader('none', { lockMs }), { leaders: 3 }).append('a')
  sdk.take('anna')
  unordered.takeAhead('anna', 1)
  t.same([sdk, unordered].map(secondsUntilFree), [10, 10])
})

t.test('a lock follows an assignment that has just grown, and a smaller one only later', async t => {
  for (const [before, after, waitMs, seconds] of [[1, 3, -1, 40], [3, 1, 0, 40], [3, 1, 40_000, 10]] as const) {
    const leader = Object.assign(new Leader('key', { lockMs }), { leaders: before as number })
    leader.take('anna')
    leader.leaders = after
    if (waitMs >= 0) {
      leader.take('carl')
      leader.pass(waitMs)
    }
    leader.append('a').takeAhead('anna')
    t.equal(secondsUntilFree(leader), seconds)
  }
})

t.test('after its first duration, a lock ends with the membership', async t => {
  for (const changesLeader of [false, true]) {
    for (const [goneAtMs, seconds] of [[0, 10], [15_000, 1]] as const) {
      const leader = ordered('a', 3)
      leader.takeAhead('anna')
      leader.pass(goneAtMs)
      if (changesLeader) leader.changeLeader()
      leader.gone = ['anna']
      t.equal(secondsUntilFree(leader), seconds)
    }
  }
})

t.test('a buffered record stays locked while its member renews others, up to the cap', async t => {
  const leader = ordered('ab', 3)
  leader.takeAhead('anna')
  leader.acknowledge('anna', 'renew', leader.takeAhead('anna'))
  t.match(leader.saves.at(-1), { holders: { renewing: ['anna'] } })
  leader.renewing = ['anna']
  t.equal(secondsUntilFree(leader), 320)
})

t.test('a response counts the retries that are left for its member', async t => {
  const leader = afterExpiry('abc')
  const limits = { recordsMax: 1, retriesMax: 0, handlers: 1 }
  t.same(['anna', 'ben'].map(member => leader.acquireWith(member, limits).retryCount), [0, 3])
})

t.test('the holder of an overdue lock is reported once a second, counted from its last renewal', async t => {
  const leader = ordered('a', 3)
  leader.takeAhead('anna')
  leader.pass(5000)
  leader.acknowledge('anna', 'renew', [0])
  const before = leader.requests.length
  leader.pass(12_500)
  t.same(leader.requests.slice(before).map(({ at }) => at), [15_001, 16_001, 17_001])
  t.match(leader.saves.at(-1), { holders: { overdue: ['anna'] } })
})

t.test('a buffered record has all its durations ahead when its member stops renewing others', async t => {
  const leader = ordered('a', 3)
  leader.takeAhead('anna')
  leader.renewing = ['anna']
  leader.pass(lockMs)
  leader.renewing = []
  t.equal(secondsUntilFree(leader), 40)
})

t.test('a smaller count of leaders applies after the durations of the larger one', async t => {
  const durations = new LockDurations()
  const steps = [[3, 0], [1, 100], [1, 499], [1, 500], [2, 501], [2, 502]] as const
  const results = steps.map(([leaders, now]) => [durations.update(leaders, 100, now), durations.countFor(0)])
  t.same(results, [[0, 4], [0, 4], [0, 4], [0, 1], [2, 3], [0, 3]])
})

t.test('an accept still finishes the other records of a member that may have lost one with its session', async t => {
  const leader = ordered('aba')
  leader.take('anna', 1)
  leader.acknowledge('anna', 'accept', [], true)
  t.same([leader.take('ben', 1), leader.take('anna')], [[0], [1]])
  t.same([leader.acknowledge('anna', 'accept', [0, 1]).errorCode, leader.describe().windowCount], [refused, 2])
})

t.test('a late accept gives the next holder more time only from the second lock expiry on', async t => {
  for (const [holders, seconds] of [[['ben'], 10], [['carl', 'ben'], 30]] as const) {
    const leader = afterExpiry('a')
    for (const holder of holders.slice(0, -1)) {
      leader.take(holder)
      leader.pass(lockMs)
    }
    leader.take('ben')
    leader.acknowledge('anna', 'accept', [0])
    t.equal(leader.skip(0, 'cancel').deliveryCount, holders.length + 1)
    leader.pass(1000 * seconds - 1)
    t.equal(leader.describe().lockCount, 1)
    leader.pass(1)
    t.equal(leader.describe().lockCount, 0)
  }
})

t.test('locks that end within 10 ms of a sweep wait for the next', async t => {
  const leader = ordered('ab')
  leader.take('anna', 1)
  leader.pass(1)
  leader.take('anna', 1)
  const counts = [lockMs - 1, 9, 1].map(ms => {
    leader.pass(ms)
    return leader.describe().lockCount
  })
  t.same(counts, [1, 1, 0])
})
