/** Runs the long tests that have not passed on the present files, the most overdue first, and keeps each result. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Need } from './needs.ts'
import type { Run } from './plan.ts'
import { runLogged } from './process.ts'
import { keep, type Kept, outcomeOf, readKept, type Result } from './results.ts'

export interface SeriesOptions {
  readonly resultsFile: string
  readonly logFolder: string
  readonly digestOf: (run: Run) => string
  /** Also repeats the runs that have passed on the same inputs. */
  readonly afresh: boolean
  /** How many runs that need not be alone run at the same time. */
  readonly jobs: number
  /** What still runs after this time is stopped. What is known to take longer does not begin. */
  readonly msMax: number
  readonly isLacking: (need: Need) => boolean
  readonly stop: AbortSignal
  readonly print: (line: string) => void
}

/** Returns a result for each run, in the order of the runs. */
export async function runSeries (runs: readonly Run[], options: SeriesOptions): Promise<Result[]> {
  const { resultsFile, digestOf, afresh, jobs, msMax, print } = options
  mkdirSync(options.logFolder, { recursive: true })
  const kept = readKept(resultsFile)
  const endMs = performance.now() + msMax
  const stop = AbortSignal.any([options.stop, ...msMax < Infinity ? [AbortSignal.timeout(Math.ceil(msMax))] : []])
  const outcomeNow = (run: Run): Kept['outcome'] | undefined =>
    kept[run.title]?.digest === digestOf(run) ? kept[run.title]!.outcome : undefined
  const results = new Map<Run, Result>()
  const running = new Map<Run, Promise<void>>()

  // A known failure comes last, because it would otherwise take the first minutes of every series.
  const rankOf = (run: Run): string => `${outcomeNow(run) === 'failed' ? 1 : 0} ${kept[run.title]?.passedAt ?? ''}`
  for (const run of runs.toSorted((a, b) => rankOf(a).localeCompare(rankOf(b)))) {
    const { title } = run
    if (!afresh && outcomeNow(run) === 'passed') {
      results.set(run, { title, outcome: 'passed' })
      continue
    }
    const seconds = kept[title]?.seconds ?? 0
    const isInTime = (): boolean => !stop.aborted && 1000 * seconds < endMs - performance.now()
    const mustWait = (): boolean => running.size >= jobs || running.keys().some(other => other.isAlone || run.isAlone)
    while (isInTime() && mustWait()) await Promise.race(running.values())
    if (!isInTime()) {
      const needs = seconds > 0 ? { reason: `it takes at least ${Math.ceil(seconds / 60)} min` } : {}
      const earlier = { outcome: 'failed', reason: 'in an earlier run', log: options.logFolder } as const
      results.set(run, { title, ...outcomeNow(run) === 'failed' ? earlier : { outcome: 'not run', ...needs } })
      continue
    }
    const lacking = run.needs.filter(options.isLacking)
    if (lacking.length > 0) {
      results.set(run, { title, outcome: 'lacks', reason: lacking.join(', ') })
      continue
    }
    const ended = attempt(run, kept[title], { ...options, stop }).then(result => {
      results.set(run, result)
      running.delete(run)
      print(`${title}: ${outcomeOf(result)}`)
    })
    running.set(run, ended)
  }
  await Promise.all(running.values())
  const keptCount = [...results.values()].filter(({ outcome, log }) => outcome === 'passed' && log === undefined).length
  if (keptCount > 0) {
    print(`Not repeated, because they have passed on the same files: ${keptCount}. --afresh repeats them.`)
  }
  return runs.map(run => results.get(run)!)
}

async function attempt (run: Run, last: Kept | undefined, options: SeriesOptions): Promise<Result> {
  const { title, args, msMax } = run
  const [startedAt, startMs, digest] = [new Date().toISOString(), performance.now(), options.digestOf(run)]
  const log = join(options.logFolder, `${`${title} ${startedAt}`.replace(/\W+/g, '-')}.log`)
  options.print(`${title}: node ${args.join(' ')} > ${log}`)
  const limit = AbortSignal.timeout(msMax)
  const end = await runLogged(args, log, AbortSignal.any([options.stop, limit]))
  // A trial that is told to end may exit with 0.
  const outcome = limit.aborted ? 'failed' : options.stop.aborted ? 'stopped' : end === 0 ? 'passed' : 'failed'
  const seconds = Math.ceil((performance.now() - startMs) / 1000)
  const reason = limit.aborted ? `it reached its limit of ${msMax / 1000} s` : `it ended with ${end}`
  keep(options.resultsFile, title, {
    // A stop does not disprove an earlier failure.
    outcome: outcome === 'stopped' && last?.digest === digest && last.outcome === 'failed' ? 'failed' : outcome,
    digest,
    hasFailed: outcome === 'failed' || (last?.digest === digest && last.hasFailed) || undefined,
    passedAt: outcome === 'passed' ? startedAt : last?.passedAt,
    seconds: outcome === 'stopped' ? Math.max(seconds, last?.seconds ?? 0) : seconds
  })
  return { title, outcome, log, ...outcome === 'failed' ? { reason } : {} }
}
