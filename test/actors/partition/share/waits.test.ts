/** Members choose how long a record waits after they have released it or given it back. */
import t, { type Test } from 'tap'
import { Leader } from './kit.ts'

const hourMs = 3_600_000

t.test('a chosen wait replaces the back-off, and only a release counts the delivery', async t => {
  const leader = new Leader('key').append('abca')
  t.same(leader.take('x'), [0, 1, 2])
  leader.acknowledge('x', 'giveBack', [0], false, [0, 5000])
  leader.acknowledge('x', 'release', [1, 2], false, [1, 0])
  t.same(leader.acquire('x').ranges, [1, 1, 2])
  leader.pass(4990)
  t.same(leader.acquire('x').ranges, [2, 2, 2], 'the key of a waiting record waits too')
  leader.pass(20)
  t.same(leader.acquire('x').ranges, [0, 0, 1])
})

t.test('a wait applies only to a lock that it ends', async t => {
  const leader = new Leader('none').append('abc')
  t.same([leader.take('x', 1), leader.take('y', 1)], [[0], [1]])
  leader.acknowledge('x', 'giveBack', [1, 2], false, [0, hourMs, 1, hourMs, 2, hourMs])
  leader.acknowledge('x', 'renew', [0], false, [0, 0])
  t.same(leader.take('z'), [2])
  leader.acknowledge('y', 'giveBack', [1], false, [1, -5])
  t.same(leader.take('z'), [1])
})

t.test('a long wait goes on without members, on another thread and at the next leader', async t => {
  const leader = new Leader('key').append('aa')
  leader.acknowledge('x', 'giveBack', leader.take('x'), false, [0, hourMs])
  leader.pass(hourMs / 4)
  leader.move()
  leader.pass(hourMs / 4)
  leader.changeLeader()
  t.same(leader.take('x'), [])
  leader.pass(hourMs / 2 - 100)
  t.same(leader.take('x'), [])
  leader.pass(31_000)
  t.same(leader.acquire('x').ranges, [0, 0, 1])
})

t.test('postponed records take turns as retries, and the member learns which they are', async t => {
  const leader = new Leader('key').append('abc')
  leader.acknowledge('x', 'giveBack', leader.take('x'), false, [0, 0, 1, 0, 2, 0])
  leader.append('defg')
  for (const [turn, offset] of [0, 3, 1, 4, 2, 5, 0, 6].entries()) {
    const { ranges, postponements } = leader.acquire('x', 1)
    t.same([ranges, postponements], [[offset, offset, 1], offset < 3 ? [turn < 6 ? 1 : 2] : undefined])
    leader.acknowledge('x', offset < 3 ? 'giveBack' : 'accept', [offset], false, [offset, 0])
  }
})

/** Returns a leader at which the first record of each key has just been postponed. */
function postponing (keys: string, waitMs: number, more: Partial<Leader> = {}): Leader {
  const leader = Object.assign(new Leader('key'), more).append(keys)
  const offsets = leader.take('x')
  leader.acknowledge('x', 'giveBack', offsets, false, offsets.flatMap(offset => [offset, waitMs]))
  return leader
}

function endsIn (t: Test, leader: Leader, ms: number): void {
  const subscription = leader.subscribe('x')
  t.equal(leader.describe().keys[0].remainingMs, ms)
  leader.pass(ms - 20)
  t.same(subscription, {}, 'it is not early')
  leader.pass(40)
  t.equal(subscription.count, 1, 'a timer ends the wait')
}

t.test('a wait counts the time before each change of leader, and the time without a leader', async t => {
  const leader = postponing('aa', 29_000)
  for (let changes = 0; changes < 2; changes++) {
    leader.pass(8000)
    leader.changeLeader()
    leader.pass(3000)
    t.same(leader.take('x'), [])
  }
  endsIn(t, leader, 29_000 - 2 * (8000 + 3000))
})

t.test("a date that is advanced ends chosen waits and the group's back-off, but no lock", async t => {
  const leader = postponing('a', hourMs, { settings: new Leader('key', { backoffMs: 20_000 }).settings }).append('bc')
  t.same(leader.take('x'), [1, 2])
  leader.acknowledge('x', 'release', [1])
  for (const due of [1, 0]) {
    leader.dateOffsetMs += hourMs / 2
    leader.pass(10)
    t.same(leader.take('y'), [due])
  }
})

t.test('a next leader whose date is too early waits no longer than the saved remainder', async t => {
  const leader = postponing('aa', 9000)
  leader.changeLeader()
  leader.dateOffsetMs -= hourMs
  endsIn(t, leader, 9000)
})

t.test('a wait that begins during a clock jump keeps its length when the date is corrected', async t => {
  const leader = postponing('aa', 9000, { hasClockJump: true })
  leader.dateOffsetMs += hourMs
  endsIn(t, leader, 9000)
})

t.test('a postponement counts once, and the count outlasts a failure, a stop and a change of leader', async t => {
  const leader = new Leader('key', { backoffMs: 0 }).append('abc')
  const offsets = leader.take('x')
  for (let copies = 0; copies < 2; copies++) leader.acknowledge('x', 'giveBack', offsets, false, [1, 0])
  leader.acknowledge('x', 'release', leader.take('x'), false, [1, 0])
  leader.acknowledge('x', 'giveBack', leader.take('x'))
  leader.changeLeader()
  t.same(leader.acquire('y').postponements, [0, 1, 0])
})

t.test('an operator ends the wait of a key, of an offset or of all records, but no lock', async t => {
  const leader = postponing('abcda', hourMs)
  const subscription = leader.subscribe('x')
  t.equal(leader.retry(-1, 'a').retried, 1)
  t.equal(subscription.count, 1)
  t.has(leader.acquire('x'), { ranges: [0, 0, 1], postponements: [1] })
  t.equal(leader.retry(-1, 'a').retried, 0, 'a late copy finds the record locked')
  t.equal(leader.retry(2).retried, 1)
  t.same(leader.take('x'), [2])
  t.equal(leader.retry(-1).retried, 2)
  t.same(leader.take('x'), [1, 3])
  t.equal(new Leader('none').append('a').retry(-1, 'a').refusal, 'unordered')
})

t.test('a new leader of a stopped group finds the key by its hash, and saves the end of its wait', async t => {
  const leader = postponing('abb', hourMs)
  leader.changeLeader()
  leader.isGroupEmpty = true
  t.equal(leader.retry(-1, 'b').retried, 1)
  leader.changeLeader()
  leader.isGroupEmpty = false
  t.same(leader.take('x'), [1])
})
