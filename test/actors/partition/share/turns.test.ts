import t from 'tap'
import type { ShareSettings } from '../../../../src/protocol/domain/group-settings.ts'
import { Leader, lowerLimits, offsetsOf, range } from './kit.ts'

const asSdk = { recordsMax: 1, retriesMax: 1, handlers: 40 }

/** The first `count` records have failed once, and are due again. */
function withRetries (order: 'key' | 'none', count: number, settings: Partial<ShareSettings> = {}): Leader {
  const leader = new Leader(order, { backoffMs: 0, deliveryLimit: 0, ...settings }).append('-'.repeat(count))
  const held = []
  while (held.length < count) held.push(...leader.take('A'))
  leader.acknowledge('A', 'release', held)
  return leader
}

const crash = (leader: Leader): unknown => leader.acknowledge('A', 'accept', [], true)

function withSuspects (count: number): Leader {
  const leader = new Leader('key', { backoffMs: 0 }).append('-'.repeat(count))
  for (let i = 0; i < 2; i++) {
    leader.take('A')
    crash(leader)
  }
  return leader
}

for (const order of ['key', 'none'] as const) {
  t.test(`order ${order}: first attempts and retries share a fetch, and retries take turns`, async t => {
    const leader = withRetries(order, 5).append('-'.repeat(9))
    for (const expected of [[0, 1, 5, 6], [2, 3, 7, 8], [0, 4, 9, 10]]) {
      t.same(leader.take('A', 4), expected)
      leader.acknowledge('A', 'release', expected.slice(0, 2))
      leader.acknowledge('A', 'accept', expected.slice(2))
    }
  })

  for (const [limit, recordsMax, bytesMax] of [['count', 1, 1 << 20], ['size', 500, 1]] as const) {
    t.test(`order ${order}: they alternate if the ${limit} allows one record`, async t => {
      const leader = withRetries(order, 3).append('----')
      for (const offset of [0, 3, 1, 4, 2, 5, 0, 6]) {
        t.same(leader.take('A', recordsMax, bytesMax), [offset])
        leader.acknowledge('A', offset < 3 ? 'release' : 'accept', [offset])
      }
    })
  }
}

t.test('slow retries get half of what a member holds, and half of the locks', async t => {
  for (const memberOf of [() => 'A', (i: number) => `member-${i}`]) {
    const leader = withRetries('none', 100, { locksMax: 100 }).append('-'.repeat(2000))
    const capacity = memberOf(0) === 'A' ? 20 : 100
    let held = 0
    for (let i = 0; i < 10; i++) {
      const offsets = leader.take(memberOf(i), capacity - held)
      held += offsets.filter(offset => offset < 100).length
      leader.acknowledge(memberOf(i), 'accept', offsets.filter(offset => offset >= 100))
    }
    t.equal(held, capacity / 2)
  }
})

t.test('a stated allowance holds without first attempts too, and a retry that is given back stays first', async t => {
  const leader = withRetries('key', 5)
  t.match(leader.acquireWith('A', { ...asSdk, recordsMax: 9, retriesMax: 2 }), { ranges: [0, 1, 2], retryCount: 3 })
  leader.acknowledge('A', 'giveBack', [1])
  t.same(leader.take('A', 1), [1])
  const subscription = leader.subscribe('A', false, true)
  t.same(subscription, {})
  leader.append('a')
  t.same([subscription.count, offsetsOf(leader.acquireWith('A', { ...asSdk, retriesMax: 0 }))], [1, [5]])
})

for (const [keys, windowMax] of [['a', 10_000], ['a', 400], ['abc', 1000]] as const) {
  t.test(`one handler reaches other keys behind a backlog of ${keys}, with ${windowMax} rows`, async t => {
    lowerLimits(t, { windowMax })
    const leader = new Leader('key').append(...Array(6).fill(keys.repeat(600 / keys.length)), 'xyz')
    const seen = range(0, 100).flatMap(() => {
      const offsets = leader.take('A', 1)
      leader.pass(100)
      leader.acknowledge('A', 'accept', offsets)
      return offsets
    })
    t.same(seen.filter(offset => offset >= 3600), [3600, 3601, 3602])
  })
}

for (const type of ['reject', 'release'] as const) {
  t.test(`short chains whose records all end with a ${type} take turns with the keys behind them`, async t => {
    const leader = new Leader('key', { deliveryLimit: 1 }).append('ab'.repeat(20), 'xyzxyz')
    for (const offset of [0, 1, 2, 40, 41, 42, 3, 4, 43, 44, 45]) {
      t.same(leader.take('A', 1), [offset])
      leader.acknowledge('A', offset < 40 ? type : 'accept', [offset])
    }
  })
}

