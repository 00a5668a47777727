/**
 * Runs the files given as arguments, or else the tiers named by `--tier` (default: fast), and closes with one line:
 * `N passed, N failed` (assertions). Exits with 1 when something failed or was cut, and when nothing ran at all.
 */
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { runTests } from './test-run.ts'
import { isTier, testFiles, tierOf, tiers } from './test-tiers.ts'

// Three times what a slow, busy machine needs: only what hangs meets them.
const minutesMax = { file: 10, run: 45 }
const minuteMs = 60_000

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    tier: { type: 'string', default: 'fast' },
    jobs: { type: 'string', default: String(availableParallelism()) }
  }
})
const chosenTiers = values.tier.split(',')
const jobs = Number(values.jobs)
if (!chosenTiers.every(isTier)) throw new Error(`--tier takes one or more of ${tiers.join(',')}`)
if (!Number.isInteger(jobs) || jobs < 1) throw new Error('--jobs takes the number of files that run at the same time')

const files = positionals.length > 0 ? positionals : testFiles().filter(path => chosenTiers.includes(tierOf(path)))
const { passed, failed } = await runTests(files, {
  jobs,
  fileMsMax: minutesMax.file * minuteMs,
  runMsMax: minutesMax.run * minuteMs,
  print: line => console.log(line)
})
if (passed + failed === 0) console.log('No test ran.')
process.exitCode = failed === 0 && passed > 0 ? 0 : 1
console.log(`${passed} passed, ${failed} failed`)
