/** When a broker is full, from injected measurements. All sizes are in MiB. */
import t from 'tap'
import { judgeLimits, MemoryJudge } from '../../src/runtime/memory-judge.ts'
import { MemoryKit } from './memory-kit.ts'

const mib = 2 ** 20
const [limit, reserve] = [512, 64]
const budget = limit - reserve
const stepMs = 50

function setUp (budgetBytes = budget * mib) {
  const { board, memory } = new MemoryKit({ limitBytes: limit * mib, budgetBytes })
  board.setBytes(0, 'live', budgetBytes / 2)
  const judge = new MemoryJudge(board)
  const levels: string[] = []
  memory.onFullness(level => levels.push(level))
  let nowMs = 0
  /** Measures `used` until the thread collects, and `collected` from then on. */
  const run = (ms: number, used: number, { collected = used, isHung = false, sockets = 0, coming = 0 } = {}): void => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += stepMs) {
      judge.observe(nowMs, used * mib, sockets * mib, coming * mib)
      memory.refresh()
      if (!judge.isCollecting || isHung) continue
      board.set(0, 'collections', board.fact('collections'))
      used = collected
    }
  }
  return { board, memory, levels, run }
}

t.test('far from the budget, nothing is collected, and near it, caches stay', async t => {
  const { board, run } = setUp()
  run(60_000, budget / 2)
  t.equal(board.fact('collections'), 0)
  run(2 * judgeLimits.nearEveryMs, budget)
  t.equal(board.fact('collections'), 2)
  t.equal(board.fact('pressures'), 0)
})

t.test('garbage and caches do not make a broker full', async t => {
  const { memory, levels, run } = setUp()
  let shrinks = 0
  memory.onPressure(() => shrinks++)
  for (let i = 0; i < 5; i++) run(200, limit, { collected: budget - reserve / 4 })
  t.same(levels, [])
  t.equal(shrinks, 5)
})

t.test('the memory that is kept for the console makes it full earlier', async t => {
  const { memory, run } = setUp()
  run(5000, budget - 32, { coming: 32 })
  t.equal(memory.fullness, 'room')
  run(5000, budget - 31, { coming: 32 })
  t.equal(memory.fullness, 'full')
})

t.test('state makes it full and then critical, and it recovers a quarter of the reserve lower', async t => {
  const { memory, levels, run } = setUp()
  run(200, budget + 1)
  run(200, budget + reserve / 2 + 1)
  run(60_000, budget - reserve / 4 + 1)
  t.same(levels, ['full', 'critical', 'full'])
  run(stepMs, budget - reserve / 4)
  t.equal(memory.fullness, 'room')
})

t.test('the backlog drains, and the broker does not stay full of its garbage', async t => {
  const { board, levels, run } = setUp()
  run(60_000, budget + 1)
  const before = board.fact('collections')
  run(judgeLimits.everyMsMax + 3 * stepMs, budget + 1, { collected: budget / 2 })
  t.same(levels, ['full', 'room'])
  t.equal(board.fact('collections'), before + 1)
})

t.test('allocations do not make it full, but state cannot grow into the memory that they hold', async t => {
  const { memory, levels, run } = setUp()
  run(5000, budget + reserve / 8, { sockets: 200 })
  memory.forceAllocate(200 * mib, 'responses', 'stalled')
  run(5000, budget + reserve / 8)
  t.same(levels, [])
  run(5000, budget + reserve / 8 + 1)
  t.same(levels, ['full'])
})

t.test('the allocations of the requests that fill it excuse little of its state', async t => {
  const { memory, levels, run } = setUp()
  memory.forceAllocate(reserve / 8 * mib, 'requests', 'producer')
  run(5000, budget + reserve / 16)
  t.same(levels, ['full'])
})

t.test('a coming step of growth makes it full before it is taken, but not critical', async t => {
  const { memory, levels, run } = setUp()
  run(200, budget - 50)
  memory.expect(200 * mib)
  run(200, budget - 50)
  memory.expect(-200 * mib)
  run(stepMs, budget - 50)
  t.same(levels, ['full', 'room'])
})

t.test('a broker with hardly any state may use most of its reserve', async t => {
  const { board, levels, run } = setUp()
  board.setBytes(0, 'live', 20 * mib)
  run(60_000, limit - reserve / 4)
  t.same(levels, [])
})

t.test('one heap makes it full, whatever the process uses', async t => {
  const { board, levels, run } = setUp()
  const { full, critical, recovered } = judgeLimits.heap
  for (const percent of [full, full + 1, critical + 1, recovered]) {
    board.set(0, 'heapPercent', percent)
    run(2000, 100)
  }
  t.same(levels, ['full', 'critical', 'room'])
})

t.test('a thread that does not collect delays the verdict, but only briefly near the limit', async t => {
  for (const [used, waitMs] of [[budget + 1, judgeLimits.collectionMsMax], [limit, judgeLimits.urgentMs]] as const) {
    const { memory, run } = setUp()
    run(waitMs, used, { isHung: true })
    t.equal(memory.fullness, 'room')
    run(stepMs, used, { isHung: true })
    t.equal(memory.fullness, 'full')
  }
})

t.test('a broker that was all but full refuses at once when half its reserve goes', async t => {
  const { memory, run } = setUp()
  run(200, budget)
  run(stepMs, budget + reserve / 2 + 1, { isHung: true })
  t.equal(memory.fullness, 'full')
})

t.test('without a reserve it is never full', async t => {
  const { levels, run } = setUp(limit * mib)
  run(60_000, 2 * limit)
  t.same(levels, [])
})
