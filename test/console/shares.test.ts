import t from 'tap'
import { ReadBudget } from '../../src/console/api/search/read-budget.ts'
import { SharedPool } from '../../src/base/shared-pool.ts'

t.test('owners that keep asking converge on equal shares', async t => {
  const pool = new SharedPool(300)
  t.same([pool.take('a', 151), pool.take('a', 150), pool.take('b', 75)], [false, true, true])
  for (let round = 0; round < 100; round++) {
    for (const owner of ['a', 'b']) {
      pool.release(owner, 1)
      while (pool.take(owner, 1));
    }
  }
  t.same([pool.heldBy('a'), pool.heldBy('b')], [100, 100])
})

t.test('the reserve for small shares is bounded', async t => {
  const pool = new SharedPool(100, 2)
  t.equal(Array.from({ length: 1000 }, (_, owner) => pool.take(String(owner), 2)).filter(Boolean).length, 75)
})

t.test("one user's exports do not hold up another's page, and busy users halve the rate", async t => {
  const budget = new ReadBudget()
  const secondOfBytes = 24 * 2 ** 20 - 64 * 1024
  for (let count = 1; count <= 10; count++) {
    t.equal(Math.round(budget.charge('a', secondOfBytes, 0)), count * 1000 - 200)
  }
  t.equal(budget.charge('b', 100_000, 0), 0)
  t.equal(Math.round(budget.charge('b', secondOfBytes, 1000)), 1800)
  t.equal(Math.round(budget.charge('b', secondOfBytes, 20_000)), 800)
})
