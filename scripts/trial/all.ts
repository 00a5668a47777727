/**
 * `npm run trial all -- [NAME…]` runs every trial of a release, or the named ones, and ends with a table.
 *
 *   --short       runs a short round of each, which shows that the trial still works
 *   --afresh      also repeats the trials that have passed on the same files
 *   --shard I/N   runs only one of N parts
 *
 * Each result is added to `.trials/results.jsonl` at once, and each trial's output is kept in `.trials/logs`. After a
 * failure or Ctrl-C, the same command continues with what has not passed, unless a file of the checkout has changed.
 *
 * The exit code is 0 if all have passed, 1 if one has failed or the run was stopped, and 2 for wrong arguments. It is 3
 * if none has failed, but one could not run for lack of a program or right, which the table names.
 */
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { useCurrentBuild } from '../build/current.mjs'
import { readTree } from '../test/inputs.ts'
import { isLacking } from './needs.ts'
import { releaseTrials, type Run, runsOf } from './plan.ts'
import { exitCodeOf, tableOf } from './results.ts'
import { runSeries } from './series.ts'

function readArguments (): { runs: Run[], afresh: boolean } {
  try {
    const { values: { short, afresh, shard }, positionals: names } = parseArgs({
      allowPositionals: true,
      options: {
        short: { type: 'boolean', default: false },
        afresh: { type: 'boolean', default: false },
        shard: { type: 'string', default: '1/1' }
      }
    })
    const unknown = names.find(name => !releaseTrials.includes(name))
    if (unknown !== undefined) throw new Error(`"${unknown}" is none of these trials: ${releaseTrials.join(', ')}`)
    const [, part = 0, parts = 1] = /^(\d+)\/(\d+)$/.exec(shard)?.map(Number) ?? []
    const runs = (names.length > 0 ? names : releaseTrials).flatMap(name => runsOf(name, short ? 'short' : 'full'))
      .filter((_, index) => index % parts === part - 1)
    if (runs.length === 0) throw new Error(`--shard ${shard} selects no trial. It takes I/N, such as 2/4.`)
    return { runs, afresh }
  } catch (error) {
    console.error((error as Error).message)
    process.exit(2)
  }
}

const { runs, afresh } = readArguments()
useCurrentBuild()
// As in the tests, all processes share what was compiled.
process.env.NODE_COMPILE_CACHE ??= join(tmpdir(), 'node-compile-cache')
const stopping = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => stopping.abort())
const results = await runSeries(runs, {
  folder: '.trials',
  commit: execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8' }).trim(),
  // Trials also read pages, examples and charts, so every file counts that Git does not ignore.
  digest: hash('sha1', [...readTree()].flat().join('\0')),
  afresh,
  isLacking,
  stop: stopping.signal,
  print: console.log
})
console.log(`\n${tableOf(results)}`)
process.exitCode = exitCodeOf(results)
