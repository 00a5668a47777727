/** The arithmetic of a tube's rate. */
import t from 'tap'
import { isSlow, Limiter } from '../../../../src/actors/partition/jobs/limits/limiter.ts'
import type { TubeLimits } from '../../../../src/actors/partition/jobs/messages.ts'
import { noLimits } from './kit.ts'

const bucket = { ...noLimits, rate: 2, perMs: 4000, burst: 3 }
const window = { ...bucket, isStrict: true }

function limiterAt (clock: { now: number }, limits: TubeLimits): Limiter {
  return new Limiter(limits, { id: 1, now: () => clock.now, freed: () => {} })
}

/** Starts jobs until the rate holds one back. */
function exhaust (limiter: Limiter): [started: number, waitMs: number] {
  let started = 0
  for (; limiter.waitMs === 0 && started < 10; started++) limiter.charge()
  return [started, limiter.waitMs]
}

t.test('a rate is slow if a new leader would have to wait for more than a second', async t => {
  const rates: Array<[rate: number, perMs: number, isStrict: boolean]> = [[2, 2000, false], [2, 1000, true]]
  for (const [rate, perMs, isStrict] of rates) {
    t.same([perMs, perMs + 1].map(perMs => isSlow({ ...noLimits, rate, perMs, isStrict })), [false, true])
  }
  t.equal(isSlow(noLimits), false)
})

t.test('a refund counts until the bucket has had time to fill', async t => {
  for (const [afterMs, started] of [[0, 1], [5999, 1], [6000, 0]] as const) {
    const clock = { now: 50_000 }
    const limiter = limiterAt(clock, bucket)
    limiter.charge()
    clock.now += afterMs
    exhaust(limiter)
    limiter.refund(50_000)
    t.equal(exhaust(limiter)[0], started, `after ${afterMs} ms`)
  }
})

t.test('new limits keep the tokens, unless there was no rate', async t => {
  const limiter = limiterAt({ now: 50_000 }, noLimits)
  limiter.change(bucket)
  limiter.charge()
  limiter.change({ ...bucket, perMs: 8000 })
  t.same(exhaust(limiter), [2, 4000])
  limiter.change(noLimits)
  limiter.change(window)
  t.same(exhaust(limiter), [2, 4100])
})

t.test('a new leader continues from the stored usage, or else assumes that the rate is used up', async t => {
  for (const [limits, fullWaitMs] of [[bucket, 2000], [window, 4100]] as const) {
    const clock = { now: 50_000 }
    const old = limiterAt(clock, limits)
    exhaust(old)
    clock.now += 300
    const usage = old.usage(1_000_000)
    const next = limiterAt({ now: 7000 }, limits)
    next.restore(usage, 1_000_501)
    t.equal(next.waitMs, fullWaitMs - 800)
    next.restore(usage, 900_000)
    t.equal(next.waitMs, fullWaitMs - 300, 'a clock that is behind takes no time back')
    next.drain()
    t.equal(next.waitMs, fullWaitMs)
  }
})
