import t from 'tap'
import { backOffMs } from '../../src/base/back-off.ts'
import { seededRandom } from '../../src/base/prng.ts'

const backOff = { firstMs: 100, msMax: 1000 }

t.test('the delay doubles up to its limit, however many failures there are', async t => {
  t.same([1, 2, 3, 4, 5, 5000].map(failures => backOffMs(backOff, failures)), [100, 200, 400, 800, 1000, 1000])
  t.equal(backOffMs({ firstMs: 0, msMax: 1000 }, 5000), 0)
})

t.test('jitter spreads the delays, and never exceeds the limit', async t => {
  const random = seededRandom(1)
  const delays = Array.from({ length: 1000 }, () => backOffMs(backOff, 9, random))
  t.ok(delays.every(ms => ms >= 800 && ms <= 1000))
  t.ok(new Set(delays).size > 100)
})
