/**
 * Makes each call in each trouble with this SDK and with two earlier ones, side by side. No call may fail that succeeds
 * with either. be458845 waits longest for slow responses, and 2ec2ec71 leaves a dead connection soonest.
 */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { checkOut } from '../../support/earlier-commit.ts'
import { projectRoot } from '../../support/folders.ts'
import { builtCommand } from '../../support/start-command.ts'
import type { RingMQ } from '../../../src/index.ts'
import type { Teardowns } from '../../broker/kit.ts'
import { callsIn, openSite, type Outcome, prepare, type Trouble, troubles } from './calls.ts'

const names = ['be458845', '2ec2ec71', 'now'] as const
type Row = Record<typeof names[number], Outcome>

/** Two recoveries may differ by this much, because of the jitter of their back-offs and the load of the other calls. */
const noiseMs = 500

async function sdkOf (name: string): Promise<typeof RingMQ> {
  const root = name === 'now' ? projectRoot : checkOut(name)
  builtCommand(root)
  return (await import(pathToFileURL(join(root, 'dist/index.js')).href) as { RingMQ: typeof RingMQ }).RingMQ
}

const median = (values: number[]): number => values.sort((a, b) => a - b)[values.length >> 1] ?? NaN

/** @returns the number of problems */
export async function compare (t: Teardowns, timeoutMs: number, print: (line: string) => void): Promise<number> {
  const sdks = await Promise.all(names.map(sdkOf))
  const site = await openSite(t)
  let problemCount = 0
  const blame = (problem: string): void => {
    problemCount++
    print(problem)
  }
  // The first row loads the SDKs' lazy modules, which would otherwise block the proxies and add to their delays.
  for (const [title, trouble] of Object.entries<Trouble>({ 'no trouble': { strike: () => {} }, ...troubles })) {
    const prepared = await Promise.all(
      callsIn(trouble).map(async ([callTitle, call]) => ({
        callTitle,
        runs: await Promise.all(sdks.map(async Sdk => await prepare(t, site, { Sdk, timeoutMs, trouble, call })))
      }))
    )
    const rows = await Promise.all(prepared.map(async ({ callTitle, runs }) => {
      const [be458845, released, now] = await Promise.all(runs.map(async run => await run())) as [
        Outcome,
        Outcome,
        Outcome
      ]
      const where = `timeout ${timeoutMs} ms, ${title}, ${callTitle}`
      const mayFail = trouble.isSilence === true || trouble.isSevere === true
      const isRequired = !mayFail || be458845.error === undefined || released.error === undefined
      if (now.error !== undefined && isRequired) blame(`${where}: ${now.error}`)
      if (trouble.isSilence === true && released.error === undefined && now.ms > released.ms + noiseMs) {
        blame(`${where}: ${now.ms} ms instead of ${released.ms}`)
      }
      return { be458845, '2ec2ec71': released, now }
    }))
    print(`timeout ${timeoutMs} ms, ${title}: ${summary(rows)}`)
  }
  return problemCount
}

function summary (rows: readonly Row[]): string {
  return names.map(name => {
    const times = rows.map(row => row[name]).filter(({ error }) => error === undefined).map(({ ms }) => ms)
    const ms = times.length === 0 ? '' : ` (median ${median(times)} ms, at most ${Math.max(...times)})`
    return `${name} ${times.length} of ${rows.length}${ms}`
  }).join(', ')
}
