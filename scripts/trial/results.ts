/** The results of the long tests: their file, their table and their exit code. */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'

/** This file is committed, so that the next checkout continues where the last one stopped. */
export const resultsFile = 'scripts/trial/results.json'

/** How the last run of a test has ended. */
export interface Kept {
  readonly outcome: 'passed' | 'failed' | 'stopped'
  /** The digest of the command and its inputs, with any changes that were not committed. */
  readonly digest: string
  /** When the test last passed, on any inputs. */
  readonly passedAt?: string | undefined
  /** Whether it has ever failed on these inputs. A later pass does not disprove a rare fault. */
  readonly hasFailed?: true | undefined
  /** How long the test is known to take at least. */
  readonly seconds: number
}

export interface Result {
  readonly title: string
  readonly outcome: Kept['outcome'] | 'lacks' | 'not run'
  /** Why the test has failed or was not run, or what it lacks. */
  readonly reason?: string
  readonly log?: string
}

export const readKept = (file: string): Readonly<Record<string, Kept>> =>
  existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) as Record<string, Kept> : {}

/** Each test has one line, and the lines are sorted, so that Git can merge the results of two checkouts. */
export function keep (file: string, title: string, kept: Kept): void {
  const all = { ...readKept(file), [title]: kept }
  const lines = Object.keys(all).sort().map(title => `  ${JSON.stringify(title)}: ${JSON.stringify(all[title])}`)
  writeFileSync(`${file}.new`, `{\n${lines.join(',\n')}\n}\n`)
  renameSync(`${file}.new`, file)
}

export function outcomeOf ({ outcome, reason, log }: Result): string {
  if (outcome === 'failed') return `FAILED: ${reason}; see ${log}`
  if (outcome === 'lacks') return `lacks ${reason}`
  return reason === undefined ? outcome : `${outcome}: ${reason}`
}

/** Lists the tests that have not passed on the present files, and counts all. */
export function tableOf (results: readonly Result[], kept: Readonly<Record<string, Kept>>): string {
  const open = results.filter(({ outcome }) => outcome !== 'passed')
  const flaky = results.filter(({ title, outcome }) => outcome === 'passed' && kept[title]?.hasFailed)
  const width = Math.max(0, ...open.map(({ title }) => title.length))
  const row = (title: string, lastPass: string, outcome: string): string =>
    `${title.padEnd(width)}  ${lastPass.padEnd(10)}  ${outcome}`
  const counts = Array.from(Map.groupBy(results, ({ outcome }) => outcome), ([name, all]) => `${name}: ${all.length}`)
  return [
    ...open.length > 0 ? ['These have not passed on the present files:', row('', 'last pass', 'outcome')] : [],
    ...open.map(result => row(result.title, kept[result.title]?.passedAt?.slice(0, 10) ?? 'never', outcomeOf(result))),
    ...flaky.map(({ title }) => `${title} has passed, but has also failed on the present files.`),
    counts.join(', ')
  ].join('\n')
}

export function exitCodeOf (results: readonly Result[]): number {
  if (results.some(({ outcome }) => outcome === 'failed')) return 1
  return results.every(({ outcome }) => outcome === 'passed') ? 0 : 3
}
