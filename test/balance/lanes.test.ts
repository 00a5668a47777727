import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { runInLanes } from '../../src/balance/lanes.ts'

/** Runs moves in virtual time. Returns how many were running, itself included, when each began. */
async function run (count: number, durationOf: (running: number, index: number) => number): Promise<number[]> {
  let now = 0
  const running: Array<{ endsAt: number, end: () => void }> = []
  const widths: number[] = []
  const moves = Array(count).keys().map(index =>
    new Promise<void>(resolve => {
      widths.push(running.length + 1)
      running.push({ endsAt: now + durationOf(running.length + 1, index), end: resolve })
    })
  )
  let hasEnded = false
  runInLanes(moves, count, () => now).then(() => (hasEnded = true))
  for (await turn(); running.length > 0; await turn()) {
    if (hasEnded) throw new Error('the plan has ended before its moves')
    const first = running.sort((a, b) => a.endsAt - b.endsAt).shift()!
    now = first.endsAt
    first.end()
  }
  if (!hasEnded || widths.length !== count) throw new Error('the plan is incomplete')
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

t.test('one move is unusually quick: the others still run together', async t => {
  t.equal(Math.max(...await run(200, (_, index) => index === 0 ? 10 : 60)), 3)
})

t.test('an empty plan ends at once', async t => {
  t.strictSame(await run(0, () => 0), [])
})
