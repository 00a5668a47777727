/** Input waits while its thread lacks time or memory. The clock and the measurement are injected. */
import t from 'tap'
import { GatedInput, gateLimits, InputGate } from '../../src/net/input-gate.ts'
import { MemoryBoard } from '../../src/runtime/memory-board.ts'
import { MemoryBudget } from '../../src/runtime/memory-budget.ts'
import { VirtualScheduler } from '../runtime/virtual-scheduler.ts'

const mib = 2 ** 20
const { turnMs, smallBytes, pauseMsMax, measureMs } = gateLimits

function setUp (leftBytes: number) {
  const scheduler = new VirtualScheduler()
  const board = MemoryBoard.create(1, 512 * mib)
  board.publishBytes('brink', 36 * mib)
  const truth = { leftBytes, lagMs: 0 }
  const measure = (): void => board.publishBytes('used', 512 * mib - truth.leftBytes)
  measure()
  const gate = new InputGate(new MemoryBudget(board, 0, scheduler, measure), scheduler, () => truth.lagMs)
  const resumed: string[] = []
  const connect = (name: string) => new GatedInput({ resume: () => resumed.push(name) })
  const passes = (bytes: number, input = connect('flood')): boolean => {
    gate.announce(input, bytes)
    return input.waitingBytes === 0
  }
  return { board, scheduler, gate, truth, resumed, connect, passes }
}

t.test('in a long turn, only one small request of each connection passes', async t => {
  const { scheduler, gate, resumed, connect, passes } = setUp(400 * mib)
  const [small, closed] = [connect('small'), connect('closed')]
  t.ok(passes(mib))
  scheduler.now += turnMs
  t.notOk(passes(mib))
  t.ok(passes(smallBytes, small))
  t.notOk(passes(smallBytes, small))
  t.notOk(passes(mib, closed))
  gate.leave(closed)
  await scheduler.advance(1)
  t.same(resumed, ['flood', 'small'])
})

t.test('a thread finds the brink by itself, and input trickles until memory is free again', async t => {
  const { scheduler, truth, resumed, passes } = setUp(100 * mib)
  truth.leftBytes = 0
  t.same(Array.from({ length: 4 }, () => passes(mib)), [true, false, false, false])
  await scheduler.advance(pauseMsMax + measureMs)
  t.equal(resumed.length, 1)
  truth.leftBytes = 100 * mib
  await scheduler.advance(2 * measureMs)
  t.equal(resumed.length, 3)
})

t.test('other input cannot take the memory that an unfinished large write will need', async t => {
  const { board, passes } = setUp(100 * mib)
  board.setBytes(0, 'writing', 20 * mib)
  t.same([passes(mib), passes(mib)], [true, false])
})

t.test('input trickles while another thread lags', async t => {
  const { truth, passes } = setUp(400 * mib)
  truth.lagMs = gateLimits.lagMsMax + 1
  t.same([passes(mib), passes(mib)], [true, false])
})

t.test('while memory is short, each large request waits some seconds for a lagging thread', async t => {
  const { scheduler, truth, resumed, passes } = setUp(100 * mib)
  truth.lagMs = gateLimits.lagMsMax + 1
  t.same([passes(mib), passes(mib), passes(100)], [false, false, true])
  await scheduler.advance(gateLimits.holdMsMax - measureMs)
  t.same(resumed, [])
  await scheduler.advance(gateLimits.holdMsMax - measureMs)
  t.same(resumed, ['flood'])
  truth.lagMs = 0
  await scheduler.advance(2 * measureMs)
  t.same(resumed, ['flood', 'flood'])
})

t.test("a calm client's large request does not queue behind a flood", async t => {
  const { scheduler, resumed, connect, passes } = setUp(0)
  const calm = connect('calm')
  for (let i = 0; i < 100; i++) passes(mib)
  for (let i = 0; i < 4; i++) {
    t.ok(passes(100, calm))
    await scheduler.advance(measureMs)
  }
  t.notOk(passes(mib, calm))
  await scheduler.advance(pauseMsMax)
  t.same(resumed, ['calm'])
})

t.test('input stays paced for a while after the brink, but a very large request does not wait here', async t => {
  const { board, passes } = setUp(100 * mib)
  board.publish('recovering', 1)
  t.same([passes(mib), passes(mib), passes(gateLimits.allocationBytes + 1)], [true, false, true])
})

t.test('requests of a few kilobytes share one wait for a lagging thread', async t => {
  const { scheduler, truth, resumed, passes } = setUp(100 * mib)
  truth.lagMs = gateLimits.lagMsMax + 1
  const sizes = [gateLimits.lookBytes, 2 * smallBytes, 2 * smallBytes]
  for (const bytes of sizes) passes(bytes)
  await scheduler.advance(2 * gateLimits.holdMsMax - measureMs)
  t.equal(resumed.length, sizes.length)
})
