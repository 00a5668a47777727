/** Whole clusters in virtual time. `npm run sim:soak` runs new seeds. */
import t from 'tap'
import { testSeeds } from '../seeds.ts'
import { problemOf } from './report.ts'
import { runSeed } from './run-seed.ts'

// A busy machine is no failure.
t.setTimeout(600_000)

const seeds = testSeeds(5)
/** One of them looks into corners, see swarm.ts. */
const sameSeeds = [1, 4]

t.test('the same seed gives the same run', async t => {
  const digests = new Set<string | undefined>()
  for (const seed of sameSeeds) {
    const [once, again] = [await runSeed(seed), await runSeed(seed)]
    t.match(once.outcome?.digest, /^[0-9a-f]{16}$/, `seed ${seed} ends well`)
    t.equal(once.outcome?.digest, again.outcome?.digest, `seed ${seed}`)
    t.equal(once.outcome?.events, again.outcome?.events)
    digests.add(once.outcome?.digest)
  }
  t.equal(digests.size, sameSeeds.length, 'another seed gives another one')
})

t.test(`${seeds.length} seeds from ${seeds[0]} on`, async t => {
  for (const seed of seeds) {
    const text = problemOf(await runSeed(seed))
    if (text !== undefined) t.fail(text)
  }
  t.pass('all ran')
})
