/** Runs trials one after the other, because many of them measure delays, and saves each result as it comes. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { childrenCpuSeconds, growthOf } from '../test/cpu.ts'
import type { Need } from './needs.ts'
import type { Run } from './plan.ts'
import { runLogged } from './process.ts'
import { outcomeOf, readResults, type Result, saveResult } from './results.ts'

export interface SeriesOptions extends Pick<Result, 'commit' | 'digest'> {
  readonly folder: string
  /** Also repeats the runs that have passed with this digest. */
  readonly afresh: boolean
  readonly isLacking: (need: Need) => boolean
  readonly stop: AbortSignal
  readonly print: (line: string) => void
}

/** Returns a result for each run. */
export async function runSeries (runs: readonly Run[], options: SeriesOptions): Promise<Result[]> {
  const { folder, commit, digest, afresh, print } = options
  mkdirSync(join(folder, 'logs'), { recursive: true })
  const earlier = afresh ? [] : readResults(folder).filter(result => result.digest === digest)
  const results: Result[] = []
  for (const run of runs) {
    const [title, command] = [run.title, run.args.join(' ')]
    const last = earlier.findLast(result => result.command === command)
    if (last?.outcome === 'passed') {
      print(`${title}: passed on the same files at ${last.startedAt}`)
      results.push(last)
      continue
    }
    const startedAt = new Date().toISOString()
    const [elapsed, cpu] = [growthOf(process.uptime), growthOf(childrenCpuSeconds)]
    const log = join(folder, 'logs', `${`${title} ${startedAt}`.replace(/\W+/g, '-')}.log`)
    const ending = await attempt(run, log, options)
    const [seconds, cpuSeconds] = [Math.round(elapsed()), Math.round(cpu())]
    const result = { title, command, ...ending, startedAt, seconds, cpuSeconds, commit, digest }
    results.push(result)
    // This also saves "not run", so that a stopped series with `afresh` continues without the passes before it.
    saveResult(folder, result)
    if (result.outcome !== 'not run') print(`${title}: ${outcomeOf(result)} (${seconds} s)`)
  }
  return results
}

async function attempt (
  { title, args, needs, msMax }: Run,
  log: string,
  { isLacking, stop, print }: SeriesOptions
): Promise<Pick<Result, 'outcome' | 'reason' | 'log'>> {
  if (stop.aborted) return { outcome: 'not run' }
  const lacking = needs.filter(isLacking)
  if (lacking.length > 0) return { outcome: 'lacks', reason: lacking.join(', ') }
  print(`${title}: node ${args.join(' ')} > ${log}`)
  const limit = AbortSignal.timeout(msMax)
  const end = await runLogged(args, log, AbortSignal.any([stop, limit]))
  // A trial that is told to end may exit with 0.
  if (limit.aborted) return { outcome: 'failed', reason: `it reached its limit of ${msMax / 1000} s`, log }
  if (stop.aborted) return { outcome: 'stopped', log }
  return end === 0 ? { outcome: 'passed', log } : { outcome: 'failed', reason: `it ended with ${end}`, log }
}
