/** Parked keys share their reads, and do not wait for keys that are much slower. */
import t from 'tap'
import { scaledLimits, workOff } from './backlog.ts'
import { lowerLimits } from './kit.ts'

lowerLimits(t, scaledLimits)

t.test('an outage that parks half of 800 unequally busy keys at most doubles the reads', async t => {
  const backlog = { count: 60_000, keyOf: (uniform: number) => 801 ** uniform - 1, handlers: 400 }
  const outage = { ...backlog, fails: (key: number, now: number) => key % 2 === 1 && now < 4000 }
  const [healthy, together] = [workOff(backlog), workOff(outage)]
  lowerLimits(t, { scanGroupSlowdownMax: 0 })
  const apart = workOff(outage)
  t.comment(JSON.stringify({ healthy, together, apart }))
  t.ok(together.parkedKeysMax >= 400)
  t.ok(together.timesRead <= 2 * healthy.timesRead)
  t.ok(apart.timesRead > 3 * healthy.timesRead, 'without scan groups, the keys read for themselves')
  t.ok(together.ms < 1.1 * apart.ms, 'the backlog takes no longer')
})

for (const [trouble, slowMs] of [['hang', Infinity], ['are slow', 5000]] as const) {
  t.test(`keys that resume do not wait for others that ${trouble}`, async t => {
    const isHealthy = (key: number): boolean => key >= 10
    const backlog = {
      count: 30_000,
      keyOf: (uniform: number) => 100 * uniform,
      handlers: 100,
      fails: (key: number, now: number) => isHealthy(key) && key < 60 && now < 1000,
      handlerMs: (key: number) => isHealthy(key) ? 5 : slowMs,
      isAwaited: isHealthy
    }
    const together = workOff(backlog)
    lowerLimits(t, { scanGroupSlowdownMax: 0 })
    const apart = workOff(backlog)
    t.comment(JSON.stringify({ together, apart }))
    t.ok(together.parkedKeysMax >= 50 && together.ms < 2 * apart.ms)
  })
}
