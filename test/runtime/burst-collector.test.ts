/** When a broker returns the memory of a burst, from injected measurements. All sizes are in MiB. */
import t from 'tap'
import { BurstCollector } from '../../src/runtime/burst-collector.ts'
import { MemoryKit } from './memory-kit.ts'

const mib = 2 ** 20

function setUp () {
  const { board } = new MemoryKit({ limitBytes: 1024 * mib, budgetBytes: 900 * mib })
  const collector = new BurstCollector(board)
  let [nowMs, cpuMs] = [0, 0]
  const observe = (ms: number, cores: number, used: number): void => {
    nowMs += ms
    cpuMs += cores * ms
    collector.observe(nowMs, used * mib, cpuMs)
  }
  observe(0, 0, 20)
  /** Measures `used` until the thread collects, and `collected` from then on. @returns all collections so far */
  const run = (seconds: number, cores: number, used: number, collected = used): number => {
    for (let second = 0; second < seconds; second++) {
      observe(1000, cores, used)
      if (!collector.isCollecting) continue
      board.set(0, 'collections', board.fact('collections'))
      used = collected
    }
    return board.fact('collections')
  }
  return { board, collector, observe, run }
}

t.test('a burst is collected once, also if a light load goes on, and caches stay', async t => {
  const { board, collector, run } = setUp()
  t.equal(run(60, 1.5, 300), 0)
  t.equal(run(120, 0.2, 300, 160), 1)
  t.notOk(collector.isCollecting)
  t.equal(board.fact('pressures'), 0)
})

t.test('a burst is left alone if the broker is small, has grown by less than half, or nears its budget', async t => {
  const { run } = setUp()
  const burst = (used: number, collected = used): number => {
    run(20, 1, used)
    return run(20, 0, used, collected)
  }
  t.same([burst(120), burst(300, 160), burst(230), burst(800), burst(250)], [0, 1, 1, 1, 2])
})

t.test('a large heap is left to V8, because its collection could stop the thread for seconds', async t => {
  const { board, run } = setUp()
  board.setBytes(0, 'heap', 400 * mib)
  run(20, 1, 600)
  t.equal(run(60, 0, 600), 0)
})

t.test('a steady load is no burst, however light it is', async t => {
  const { run } = setUp()
  run(60, 0.14, 300)
  t.equal(run(60, 0.09, 300), 0)
})

t.test('a burst has not ended while half a core is busy', async t => {
  const { run } = setUp()
  run(20, 8, 300)
  t.equal(run(60, 0.6, 300), 0)
  t.equal(run(20, 0.4, 300), 1)
})

t.test('a busy process that was suspended does not collect when it continues', async t => {
  const { observe, run } = setUp()
  run(20, 1, 300)
  observe(60_000, 0, 300)
  t.equal(run(20, 1, 300), 0)
})

t.test('the collection ends although a thread hangs', async t => {
  const { collector, observe } = setUp()
  for (const cores of [1, 0, 0, 0]) observe(4000, cores, 300)
  t.ok(collector.isCollecting)
  observe(4000, 0, 300)
  t.notOk(collector.isCollecting)
})
