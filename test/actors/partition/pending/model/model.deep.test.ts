/** Every way that a few pending messages can go: see model.ts. `npm run trial pending-model` goes further. */
import t from 'tap'
import { sampleOf } from '../../../../support/mutant-sample.ts'
import { mutants } from './mutants.ts'
import { loadPending } from './machine.ts'
import { explore, type Outcome } from './model.ts'
import { scenarios } from './scenarios.ts'

const told = ({ violation, states }: Outcome): string =>
  violation === undefined ? `nothing within ${states} states` : `${violation.what}\n${violation.trace.join('\n')}`

t.test('nothing goes wrong', async t => {
  for (const [name, scenario] of Object.entries(scenarios)) {
    const outcome = explore({
      ...scenario,
      Pending: await loadPending(scenario.changes),
      statesMax: 30_000,
      restEvery: 10
    })
    t.equal(outcome.violation, undefined, `${name}: ${told(outcome)}`)
    t.ok(outcome.complete, `${name}: ${outcome.states} states, ${outcome.transitions} steps, ${outcome.depth} deep`)
  }
})

t.test('planted bugs are found', async t => {
  for (const [name, { changes, scenario: from, budget, found }] of sampleOf(Object.entries(mutants))) {
    const scenario = scenarios[from]!
    const Pending = await loadPending([...scenario.changes ?? [], ...changes])
    const outcome = explore({
      ...scenario,
      budget: budget ?? scenario.budget,
      Pending,
      statesMax: 30_000,
      restEvery: 1
    })
    t.match(outcome.violation?.what ?? '', found, `${name}: ${told(outcome)}`)
  }
})
