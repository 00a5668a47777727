/**
 * Runs the files given as arguments, or else the tiers named by `--tier` (default: fast), and closes with one line:
 * `N passed, N failed` (assertions). Exits with 1 when something failed or was cut, and when nothing ran at all.
 * `--shard I/N` runs one of N parts of the tiers, and `--jobs N` sets how many processes run at the same time.
 */
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { useCurrentBuild } from './build/current.mjs'
import { costTable } from './test/costs.ts'
import { failureSummary } from './test/failures.ts'
import { filesOfShard, planTests, readDurations, saveDurations } from './test/plan.ts'
import { runTests } from './test/run.ts'
import { maySkip } from './test/skips.ts'
import { isTier, testFiles, tierOf, tiers } from './test/tiers.ts'

// Three times what a slow, busy machine needs: only what hangs meets them.
const minutesMax = { file: 20, run: 70 }
const minuteMs = 60_000

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    tier: { type: 'string', default: 'fast' },
    shard: { type: 'string' },
    jobs: { type: 'string' }
  }
})
const chosenTiers = values.tier.split(',')
// One more than there are cores, as many files wait for timers.
const jobs = Number(values.jobs ?? availableParallelism() + 1)
if (!chosenTiers.every(isTier)) throw new Error(`--tier takes one or more of ${tiers.join(',')}`)
if (!Number.isInteger(jobs) || jobs < 1) throw new Error('--jobs takes the number of files that run at the same time')
if (values.shard !== undefined && positionals.length > 0) throw new Error('--shard divides tiers, and takes no files')

const durations = readDurations()
const tierFiles = (): string[] => testFiles().filter(path => chosenTiers.includes(tierOf(path)))
const units = positionals.length > 0
  ? positionals
  : planTests(filesOfShard(tierFiles(), values.shard ?? '1/1'), durations)

useCurrentBuild()
const { passed, failed, failures, seconds, cpuSeconds } = await runTests(units, {
  jobs,
  jobsMax: values.jobs === undefined ? 2 * jobs : jobs,
  maySkip,
  fileMsMax: minutesMax.file * minuteMs,
  runMsMax: minutesMax.run * minuteMs,
  print: line => console.log(line)
})
saveDurations(new Map([...durations, ...seconds]))
if (positionals.length === 0) console.log(costTable({ seconds, cpuSeconds }).join('\n'))
for (const line of failureSummary(failures)) console.log(line)
if (passed + failed === 0) console.log('No test ran.')
process.exitCode = failed === 0 && passed > 0 ? 0 : 1
console.log(`${passed} passed, ${failed} failed`)
