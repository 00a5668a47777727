/**
 * `npm run trial all -- [NAME…]` runs every trial of a release, or the named ones. `npm run test:nightly` runs the
 * nightly tier in the same way, and `npm run test:long` both.
 *
 *   --minutes N   stops after this time; 0 only lists what has not passed
 *   --short       runs a short round of each trial, which shows that it still works
 *   --afresh      also repeats what has passed on the same files
 *   --shard I/N   runs only one of N parts
 *
 * A pass holds until `src`, a package or a file that the test uses changes. The test whose last pass is oldest runs
 * first, and the command ends with a list of those that have not passed on the present files. Commit the results, which
 * are in `scripts/trial/results.json`. Each test's output is kept in `.trials/logs`.
 *
 * The exit code is 0 if all have passed, 1 if one has failed, and 2 for wrong arguments. It is 3 if none has failed,
 * but one has not run to its end, for lack of time, a program or a right.
 */
import { hash } from 'node:crypto'
import { availableParallelism, tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { Command } from 'commander'
import { useCurrentBuild } from '../build/current.mjs'
import { Inputs, readTree } from '../test/inputs.ts'
import { isLacking } from './needs.ts'
import { type Run, runsOf } from './plan.ts'
import { exitCodeOf, readKept, resultsFile, tableOf } from './results.ts'
import { runSeries } from './series.ts'

interface Flags {
  readonly minutes?: string
  readonly short?: true
  readonly afresh?: true
  readonly shard: string
}

function readArguments (): { runs: Run[], afresh: boolean, msMax: number } {
  try {
    const command = new Command('npm run test:long --')
      .argument('[names...]', 'trials, or files of the nightly tier')
      .option('--minutes <n>', 'stop after this time; 0 only lists what has not passed')
      .option('--short', 'run a short round of each trial')
      .option('--afresh', 'also repeat what has passed on the same files')
      .option('--shard <i/n>', 'run one of n parts', '1/1')
      .showHelpAfterError()
      .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
      .parse()
    // npm keeps such a flag for itself, and the run would then take hours.
    const kept = command.options.find(option => process.env[`npm_config_${option.name()}`] !== undefined)
    if (kept !== undefined) throw new Error(`Write flags after --, as in: npm run test:long -- ${kept.long}`)
    const { minutes, short, afresh = false, shard } = command.opts<Flags>()
    const names = command.args.map(name => relative('', name).replaceAll('\\', '/'))
    if (minutes !== undefined && !/^\d{1,4}(\.\d+)?$/.test(minutes)) {
      throw new Error(`--minutes takes a number below 10000, not "${minutes}".`)
    }
    // The npm scripts name whole groups, which further names narrow down.
    const single = names.filter(name => name !== 'nightly' && name !== 'trials')
    const chosen = new Set(single.length > 0 ? single : names.length > 0 ? names : ['trials'])
    const [, part = 0, parts = 1] = /^(\d+)\/(\d+)$/.exec(shard)?.map(Number) ?? []
    const runs = [...chosen].flatMap(name => runsOf(name, short ? 'short' : 'full'))
      .filter((_, index) => index % parts === part - 1)
    if (runs.length === 0) throw new Error(`--shard ${shard} selects no test. It takes I/N, such as 2/4.`)
    return { runs, afresh, msMax: 60_000 * Number(minutes ?? Infinity) }
  } catch (error) {
    console.error((error as Error).message)
    process.exit(2)
  }
}

const { runs, afresh, msMax } = readArguments()
// All digests are taken now, because the build is. A file that changes later then voids the pass.
const inputs = new Inputs(readTree())
const digests = new Map(runs.map(run => {
  const ofPrograms = run.args.filter(word => word.endsWith('.ts')).slice(-1).map(path => inputs.digestOf(path))
  return [run, hash('sha1', [...run.args, ...ofPrograms].join(' ')).slice(0, 16)]
}))
if (msMax > 0) useCurrentBuild()
// As in the tests, all processes share what was compiled.
process.env.NODE_COMPILE_CACHE ??= join(tmpdir(), 'node-compile-cache')
const stopping = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => stopping.abort())
const results = await runSeries(runs, {
  resultsFile,
  logFolder: '.trials/logs',
  digestOf: run => digests.get(run)!,
  afresh,
  jobs: availableParallelism(),
  msMax,
  isLacking,
  stop: stopping.signal,
  print: console.log
})
console.log(`\n${tableOf(results, readKept(resultsFile))}`)
process.exitCode = exitCodeOf(results)
