/** The results of trials: their file, their table and their exit code. */
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

export interface Result {
  readonly title: string
  readonly command: string
  readonly outcome: 'passed' | 'failed' | 'lacks' | 'stopped' | 'not run'
  /** Why the trial has failed, or what it lacks. */
  readonly reason?: string
  readonly log?: string
  readonly startedAt: string
  readonly seconds: number
  readonly cpuSeconds: number
  readonly commit: string
  /** The digest of the checkout's files, with any changes that are not committed. */
  readonly digest: string
}

const fileIn = (folder: string): string => join(folder, 'results.jsonl')

/** The line break comes first, so that a line that a full disk has cut short does not spoil the next one. */
export const saveResult = (folder: string, result: Result): void =>
  appendFileSync(fileIn(folder), `\n${JSON.stringify(result)}`)

export function readResults (folder: string): Result[] {
  const lines = existsSync(fileIn(folder)) ? readFileSync(fileIn(folder), 'utf8').split('\n') : []
  return lines.filter(line => line.endsWith('}')).map(line => JSON.parse(line) as Result)
}

const row = (title: string, seconds: number | string, cpuSeconds: number | string, outcome: string): string =>
  `${title.padEnd(26)}${String(seconds).padStart(9)}${String(cpuSeconds).padStart(7)}  ${outcome}`

export function outcomeOf ({ outcome, reason, log }: Result): string {
  if (outcome === 'failed') return `FAILED: ${reason}; see ${log}`
  return outcome === 'lacks' ? `lacks ${reason}` : outcome
}

export function tableOf (results: readonly Result[]): string {
  const counts = Array.from(Map.groupBy(results, ({ outcome }) => outcome), ([name, all]) => `${name}: ${all.length}`)
  return [
    row('trial', 'elapsed s', 'CPU s', 'outcome'),
    ...results.map(result => row(result.title, result.seconds, result.cpuSeconds, outcomeOf(result))),
    counts.join(', ')
  ].join('\n')
}

export function exitCodeOf (results: readonly Result[]): number {
  const others = results.filter(({ outcome }) => outcome !== 'passed')
  if (others.length === 0) return 0
  return others.every(({ outcome }) => outcome === 'lacks') ? 3 : 1
}
