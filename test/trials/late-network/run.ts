/**
 * `npm run trial late-network -- [--timeouts 10,30] [--spells 200] [--seed 1] [--commit COMMIT]` compares this SDK with
 * earlier ones at each timeout, in seconds (comparison.ts), and then runs the spells (trial.ts). `--timeouts ''` and
 * `--spells 0` each leave out one part. `--commit` runs only the spells, with that commit's SDK and broker.
 *
 * Each kind of call meets slow and dead links with this SDK and those of be458845 and 2ec2ec71. Then nine processes of
 * the SDK work on 20,000 jobs and 100,000 messages through 200 late, silent, reset, frozen and throttled spells. No
 * call fails that an earlier SDK completes, and none recovers later than with 2ec2ec71. In the spells no call fails,
 * and related calls keep their order. No job stays reserved, is put twice, or starts after a cancel that found it
 * waiting. No message is lost, doubled or reordered.
 *
 * `test/client/lifecycle-network.integration.test.ts` takes each kind of worker and call through each such spell, and
 * through a silent first address. A new kind needs a cell in `lifecycle-network-cells.ts`.
 */
import { parseArgs } from 'node:util'
import { checkOut } from '../../support/earlier-commit.ts'
import type { Teardowns } from '../../broker/kit.ts'
import { compare } from './comparison.ts'
import { runTrial } from './trial.ts'

const { values } = parseArgs({
  options: {
    timeouts: { type: 'string', default: '10,30' },
    spells: { type: 'string', default: '200' },
    seed: { type: 'string', default: '1' },
    commit: { type: 'string' }
  }
})

/** Runs one part, and then stops its brokers and clients. */
async function part<T> (run: (t: Teardowns) => Promise<T>): Promise<T> {
  await using ends = new AsyncDisposableStack()
  return await run({
    teardown: end =>
      ends.defer(async () => {
        await end()
      })
  })
}

for (const seconds of values.commit === undefined ? values.timeouts.split(',').filter(Boolean) : []) {
  const problemCount = await part(async t => await compare(t, 1000 * Number(seconds), console.log))
  console.log(`${problemCount === 0 ? 'ok' : 'not ok'}: the comparison with a timeout of ${seconds} s`)
  if (problemCount > 0) process.exitCode = 1
}
if (values.spells === '0') process.exit()

const { ledger, throttles, recoveryMsMax } = await part(async t =>
  await runTrial(t, {
    spellCount: Number(values.spells),
    spellMsMax: 13_000,
    seed: Number(values.seed),
    root: values.commit === undefined ? undefined : checkOut(values.commit),
    print: console.log
  })
)
const { reports, problems, puts, cancels, sent, related } = ledger
for (const [error, count] of reports) console.log(`onError, ${count} times: ${error}`)
for (const [rule, examples] of problems) console.log(`${examples.length} ${rule}: ${examples.slice(0, 3).join('; ')}`)
console.log(
  `${problems.size === 0 ? 'ok' : 'not ok'}: ${values.spells} spells, ${puts.size} jobs, ${cancels.size} cancels, ` +
    `${sent.length} messages, ${related.length} pairs of related calls, ${throttles} throttles; ` +
    `jobs were done at most ${recoveryMsMax} ms after a spell`
)
if (problems.size > 0) process.exitCode = 1
