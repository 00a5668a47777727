/** Each planted bug is found by its walk or scenario, with a seed that passes without the bug. */
import t from 'tap'
import { sampleOf } from '../mutant-sample.ts'
import { firstSeed } from '../seeds.ts'
import { mutations } from './mutations/all.ts'
import { finderOf, search } from './mutations/detect.ts'

// A busy machine is no failure.
t.setTimeout(900_000)

for (const mutation of sampleOf(mutations)) {
  t.test(`${mutation.name}: ${mutation.bug}`, async t => {
    t.ok(await search(mutation.seed ?? firstSeed, mutation), `${finderOf(mutation)} finds it`)
  })
}
