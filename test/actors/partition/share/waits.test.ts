/** Members choose how long a record waits after they have released it or given it back. */
import t from 'tap'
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
  for (const offset of [0, 3, 1, 4, 2, 5, 0, 6]) {
    const { ranges, postponed } = leader.acquire('x', 1)
    t.same([ranges, postponed], [[offset, offset, 1], offset < 3 ? [offset] : undefined])
    leader.acknowledge('x', offset < 3 ? 'giveBack' : 'accept', [offset], false, [offset, 0])
  }
})
