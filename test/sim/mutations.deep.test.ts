/** Each planted bug is found by its walk or scenario, with a seed that passes without the bug. */
import t from 'tap'
import { sampleOf } from '../support/mutant-sample.ts'
import { firstSeed } from '../support/seeds.ts'
import { mutations } from './mutations/all.ts'
import { byAssertion, finderOf, search } from './mutations/detect.ts'

const finders: Array<string | undefined> = []

for (const mutation of sampleOf(mutations)) {
  t.test(`${mutation.name}: ${mutation.bug}`, async t => {
    const found = await search(mutation.seed ?? firstSeed, mutation)
    finders.push(found?.by)
    t.ok(found, `${finderOf(mutation)} finds it by ${found?.by}`)
  })
}

t.teardown(() => {
  const count = finders.filter(by => by === byAssertion).length
  console.error(`An assertion was the first to find ${count} of ${finders.length} planted bugs.`)
})
