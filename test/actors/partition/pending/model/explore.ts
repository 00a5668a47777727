/**
 * Explores the model's scenarios with larger budgets than `npm run test:deep`:
 *
 * ```
 * npm run trial pending-model -- [--more 1] [--states 300000] [--scenario 'a crash']
 * ```
 * It prints one line per scenario, and exits with 1 if it finds a violation. A state takes about 1 KiB of memory.
 */
import { parseArgs } from 'node:util'
import { loadPending } from './machine.ts'
import { explore } from './model.ts'
import { scenarios } from './scenarios.ts'

const { values } = parseArgs({
  options: {
    more: { type: 'string', default: '1' },
    states: { type: 'string', default: '300000' },
    scenario: { type: 'string' }
  }
})

if (values.scenario !== undefined && !(values.scenario in scenarios)) {
  throw new Error(`--scenario takes one of: ${Object.keys(scenarios).join('; ')}`)
}
for (const [name, scenario] of Object.entries(scenarios)) {
  if (values.scenario !== undefined && values.scenario !== name) continue
  const budget = Object.fromEntries(
    Object.entries(scenario.budget).map(([kind, count]) => [kind, count + Number(values.more)])
  )
  const { states, transitions, depth, complete, violation } = explore({
    ...scenario,
    Pending: await loadPending(scenario.changes),
    budget,
    statesMax: Number(values.states),
    restEvery: 20
  })
  console.log(
    `${violation === undefined ? 'ok    ' : 'not ok'}  ${name}: ${states} states, ${transitions} steps, ${depth} deep${
      complete ? ', all of it' : ''
    }`
  )
  if (violation === undefined) continue
  console.log([violation.what, ...violation.trace].map(line => `        ${line}`).join('\n'))
  process.exitCode = 1
}
