/** A small version of slow-key-rates.nightly.test.ts. */
import t from 'tap'
import { runCustomers } from './slow-key-rates-kit.ts'

t.test('a few customers get 20 jobs an hour each, through a restart and a failover', async t => {
  await runCustomers(t, { keyCount: 6, rounds: 4 })
})
