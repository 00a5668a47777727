/** Which records the members of a share group get from one leader. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { buildBatch, frameBatch } from '../../../../src/protocol/record/records.ts'
import { Leader, lowerLimits } from './kit.ts'

const ok = { errorCode: ErrorCode.NONE }
const invalid = { errorCode: ErrorCode.INVALID_RECORD_STATE }

t.test('a response keeps to its limits, but always has one record', async t => {
  const leader = new Leader('none', { locksMax: 6 }).append('aaaa', 'aaaa')
  t.same(
    [leader.take('A', 2), leader.take('A', 9, 0), leader.take('B'), leader.take('B')],
    [[0, 1], [2], [3, 4, 5], []]
  )
  t.match(leader.describe(), { waitReason: 'lock-limit', lockCount: 6 })
})

t.test('only the holder acknowledges, and a request applies as a whole', async t => {
  const leader = new Leader('none', { canRenew: false }).append('abcd')
  leader.take('A', 2)
  leader.take('B', 1)
  for (const other of [2, 3, 4, 2 ** 50]) t.match(leader.acknowledge('A', 'accept', [0, other]), invalid)
  t.match(leader.acknowledge('A', 'renew', [0]), invalid)
  t.match([leader.acknowledge('A', 'reject', [1]), leader.acknowledge('A', 'reject', [1])], [ok, ok])
  t.match(leader.acknowledge('A', 'release', [1]), invalid)
  t.match(leader.saves.at(-1), { startOffset: 0, finishedCount: 1 })
  t.same(leader.reports, ['rejected 1'])
  leader.acknowledge('A', 'giveBack', [0, 2])
  t.same(leader.acquire('C').ranges, [0, 0, 1, 3, 3, 1])
})

t.test('the last two attempts are delivered alone, and then the record is skipped', async t => {
  const leader = new Leader('none').append('ab')
  for (const ranges of [[0, 1, 1], [0, 1, 2], [0, 1, 3], [0, 0, 4], [1, 1, 4], [0, 0, 5]]) {
    t.same(leader.acquire('A').ranges, ranges)
    leader.acknowledge('A', 'release', [...new Set(ranges.slice(0, 2))])
  }
  t.same([leader.drain('A'), leader.reports], [[[1]], ['exhausted 0']])
})

t.test('locks end with their time or session, and after two such ends a record comes alone', async t => {
  const leader = new Leader('key').append('abc')
  leader.take('A')
  leader.pass(20_000)
  leader.acknowledge('A', 'renew', [2])
  const subscription = leader.subscribe('B')
  leader.pass(10_000)
  t.same([subscription.count, leader.take('B'), leader.reports], [2, [0, 1], ['expired 2']])
  leader.acknowledge('B', 'accept', [], true)
  t.match(leader.acquire('C'), { ranges: [0, 0, 3], lapses: [2] })
})

t.test('a failed head backs off, and blocks only its key', async t => {
  const leader = new Leader('key').append('aab-', 'b-')
  leader.acknowledge('A', 'release', leader.take('A', 1))
  t.same(leader.drain('B'), [[2, 3, 5], [4]])
  for (const waitMs of [1000, 2000, 4000, 8000, 16_000, 30_000, 30_000]) {
    leader.pass(waitMs - 1)
    t.same(leader.take('A'), [])
    leader.pass(11)
    t.same(leader.take('A'), [0])
    leader.acknowledge('A', 'release', [0])
  }
  t.hasStrict(leader.describe().keys, [
    { offset: 0, waitingCount: 1, deliveryCount: 8, memberId: null, failingMs: 91_070, remainingMs: 30_000 }
  ])
  leader.changeLeader()
  leader.take('A')
  t.equal(leader.describe().keys[0].failingMs, 91_000, 'the next leader knows the age of the failure')
})

t.test('without parking, other keys pass a failing one until it fills the window, and saves stay small', async t => {
  lowerLimits(t, { windowMax: 500, saveBytesPerSecond: Infinity, parkedKeysMax: 0 })
  const leader = new Leader('key').append(...Array(6).fill('ab'.repeat(100)))
  leader.take('A', 1)
  leader.acknowledge('B', 'accept', leader.take('B'))
  t.match(leader.describe(), { waitReason: null }, 'a healthy backlog is no reason for an alert')
  leader.acknowledge('A', 'release', [0])
  t.equal(leader.drain('B').length, 498)
  t.match(leader.describe(), { waitReason: 'window-full', keys: [{ offset: 0, waitingCount: 499 }] })
  const sizes = leader.saves.map(({ bytes }) => bytes.length)
  t.ok(sizes.reduce((sum, size) => sum + size) / sizes.length < Math.max(...sizes) / 7)
  leader.changeLeader()
  t.same(leader.take('B'), [])
  leader.pass(1000)
  t.equal(leader.drain('B').flat().length, 1200 - 499)
})

t.test('a member that fetches ahead gets more than its share only if the others leave theirs', async t => {
  const leader = new Leader('key').append('abcdef', 'abcdef')
  leader.members = 3
  t.same([leader.take('A'), leader.take('A'), leader.take('B')], [[0, 1], [], [2, 3]])
  const [yielding, staying] = [leader.subscribe('A'), leader.subscribe('B', false)]
  leader.pass(10)
  t.same([yielding.count, staying], [0, {}])
  leader.pass(40)
  t.same([staying.count, leader.take('B')], [2, [4, 5]])
})

t.test('waiting fetches are woken one at a time', async t => {
  const leader = new Leader('none')
  const subscriptions = ['A', 'B', 'C', 'D'].map(memberId => leader.subscribe(memberId))
  const counts = () => subscriptions.flatMap(({ count }) => count ?? [])
  leader.append('ab')
  t.same(counts(), [2])
  leader.pass(20)
  t.same(counts(), [2, 2])
  leader.take('B', 1)
  leader.take('C', 1)
  leader.pass(100)
  t.same(counts(), [2, 2, 1])
})

t.test('a batch that cannot be opened waits for all earlier records, and all later ones wait for it', async t => {
  for (const attributes of [0, 1]) {
    const opaque = () => frameBatch({ records: [{}, {}], attributes }, new Uint8Array(30).fill(0xff))
    t.same(new Leader('key').append('aa', opaque(), 'bc').drain('A'), [[0], [1], [2], [3], [4, 5]])
    const leader = new Leader('none').append('aa', opaque(), 'bc')
    t.same(Buffer.from(leader.acquire('A').records), Buffer.concat(leader.batches))
  }
})

t.test('responses keep their bytes while chunks are evicted and buffers are reused', async t => {
  lowerLimits(t, { cacheBytesMax: 30_000 })
  const batches = Array.from('abcdefghijkl', letter => buildBatch({ records: [{ value: letter.repeat(5000) }] }))
  const leader = new Leader('none').append(...batches)
  const received = []
  for (let turn = 0; turn < 4; turn++) {
    received.push(Buffer.concat([leader.acquire('A', 2), leader.acquire('B', 1)].map(({ records }) => records)))
    leader.pass(1)
  }
  t.ok(Buffer.concat(received).equals(Buffer.concat(batches)))
  t.ok(leader.memory.cacheBytes <= 30_000)
})

t.test('a long scan takes several event loop turns', async t => {
  const leader = new Leader('key').append(...'a'.repeat(200), 'b')
  leader.take('A', 1)
  const subscription = leader.subscribe('B')
  t.same(subscription, {})
  leader.pass(10)
  t.same([subscription.count, leader.take('B')], [1, [200]])
})

t.test('an idle group writes nothing, and an unused state frees its memory', async t => {
  const leader = new Leader('key').append('aa')
  leader.acknowledge('A', 'accept', leader.take('A'))
  leader.take('A', 0)
  const before = [leader.saves.length, leader.stateEpoch]
  for (let i = 0; i < 10; i++) {
    leader.subscribe('A')
    leader.pass(30_000)
  }
  leader.pass(65_000)
  t.same([leader.saves.length, leader.stateEpoch], before)
  t.same([leader.groups.count, leader.memory.windowBytes, leader.memory.cacheBytes], [0, 0, 0])
})

t.test('an open waits while the thread has no memory for windows', async t => {
  const leader = new Leader('none').append('a')
  leader.memory.windowBytes = 2 ** 30
  const subscription = leader.subscribe('A')
  t.same([leader.take('A'), leader.describe().waitReason], [[], 'memory'])
  leader.memory.windowBytes = 0
  leader.pass(0)
  t.equal(subscription.count, 1)
})
