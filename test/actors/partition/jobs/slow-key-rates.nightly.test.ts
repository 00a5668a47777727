/** The customers of slow-key-rates.test.ts, in large numbers. */
import t from 'tap'
import { runCustomers } from './slow-key-rates-kit.ts'

t.test('10,000 customers get 20 jobs an hour each, through a restart and a failover', async t => {
  await runCustomers(t, { keyCount: 10_000, rounds: 21 })
})
