/** Allocations of several threads and owners on one budget. */
import t, { type Test } from 'tap'
import {
  type Allocation,
  allocationOverdueMs,
  allocationRetryMs,
  roomBytesMin
} from '../../src/runtime/memory-budget.ts'
import { MemoryKit } from './memory-kit.ts'
import { VirtualScheduler } from './virtual-scheduler.ts'

const mib = 2 ** 20
const room = 100 * mib

function setUp (t: Test) {
  const scheduler = new VirtualScheduler()
  const kit = new MemoryKit({ budgetBytes: room, threads: 2, scheduler })
  t.teardown(() => kit.threads.forEach(memory => memory.checkInvariants()))
  const [order, allocations] = [[] as string[], [] as Allocation[]]
  const take = (thread: number, bytes: number, owner = 'taker') =>
    kit.threads[thread]!.tryAllocate(bytes, 'requests', owner)
  const wait = (thread: number, bytes: number, owner: string) =>
    kit.threads[thread]!.allocate(bytes, 'responses', owner, allocation => {
      order.push(owner)
      allocations.push(allocation)
    })
  return { kit, scheduler, order, allocations, take, wait }
}

t.test('threads share what the measurement leaves, which is never less than a minimum', async t => {
  const { kit, take } = setUp(t)
  kit.measure(room / 2)
  t.ok(take(0, room / 4))
  t.notOk(take(1, room / 4 + 1))
  t.ok(take(1, room / 4))
  kit.measure(2 * room)
  t.equal(kit.memory.roomBytes, roomBytesMin)
})

t.test('a lone allocation of any size succeeds, and its release is final', async t => {
  const { kit, take } = setUp(t)
  const allocation = take(0, 9 * room + 1)!
  t.notOk(take(1, 1))
  allocation.release()
  allocation.resize(mib)
  allocation.release()
  t.equal(kit.memory.allocatedBytes, 0)
})

t.test('the owner that holds least is served first, and a newcomer does not overtake it', async t => {
  const { scheduler, order, take, wait } = setUp(t)
  take(0, room / 2, 'flood')
  const other = take(1, room / 2)!
  for (const owner of ['flood', 'flood', 'healthy']) wait(0, room / 4, owner)
  await scheduler.settle()
  other.release()
  t.notOk(take(0, 1, 'newcomer'))
  await scheduler.advance(allocationRetryMs)
  t.same(order, ['healthy', 'flood'])
})

t.test('an overdue allocation stops other threads until it is cancelled', async t => {
  const { scheduler, take, wait } = setUp(t)
  take(1, room / 2)
  const waiting = wait(0, room, 'large')
  await scheduler.advance(allocationOverdueMs - 1)
  t.ok(take(1, 1))
  await scheduler.advance(1)
  t.notOk(take(1, 1))
  waiting.cancel()
  await scheduler.settle()
  t.ok(take(1, 1))
})

t.test('two threads with overdue allocations take turns', async t => {
  const { kit, scheduler, order, allocations, wait } = setUp(t)
  allocations.push(kit.exhaust())
  for (const thread of [0, 0, 1, 1]) wait(thread, room, `thread ${thread}`)
  await scheduler.advance(allocationOverdueMs)
  for (let i = 0; i < 4; i++) {
    allocations.pop()!.release()
    await scheduler.advance(allocationRetryMs)
  }
  t.same(order, ['thread 0', 'thread 1', 'thread 0', 'thread 1'])
})

t.test('a slow client with a small allocation does not block one that needs all the room', async t => {
  const { scheduler, order, take, wait } = setUp(t)
  take(1, mib)
  wait(0, 2 * room, 'large')
  await scheduler.advance(allocationOverdueMs + allocationRetryMs)
  t.same(order, ['large'])
})

t.test('a thread dies with allocations, expected growth and the turn', async t => {
  const { kit, scheduler, take, wait } = setUp(t)
  kit.exhaust()
  kit.memory.expect(mib)
  wait(0, mib, 'overdue')
  await scheduler.advance(allocationOverdueMs)
  kit.board.clear(0)
  t.ok(take(1, mib))
  t.ok(take(1, room - mib))
})

t.test('the uses add allocations to reports', async t => {
  const { kit: { memory }, take } = setUp(t)
  take(0, 1)
  memory.report('requests', () => 2)
  memory.report('jobs', () => 4)()
  t.same([...memory.uses()], [['requests', 1 + 2]])
})
