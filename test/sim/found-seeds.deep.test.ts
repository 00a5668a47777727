/** Seeds that once found something, each a whole cluster in virtual time. */
import { join } from 'node:path'
import t from 'tap'
import { problemOf } from './report.ts'
import { runSeed } from './run-seed.ts'
import { readSeeds } from './seed-list.ts'

// A busy machine is no failure.
t.setTimeout(600_000)

for (const { seed, found } of readSeeds(join(import.meta.dirname, 'seeds.txt'))) {
  t.test(`${seed}: ${found}`, async t => t.equal(problemOf(await runSeed(seed)), undefined))
}
