/** Several seeds of the shapes of which `scenarios.deep.test.ts` runs one. */
import t from 'tap'
import { firstSeed } from '../support/seeds.ts'
import { failureLines } from './report.ts'
import { runSeed } from './run-seed.ts'

t.test('seeds with the new group protocols violate nothing, and give the same run each time', async t => {
  for (let seed = firstSeed; seed < firstSeed + 10; seed++) {
    const { outcome, error } = await runSeed(seed, { groups: true })
    t.same(error === undefined ? [] : failureLines(seed, error, ' --groups'), [])
    if (seed < firstSeed + 3) t.equal((await runSeed(seed, { groups: true })).outcome?.digest, outcome?.digest)
  }
})

t.test('seeds with moves between threads violate nothing, and give the same run each time', async t => {
  const run = async (seed: number) => {
    const { outcome, error } = await runSeed(seed, { threads: true })
    t.same(error === undefined ? [] : failureLines(seed, error, ' --threads'), [])
    return outcome
  }
  const outcomes = [await run(firstSeed), await run(firstSeed + 1), await run(firstSeed + 2)]
  t.ok(outcomes.some(outcome => outcome?.counts.get('moves-of-leaders')))
  t.equal((await run(firstSeed))?.digest, outcomes[0]?.digest)
})

t.test('seeds with a tiered topic violate nothing, and give the same run each time', async t => {
  const counts = new Set<string>()
  for (let seed = firstSeed; seed < firstSeed + 5; seed++) {
    const { outcome, error } = await runSeed(seed, { archive: true })
    t.same(error === undefined ? [] : failureLines(seed, error, ' --archive'), [])
    for (const name of outcome?.counts.keys() ?? []) counts.add(name)
    if (seed === firstSeed) t.equal((await runSeed(seed, { archive: true })).outcome?.digest, outcome?.digest)
  }
  t.same(['uploads', 'local-deletions', 'cold-reads'].filter(name => !counts.has(name)), [])
})

t.test('seeds with flipped bits violate nothing, and give the same run each time', async t => {
  let repairs = 0
  for (let seed = firstSeed; seed < firstSeed + 20; seed++) {
    const { outcome, error } = await runSeed(seed, { damage: true })
    t.same(error === undefined ? [] : failureLines(seed, error, ' --damage'), [])
    repairs += outcome?.counts.get('repairs') ?? 0
    if (seed === firstSeed) t.equal((await runSeed(seed, { damage: true })).outcome?.digest, outcome?.digest)
  }
  t.ok(repairs > 0)
})

t.test('seeds with an operator who errs violate nothing, and give the same run each time', async t => {
  for (let seed = firstSeed; seed < firstSeed + 8; seed++) {
    const { outcome, error } = await runSeed(seed, { mistakes: true })
    t.same(error === undefined ? [] : failureLines(seed, error, ' --mistakes'), [])
    if (seed === firstSeed) t.equal((await runSeed(seed, { mistakes: true })).outcome?.digest, outcome?.digest)
  }
})
