/** The memory of retried calls, and its bound. */
import t from 'tap'
import { LateCopies } from '../../../../src/actors/partition/pending/late-copies.ts'

t.test('an attempt is late after a later one, until 10,000 other calls have been retried', async t => {
  const copies = new LateCopies()
  t.same([0, 0, 2, 2, 1, 0].map(attempt => copies.isLate('call', attempt)), [false, false, false, false, true, true])
  for (let call = 0; call < 10_000; call++) copies.isLate(call, 0)
  t.equal(copies.isLate('call', 0), true)
  for (let call = 0; call < 10_000; call++) copies.isLate(call, 1)
  t.equal(copies.isLate('call', 0), false)
})
