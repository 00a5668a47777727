/** The first seeds of random.deep.test.ts. */
import t from 'tap'
import { testSeeds } from '../../support/seeds.ts'
import { fails } from './random-run.ts'

t.test('random runs keep the invariants, and come to rest', async t => {
  for (const seed of testSeeds(20)) t.equal(fails(seed), undefined, `RAFT_SEED=${seed}`)
})
