/**
 * `npm run trial damaged-replicas`: the counterpart of ../replicas.ts with real brokers, and with kcat, Java and the SDK
 * as consumers. Each round has a cluster of its own, in which each partition is harmed in another way.
 *
 *   --moment A,B   when the harm is done: running, stopped, killed, killed-without-rest
 *   --round A,B    only these rounds, which are named below
 *   --commit ID    runs the brokers of an earlier commit, which shows the faults of 0.7.0
 *
 * Every reader gets exactly what was acknowledged, with its offsets and timestamps. It may get only a beginning of that
 * if no copy is intact, or most replicas have lost their whole log. It must then get an error or find no leader, and a
 * critical alert must fire, unless the brokers refuse to start.
 */
import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { checkOut } from '../../../support/earlier-commit.ts'
import { choices } from '../../../system/kafka-clients/groups/steps.ts'
import { Results } from '../../../system/kafka-clients/results.ts'
import { type Harm, harms } from './harm.ts'
import { type Case, faultsOf, moments, type Round } from './round.ts'
import type { Log } from './stage.ts'

const partitions = (...counts: number[]): Case[] =>
  counts.flatMap(copies => harms.map(harm => ({ harm, copies }))).map((one, log) => ({ ...one, log }))
const each = (harm: Harm, copies: number, ...logs: Log[]): Case[] => logs.map(log => ({ log, harm, copies }))

const rounds = {
  partitions: { brokers: 3, cases: [...partitions(1, 2), ...each('no folder', 1, 'jobs', 'coordinator', 'metadata')] },
  'all-copies': { brokers: 3, cases: [...partitions(3), ...each('last record', 3, 'jobs', 'coordinator')] },
  internal: { brokers: 3, cases: each('last record', 2, 'jobs', 'coordinator', 'metadata') },
  metadata: { brokers: 3, cases: each('last record', 3, 'metadata') },
  single: { brokers: 1, cases: [...partitions(1), ...each('no folder', 1, 'jobs', 'coordinator')] },
  'single-metadata': { brokers: 1, cases: each('no folder', 1, 'metadata') }
} satisfies Record<string, Round>
const roundNames = Object.keys(rounds) as Array<keyof typeof rounds>

const { values } = parseArgs({
  options: {
    moment: { type: 'string', default: moments.join() },
    round: { type: 'string', default: roundNames.join() },
    commit: { type: 'string' }
  }
})
const root = values.commit && checkOut(values.commit)
const results = new Results()
for (const moment of choices(values.moment, moments)) {
  for (const name of choices(values.round, roundNames)) {
    await results.run(`${name}, ${moment}`, async () => {
      const faults = await faultsOf(rounds[name], moment, root)
      for (const fault of faults) console.log(fault)
      if (faults.length > 0) assert.fail(`the ${faults.length} faults above`)
    })
  }
}
results.finish()
