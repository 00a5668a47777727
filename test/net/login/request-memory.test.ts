/** Shares of the request memory. */
import t from 'tap'
import { ConnectionMemory, RequestMemory } from '../../../src/net/login/request-memory.ts'

const kib = 1024

t.test('a principal holds at most half, and waits without delaying others', async t => {
  const memory = new RequestMemory(64 * kib)
  const held = memory.join('greedy').acquire(32 * kib)!
  const second = memory.join('greedy')
  t.equal(second.acquire(1), undefined, 'all its connections count together')
  let served: Uint8Array | undefined
  t.ok(second.wait({ memoryFree: () => (served = second.acquire(1)) }, 1, 1))
  const modest = memory.join('modest')
  for (let count = 0; count < 2000; count++) modest.release(modest.acquire(32 * kib)!)
  t.equal(served, undefined)
  second.release(held)
  t.ok(served)
  t.equal(memory.whole.lentBytes, 4 * kib)
})

t.test('one larger request is possible, and a share also waits for the whole pool', async t => {
  const memory = new RequestMemory(64 * kib)
  const [large, other] = [memory.join('large'), memory.join('other')]
  const held = large.acquire(100 * kib)!
  t.equal(other.acquire(1), undefined)
  const called: string[] = []
  const gone = { memoryFree: () => called.push('gone') }
  t.ok(other.wait(gone, 1, 40 * kib))
  t.notOk(large.wait({ memoryFree: () => {} }, 1, 40 * kib), 'the bytes that waiters keep have one bound')
  other.leave(gone)
  t.ok(other.wait({ memoryFree: () => called.push('waiter') }, 1, 40 * kib))
  large.release(held)
  t.same(called, ['waiter'])
})

t.test("a share ends with its principal's last connection", async t => {
  const memory = new RequestMemory(64 * kib)
  const share = memory.join('a')
  memory.join('a')
  memory.leave('a')
  t.equal(memory.join('a'), share)
  memory.leave('a')
  memory.leave('a')
  t.not(memory.join('a'), share)
})

t.test('a buffer from before the login goes back to the pool of unauthenticated connections', async t => {
  const memory = new RequestMemory(64 * kib)
  const connection = new ConnectionMemory(memory.unauthenticated)
  const before = connection.acquire(16 * kib)!
  connection.pool = memory.join('a')
  const after = connection.acquire(8 * kib)!
  t.same([memory.unauthenticated.lentBytes, memory.whole.lentBytes], [16 * kib, 8 * kib])
  for (const buffer of [before, after]) connection.release(buffer)
  t.same([memory.unauthenticated.lentBytes, memory.whole.lentBytes], [0, 0])
})

t.test('unauthenticated connections that hold all their memory do not block a usual login message', async t => {
  const { unauthenticated } = new RequestMemory(64 * kib)
  for (let count = 0; count < 64; count++) unauthenticated.acquire(60 * kib)
  t.equal(unauthenticated.acquire(60 * kib), undefined)
  const buffer = unauthenticated.acquire(3 * kib)
  t.ok(buffer)
  unauthenticated.release(buffer!)
  t.equal(unauthenticated.lentBytes, 64 * 64 * kib)
})