t.test('suspects are halved through changes of leader, and only the crash of a lone one counts', async t => {
  const leader = withSuspects(40)
  const crashes = []
  while (crashes.length < 7) {
    const reply = leader.acquire('A')
    const offsets = offsetsOf(reply)
    leader.changeLeader()
    if (offsets.includes(0)) {
      crashes.push([offsets.length, reply.ranges[2] - reply.lapses[0]])
      crash(leader)
    } else leader.acknowledge('A', 'accept', offsets)
  }
  t.same(crashes, [[20, 1], [10, 1], [5, 1], [3, 1], [2, 1], [1, 1], [1, 2]])
})

t.test('other records come between the groups, which do not depend on the free handlers', async t => {
  const leader = withSuspects(40).append('---')
  for (const expected of [range(0, 20), [40], range(20, 40), [41]]) {
    t.same(offsetsOf(leader.acquireWith('A', asSdk)), expected)
    leader.acknowledge('A', 'accept', expected)
  }
})

t.test('a crash of the SDK counts only once it has said that the suspect is alone', async t => {
  const leader = withSuspects(1)
  leader.acquireWith('A', asSdk)
  crash(leader)
  t.match(leader.acquireWith('A', asSdk), { ranges: [0, 0, 4], lapses: [3], suspectsMax: 1 })
  leader.acknowledge('A', 'isolate', [0])
  crash(leader)
  t.match(leader.acquireWith('A', asSdk), { ranges: [0, 0, 5], lapses: [3] })
})

t.test('a crash no longer counts once the SDK has started other records beside the suspect', async t => {
  const leader = withSuspects(1)
  leader.acquireWith('A', asSdk)
  for (const type of ['isolate', 'accompany'] as const) leader.acknowledge('A', type, [0])
  leader.changeLeader()
  crash(leader)
  t.match(leader.acquireWith('A', asSdk), { ranges: [0, 0, 4], lapses: [3], suspectsMax: 1 })
})

t.test('a suspect that merely fails is cleared until its next lock expiry', async t => {
  const leader = withSuspects(1)
  leader.acknowledge('A', 'release', leader.take('A'))
  leader.append('a').changeLeader()
  t.same(leader.take('A'), [0, 1])
  crash(leader)
  t.match(leader.acquire('A'), { ranges: [0, 0, 5], lapses: [3], suspectsMax: 1 })
})

t.test('suspects come apart from other retries, and only with those of their own group size', async t => {
  const leader = withSuspects(8).append('-')
  t.same([leader.take('A'), leader.take('B')], [range(0, 4), [8]])
  crash(leader)
  leader.acknowledge('B', 'release', [8])
  const groups = range(0, 5).map(() => leader.take('C'))
  t.same(groups, [[4, 5], [6], [7], [0, 1], [2, 3]])
  t.same(leader.take('C'), [8])
})

t.test('a fetch that begins with first attempts takes no suspect along', async t => {
  const leader = withSuspects(4).append('----')
  t.same(range(0, 4).map(() => leader.take('A', 3)), [[0], [4, 5, 6], [1], [7]])
})

t.test('a fetch that allows no retry leaves the turn to the retries', async t => {
  const leader = withRetries('none', 1).append('--')
  t.same(offsetsOf(leader.acquireWith('A', { ...asSdk, retriesMax: 0 })), [1])
  t.same(leader.take('A', 1), [0])
})

t.test('keys take turns from the record that follows a failure on, and their line counts as memory', async t => {
  const leader = new Leader('key').append('aaxy')
  leader.take('A', 1)
  leader.acknowledge('A', 'reject', [0])
  const before = leader.memory.windowBytes
  t.same(leader.take('A', 1), [1])
  t.equal(leader.memory.windowBytes - before, 3 * 48)
  t.same(leader.take('A', 3), [2, 3])
  t.equal(leader.memory.windowBytes, before)
})

t.test("a group of suspects takes at most half of the SDK's handlers", async t => {
  const leader = withSuspects(40)
  leader.take('A')
  crash(leader)
  leader.changeLeader()
  t.match(leader.acquireWith('A', { ...asSdk, handlers: 5 }), { ranges: [0, 2, 4], suspectsMax: 3 })
})
