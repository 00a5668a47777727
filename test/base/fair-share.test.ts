import t from 'tap'
import { createShares, fairShare } from '../../src/base/fair-share.ts'
import fc from '../support/properties.ts'

t.test('threads get what they want or an equal part of the rest, and together no more than the total', async t => {
  const total = 1000
  fc.assert(fc.property(fc.array(fc.nat(1500), { minLength: 1, maxLength: 64 }), wants => {
    const shared = createShares(wants.length)
    const shares = wants.map((_, thread) => fairShare(shared, 'write-cache', thread))
    shares.forEach((share, thread) => share(total, wants[thread]!))
    const held = shares.map((share, thread) => Math.min(wants[thread]!, share(total, wants[thread]!)))
    const sum = (list: number[]): number => list.reduce((sum, one) => sum + one, 0)
    return Math.abs(sum(held) - Math.min(total, sum(wants))) < 1e-6 &&
      held.every((own, thread) => own === wants[thread] || own > Math.max(...held) - 1e-6)
  }))
  t.pass()
})

t.test('budgets are separate', async t => {
  const shared = createShares(2)
  fairShare(shared, 'write-cache', 1)(100, 30)
  t.same((['write-cache', 'spare-files'] as const).map(budget => fairShare(shared, budget, 0)(100, 0)), [70, 100])
})
