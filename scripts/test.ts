/**
 * Runs test files, and closes with one line: `N passed, N failed` (assertions). Exits with 1 when something failed or
 * was cut, and when there was no test. The failures of a few flaky files do not count: see test/flaky.ts.
 */
import { availableParallelism } from 'node:os'
import { useCurrentBuild } from './build/current.mjs'
import { currentBundle } from './test/bundle/build.ts'
import { commitPaths, recentChanges } from './test/changes.ts'
import { costTable, saveCosts } from './test/costs.ts'
import { failureSummary } from './test/failures.ts'
import { readFlags } from './test/flags.ts'
import { excuseFlaky } from './test/flaky.ts'
import { Inputs, readTree } from './test/inputs.ts'
import { filesOfShard, planTests } from './test/plan.ts'
import type { TestProcess } from './test/process.ts'
import { keepResults, priorities, readResults, stillPasses } from './test/results.ts'
import { runTests } from './test/run.ts'
import { shortRunOf } from './test/short-run.ts'
import { maySkip } from './test/skips.ts'
import { isSecondStage, testFiles, tierOf } from './test/tiers.ts'

// A slow, busy machine stays within the first two: only what hangs meets them.
const minutesMax = { file: 20, run: 72, repeats: 9 }
/** The short run learns from this many commits which tests change together with a file. */
const historyCommits = 1000

const kept = readResults()
const { named, tier, shard, short, ...flags } = readFlags(kept)
const runsTiers = named.length === 0
if (runsTiers) keepResults({ tier, shard, short })

const inputs = new Inputs(readTree())
const changes = recentChanges()
const latestPaths = changes.slice(0, 2).flat()

function filesOfTiers (): string[] {
  const all = testFiles().filter(file => tier.split(',').includes(tierOf(file)))
  if (!short) return all
  const files = shortRunOf(all, {
    changes,
    history: commitPaths(historyCommits),
    placesOf: file => inputs.placesOf(file),
    required: new Set([...latestPaths, ...all.filter(file => kept.files[file]?.isOk === false)])
  })
  console.log(`The short run leaves out ${all.length - files.length} expensive files, which .ci/run also runs.`)
  return files
}

const chosen = runsTiers ? filesOfShard(filesOfTiers(), shard) : named
const files = chosen.filter(file => !flags.again || !stillPasses(kept.files[file], inputs.digestOf(file)))
const keptCount = chosen.length - files.length
if (flags.again) console.log(`${keptCount} of ${chosen.length} files have passed, and their inputs have not changed.`)

useCurrentBuild()
process.env.TEST_BUNDLE = flags.coverage || flags.sources ? '' : await currentBundle()
const coverage = flags.coverage ? new (await import('./coverage/collector.ts')).Collector() : undefined
// Coverage does without the compile cache, which makes every process much slower.
const minuteMs = flags.coverage ? 180_000 : 60_000
// One more than there are cores, as many files wait for timers.
const jobs = flags.jobs ?? availableParallelism() + 1
const options = {
  jobs,
  maySkip: (reason: string) => maySkip(reason, flags.skips === false ? { CI: 'true' } : process.env),
  fileMsMax: minutesMax.file * minuteMs,
  print: (line: string) => console.log(line)
}

const failedFiles: string[] = []
const firstStageLeft = new Set(files.some(isSecondStage) ? files.filter(file => !isSecondStage(file)) : [])

function onEnd (ended: TestProcess): void {
  const resultOf = (file: string) => ({
    isOk: ended.hasPassed(file),
    digest: inputs.digestOf(file),
    cpuSeconds: ended.cpuSeconds.get(file)
  })
  if (coverage !== undefined) coverage.collect()
  else keepResults({ files: Object.fromEntries(ended.files.map(file => [file, resultOf(file)])) })
  failedFiles.push(...new Set(ended.failures.map(({ file }) => file)))
  for (const file of ended.files) {
    if (runsTiers && firstStageLeft.delete(file) && firstStageLeft.size === 0) {
      const verdict = failedFiles.length === 0 ? 'no file has failed' : `these have failed: ${failedFiles.join(' ')}`
      console.log(`The first stage has ended after ${Math.round(process.uptime())} s, and ${verdict}`)
    }
  }
}

const units = runsTiers ? planTests(files, { priorityOf: priorities(kept, latestPaths) }) : files
const result = await runTests(units, {
  ...options,
  jobsMax: flags.jobs ?? 2 * jobs,
  runMsMax: minutesMax.run * minuteMs,
  onEnd
})
if (runsTiers && !flags.again) console.log(costTable(result).join('\n'))
if (flags.saveCosts) saveCosts(readResults())
if (coverage !== undefined) console.log(coverage.finish().join('\n'))
for (const line of failureSummary(result.failures)) console.log(line)
const flaky = runsTiers ? await excuseFlaky(result, { ...options, runMsMax: minutesMax.repeats * minuteMs }) : []
if (flaky.length > 0) {
  console.log(`These files are flaky, which is a fault but leaves the run green: ${flaky.join(' ')}`)
}
const { passed } = result
const failed = flaky.length > 0 ? 0 : result.failed
if (passed + failed === 0) console.log('No test ran.')
process.exitCode = failed === 0 && passed + keptCount > 0 ? 0 : 1
console.log(`${passed} passed, ${failed} failed`)
