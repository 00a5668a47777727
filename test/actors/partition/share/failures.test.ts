/** What a share group gets when leaders, coordinators and logs change under it. */
import assert from 'node:assert/strict'
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { Leader, lowerLimits } from './kit.ts'

t.test('a save takes 4 s: an acknowledgement and its repetition time out, and records are given back', async t => {
  const leader = new Leader('key').append('aab')
  leader.take('A', 1)
  leader.coordinator = 'slow'
  const replies = [leader.acknowledge('A', 'accept', [0]), leader.acknowledge('A', 'accept', [0]), leader.acquire('B')]
  t.same([replies, leader.groups.isBusy], [[{}, {}, {}], true])
  leader.pass(4000)
  t.same(replies.map(one => one.ranges ?? one.errorCode), [
    ErrorCode.REQUEST_TIMED_OUT,
    ErrorCode.REQUEST_TIMED_OUT,
    []
  ])
  leader.coordinator = 'absent'
  leader.pass(0)
  const subscription = leader.subscribe('B')
  t.same([leader.take('B'), subscription, leader.describe().waitReason], [[], {}, 'coordinator'])
  leader.coordinator = 'up'
  leader.pass(1000)
  t.equal(subscription.count, 2)
  leader.changeLeader()
  t.same(leader.acquire('B').ranges, [1, 2, 1])
})

t.test('a member closes its session, or its lock expires, while its fetch waits for a save', async t => {
  const leader = new Leader('key', { lockMs: 1000 }).append('a')
  leader.take('A', 0)
  leader.coordinator = 'slow'
  const closed = leader.acquire('A')
  leader.acknowledge('A', 'accept', [], true)
  const expired = leader.acquire('B')
  leader.pass(1000)
  const last = leader.acquire('C')
  leader.coordinator = 'up'
  leader.pass(0)
  t.same([closed.ranges, expired.ranges, last.ranges], [[], [], [0, 0, 1]])
})

t.test('a leader uses a state only once it is confirmed, and notices a reset while idle', async t => {
  const leader = new Leader('none').append('a')
  leader.replica.confirmedRound = 0
  const reply = leader.acquire('A')
  t.same([reply, leader.saves], [{}, []])
  leader.replica.confirmedRound = 1
  leader.pass(0)
  t.same(reply.ranges, [0, 0, 1])
  const subscription = leader.subscribe('A')
  leader.stateEpoch++
  leader.saves.length = 0
  leader.pass(5000)
  t.same([subscription.count, leader.take('A')], [0, [0]])
  leader.stateEpoch++
  t.equal(leader.acknowledge('A', 'accept', [0]).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
})

t.test('a group starts at the latest offset, and the leader changes before a record arrives', async t => {
  const leader = new Leader('none', { start: 'latest' }).append('a')
  t.same(leader.take('A'), [])
  leader.changeLeader()
  t.same(leader.append('b').take('A'), [1])
})

t.test('a new leader honours the locks of an ordered group, outside the limit', async t => {
  const leader = new Leader('key', { locksMax: 2 }).append('ababc')
  leader.take('A')
  leader.changeLeader()
  t.same(leader.drain('B'), [[4]])
  t.equal(leader.acknowledge('A', 'accept', [0]).errorCode, ErrorCode.NONE)
  t.same(leader.drain('B'), [[2]])
  leader.pass(30_000)
  t.same(leader.drain('B'), [[1], [3]])
})

t.test('a new leader frees the locks of an unordered group, and keeps the last attempt', async t => {
  const leader = new Leader('none', { deliveryLimit: 2 }).append('a')
  for (const count of [1, 2, 2]) {
    t.same(leader.acquire('A').ranges, [0, 0, count])
    leader.changeLeader()
  }
})

t.test('retention or compaction removes a locked record, and its key still waits for the lock', async t => {
  for (const [removal, changesLeader] of [['compaction', true], ['retention', true], ['retention', false]] as const) {
    const leader = new Leader('key').append('aa', 'a')
    leader.take('A')
    if (changesLeader) leader.changeLeader()
    if (removal === 'compaction') leader.compact(0)
    else leader.visible.logStart = 2
    t.same([leader.take('B'), leader.describe().waitReason], [[], changesLeader ? 'inherited-lock' : null])
    leader.pass(30_000)
    t.same(leader.drain('B'), [[2]])
  }
})

t.test('a record that one leader skipped stays skipped at a leader that still has it', async t => {
  lowerLimits(t, { cacheBytesMax: 0 })
  const leader = new Leader('key').append('b', 'a', 'a', 'a', 'a', 'a')
  const { batches } = leader
  leader.compact(1)
  t.same(leader.take('A'), [0, 2])
  leader.compact(3)
  leader.acknowledge('A', 'accept', [2])
  t.same(leader.drain('B'), [[4], [5]])
  leader.changeLeader()
  leader.batches = batches
  t.same(leader.take('B'), [])
})

t.test('records that took the offsets of lost ones are delivered', async t => {
  const leader = new Leader('none').append('ab', 'cd')
  leader.drain('A')
  leader.changeLeader()
  leader.compact(2)
  leader.termEnd = leader.visible.visibleEnd = 2
  t.same(leader.append('xyz').take('A'), [2, 3, 4])
  leader.changeLeader()
  leader.termEnd = leader.visible.visibleEnd = leader.batches.length = 0
  t.same(leader.append('uv').take('A'), [0, 1], 'also if the whole term was lost')
})

t.test('a failed read skips nothing, and a damaged batch is reported instead of delivered', async t => {
  const leader = new Leader('none').append('a', 'b', 'c')
  leader.hasStalePlans = true
  t.same([leader.take('A'), leader.reports], [[], []])
  leader.hasStalePlans = false
  leader.batches[1]![70]! ^= 1
  leader.pass(10)
  t.same([leader.drain('A'), leader.reports, leader.describe().waitReason], [[[0]], ['damaged 1'], 'unreadable'])
  const subscription = leader.subscribe('A')
  leader.batches[1]![70]! ^= 1
  leader.pass(1000)
  t.same([subscription.count, leader.take('A')], [2, [1, 2]])
})

t.test('the full windows of other groups do not keep a state from opening', async t => {
  const busy = new Leader('key').append('a'.repeat(10_000))
  busy.take('A')
  const fullBytes = busy.memory.windowBytes
  // Each further partition finds the memory that the earlier ones have taken, until one has to keep its window small.
  for (let used = 0, windowMax = Infinity; windowMax > 100; used += fullBytes) {
    const leader = new Leader('key').append('a')
    leader.memory.windowBytes = used
    assert.deepEqual(leader.take('B'), [0], `with ${used} bytes in use`)
    windowMax = leader.describe().windowMax
  }
  t.pass()
})

t.test('minutes without a coordinator cost no attempts and lose no acknowledgement', async t => {
  const leader = new Leader('key', { deliveryLimit: 1 }).append('aab')
  leader.take('A', 1)
  leader.coordinator = 'absent'
  leader.acknowledge('A', 'accept', [0])
  for (let second = 0; second < 180; second++) {
    assert.deepEqual(leader.take('B'), [])
    leader.pass(1000)
  }
  leader.coordinator = 'up'
  leader.pass(1000)
  leader.changeLeader()
  t.same([leader.acquire('B').ranges, leader.reports], [[1, 2, 1], []])
})
