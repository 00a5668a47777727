/** `npm run trial late-network -- [--spells 200] [--seed 1] [--commit COMMIT]`: see trial.ts. */
import { parseArgs } from 'node:util'
import { checkOut } from '../../bench/earlier-commit.ts'
import { runTrial } from './trial.ts'

const { values } = parseArgs({
  options: {
    spells: { type: 'string', default: '200' },
    seed: { type: 'string', default: '1' },
    commit: { type: 'string' }
  }
})
await using ends = new AsyncDisposableStack()
const { ledger, throttles, recoveryMsMax } = await runTrial({
  teardown: end =>
    ends.defer(async () => {
      await end()
    })
}, {
  spellCount: Number(values.spells),
  spellMsMax: 13_000,
  seed: Number(values.seed),
  root: values.commit === undefined ? undefined : checkOut(values.commit),
  print: console.log
})
const { reports, problems, puts, cancels, sent, related } = ledger
for (const [error, count] of reports) console.log(`onError, ${count} times: ${error}`)
for (const [rule, examples] of problems) console.log(`${examples.length} ${rule}: ${examples.slice(0, 3).join('; ')}`)
console.log(
  `${problems.size === 0 ? 'ok' : 'not ok'}: ${values.spells} spells, ${puts.size} jobs, ${cancels.size} cancels, ` +
    `${sent.length} messages, ${related.length} pairs of related calls, ${throttles} throttles; ` +
    `jobs were done at most ${recoveryMsMax} ms after a spell`
)
process.exitCode = problems.size === 0 ? 0 : 1
