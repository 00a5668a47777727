/** Delays last as long as they say, whenever the broker's clock has stepped before they begin. */
import t from 'tap'
import { done, later, put, setUp, values } from './kit.ts'

const timing = { tickMs: 500 }

for (const stepMs of [600_000, 30_000, -600_000]) {
  for (const afterMs of [0, 20_000, 75_000]) {
    t.test(`${afterMs} ms after a step of ${stepMs} ms`, async t => {
      const { cluster, leader } = await setUp({ initial: [1], timing, guardsClock: true })
      await put(cluster, leader, later('next month', 30 * 86_400_000))
      await cluster.run(1100)
      cluster.aheadMs = stepMs
      await cluster.run(afterMs)
      await put(cluster, leader, later('short', 100), later('long', 90_000))
      await cluster.run(80)
      t.same(values(leader), [])
      await cluster.run(40)
      t.same(values(leader), ['short'])
      await cluster.run(89_800)
      t.same(values(leader), ['short'])
      await cluster.run(200)
      t.same(values(leader), ['short', 'long'])
      await done(cluster)
    })
  }
}
