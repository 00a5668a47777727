/** Whole clusters in virtual time. `npm run trial soak` runs new seeds. */
import t from 'tap'
import { testSeeds } from '../support/seeds.ts'
import { failureLines, problemOf } from './report.ts'
import { runSeed } from './run-seed.ts'

const seeds = testSeeds(5)
const digests: Array<string | undefined> = []

t.test(`${seeds.length} seeds from ${seeds[0]} on`, async t => {
  for (const seed of seeds) {
    const result = await runSeed(seed)
    t.equal(problemOf(result), undefined, `seed ${seed}`)
    digests.push(result.outcome?.digest)
  }
})

t.test('the same seed gives the same run, and another seed another one', async t => {
  t.match(digests[0], /^[0-9a-f]{16}$/)
  t.equal((await runSeed(seeds[0]!)).outcome?.digest, digests[0])
  t.equal(new Set(digests).size, seeds.length)
})

t.test('a seed with compaction runs rounds, and the same ones each time', async t => {
  const run = async () => await runSeed(seeds[0]!, { compaction: true })
  const result = await run()
  t.equal(problemOf(result), undefined)
  t.ok(result.outcome!.compaction[0] > 0)
  t.equal((await run()).outcome?.digest, result.outcome?.digest)
})

t.test('seeds for the offsets that clients see violate nothing, and give the same run each time', async t => {
  const run = async (seed: number): Promise<string | undefined> => {
    const { outcome, error } = await runSeed(seed, { offsets: true })
    t.same(error === undefined ? [] : failureLines(seed, error, ' --offsets'), [])
    return outcome?.digest
  }
  for (const seed of seeds.slice(1)) await run(seed)
  t.equal(await run(seeds[0]!), await run(seeds[0]!))
})
