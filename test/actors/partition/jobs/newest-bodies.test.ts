import t from 'tap'
import { NewestBodies } from '../../../../src/actors/partition/jobs/queue/newest-bodies.ts'

const bodyOf = (id: number, bytes = 10): Uint8Array => new Uint8Array(bytes).fill(id)

t.test('the newest bodies are there, and the oldest are forgotten first', async t => {
  const bodies = new NewestBodies(100, 50)
  for (let id = 1; id <= 11; id++) bodies.add(id, bodyOf(id))
  t.equal(bodies.get(5), undefined)
  for (let id = 6; id <= 11; id++) t.same(bodies.get(id), bodyOf(id))
  t.equal(bodies.get(12), undefined)
})

t.test('a body larger than a piece takes the place of older ones', async t => {
  const bodies = new NewestBodies(100, 50)
  for (let id = 1; id <= 6; id++) bodies.add(id, bodyOf(id))
  bodies.add(7, bodyOf(7, 60))
  t.equal(bodies.get(6), undefined)
  t.same(bodies.get(7), bodyOf(7, 60))
})

t.test('jobs that are gone leave their room to others', async t => {
  const bodies = new NewestBodies(100, 50)
  for (let id = 1; id <= 10; id++) bodies.add(id, bodyOf(id))
  for (let id = 6; id <= 10; id++) bodies.remove(id)
  for (let id = 11; id <= 15; id++) bodies.add(id, bodyOf(id))
  for (const id of [1, 5, 11, 15]) t.same(bodies.get(id), bodyOf(id))
})

t.test('numbers may be left out', async t => {
  const bodies = new NewestBodies(100, 50)
  bodies.add(1, bodyOf(1))
  bodies.add(9, bodyOf(9))
  t.same(bodies.get(1), bodyOf(1))
  t.equal(bodies.get(5), undefined)
  t.same(bodies.get(9), bodyOf(9))
})

t.test('a body that was given out stays as it is', async t => {
  const bodies = new NewestBodies(100, 50)
  bodies.add(1, bodyOf(1))
  const body = bodies.get(1)
  bodies.remove(1)
  for (let id = 2; id <= 30; id++) bodies.add(id, bodyOf(id))
  t.same(body, bodyOf(1))
})

t.test('empty bodies are forgotten, too', async t => {
  const bodies = new NewestBodies(200, 100)
  for (let id = 1; id <= 50_000; id++) bodies.add(id, new Uint8Array(0))
  t.same([bodies.get(1), bodies.get(50_000)?.length], [undefined, 0])
})

t.test('a piece is freed with its last job, unless it still takes new ones, and holds 8,192 at most', async t => {
  const bodies = new NewestBodies(100, 10)
  const held = (...ids: number[]): boolean[] => ids.map(id => bodies.get(id) !== undefined)
  for (const id of [1, 2, 3]) bodies.add(id, new Uint8Array(5))
  bodies.remove(1)
  t.same(held(2, 3), [true, true])
  for (const id of [2, 3]) bodies.remove(id)
  t.same(held(2, 3), [false, true])
  for (let id = 4; id <= 8195; id++) bodies.add(id, new Uint8Array(0))
  for (let id = 4; id <= 8194; id++) bodies.remove(id)
  t.same(held(8194, 8195), [false, true])
  bodies.add(8196, new Uint8Array(101))
  t.same(held(8195, 8196), [false, true], 'a body beyond the whole budget is kept alone')
  bodies.checkInvariants()
})

t.test('the cache shrinks while memory is short', async t => {
  let isShort = false
  const body = new Uint8Array(10)
  const cache = new NewestBodies(16 * body.length, body.length, () => isShort)
  for (const id of [1, 2, 3]) cache.add(id, body)
  isShort = true
  cache.add(4, body)
  t.same([1, 2, 3, 4].filter(id => cache.get(id) !== undefined), [3, 4])
})
