import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { runInLanes } from '../../../src/broker/thread-balance/lanes.ts'

/** Runs moves in virtual time. Returns how many were running, itself included, when each began, and 0 for a pause. */
async function run (
  count: number,
  durationOf: (running: number, index: number) => number,
  starvedShare = 0
): Promise<number[]> {
  let now = 0
  const running: Array<{ endsAt: number, end: () => void }> = []
  const widths: number[] = []
  const moves = Array(count).keys().map(index =>
    new Promise<void>(resolve => {
      widths.push(running.length + 1)
      running.push({ endsAt: now + durationOf(running.length + 1, index), end: resolve })
    })
  )
  const sleep = async (ms: number): Promise<void> => {
    widths.push(0)
    now += ms
  }
  let hasEnded = false
  runInLanes(moves, count, () => now, { starvedShare: () => starvedShare, sleep }).then(() => (hasEnded = true))
  for (await turn(); running.length > 0; await turn()) {
    if (hasEnded) throw new Error('the plan has ended before its moves')
    const first = running.sort((a, b) => a.endsAt - b.endsAt).shift()!
    now = first.endsAt
    first.end()
  }
  if (!hasEnded || widths.filter(width => width > 0).length !== count) throw new Error('the plan is incomplete')
  return widths
}

t.test('quick moves widen from one at a time to as many as end the plan in five seconds, and at most 32', async t => {
  t.equal(Math.max(...await run(100, () => 50)), 1)
  const widths = await run(400, () => 50)
  t.strictSame(widths.slice(0, 3), [1, 1, 2])
  t.equal(Math.max(...widths), 4)
  t.equal(Math.max(...await run(4000, () => 50)), 32)
})

t.test('five moves can share a core and be quick: hardly more than twice as many ever run', async t => {
  t.ok(Math.max(...await run(5000, running => 10 * running)) <= 11)
})

t.test('on a slow disk, moves widen as long as that does not slow them down', async t => {
  t.equal(Math.max(...await run(200, () => 400)), 16)
  t.ok(Math.max(...await run(200, running => 400 * running)) <= 3)
})

t.test('the cores become scarce: the moves go on with few at a time', async t => {
  const widths = await run(1000, (running, index) => index < 100 ? 50 : 1000 * running)
  t.ok(Math.max(...widths.slice(-50)) <= 3)
})

t.test('the thread waits for a core: each slow move of the first five seconds is followed by a pause', async t => {
  const widths = await run(200, () => 100, 0.3)
  t.strictSame(widths.slice(0, 50), Array(25).fill([1, 0]).flat())
  t.strictSame(new Set(widths.slice(50)), new Set([1, 2, 3, 4]), 'the later moves widen as usual')
  t.strictSame(await run(400, () => 50, 0.3), await run(400, () => 50), 'quick moves need no pause')
  t.notOk((await run(200, () => 100, 0.1)).includes(0), 'nor do moves that are slow for another reason')
})

t.test('one move is unusually quick: the others still run together', async t => {
  t.equal(Math.max(...await run(200, (_, index) => index === 0 ? 10 : 60)), 3)
})

t.test('an empty plan ends at once', async t => {
  t.strictSame(await run(0, () => 0), [])
})
