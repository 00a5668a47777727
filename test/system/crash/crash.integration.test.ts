/** The crash tests with few kills, frames and connections; `npm run trial crash` runs them with many. */
import t from 'tap'
import { override } from '../../support/override.ts'
import { recovery } from './broken-parts.ts'
import { cases } from './cases.ts'

// On an overloaded machine, a new thread can take long to start. The trial checks the time.
override(t, recovery, { msMax: 120_000 })

const few = { kills: 2, connections: 200, frames: 500, threads: 4, starts: 1, mib: 32, seed: 20_240_607, only: [] }

for (const [name, run] of Object.entries(cases)) {
  t.test(name, async t => {
    await run(few, line => t.comment(line))
    t.pass(name)
  })
}
