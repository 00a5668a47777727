/** Says what each file is expected to cost, and where the time of a run went. */
import { writeFileSync } from 'node:fs'
import committed from './cpu-seconds.json' with { type: 'json' }
import type { Results } from './results.ts'
import type { RunResult } from './run.ts'
import { testFiles, tierOf } from './tiers.ts'

const dearestCount = 20

/** The CPU times are committed, because machines that used their own would disagree about the shards. */
export const costsFile = 'scripts/test/cpu-seconds.json'
/** These stand for the files that are not recorded. They are above the average, so that recording a file pays. */
const usualCpuSeconds = { fast: 1, integration: 9, deep: 60, clients: 60, nightly: 60 }
/** The most that all tests of `.ci/run` may cost together. To add more, make others cheaper or nightly. */
export const gateCpuSecondsMax = 5450

export const recordedCpuSeconds: Readonly<Record<string, number>> = committed

export const expectedCpuSeconds = (file: string): number => recordedCpuSeconds[file] ?? usualCpuSeconds[tierOf(file)]

export function saveCosts ({ files }: Results): void {
  const costs = testFiles().map(file => {
    const measured = files[file]?.isOk ? files[file].cpuSeconds : undefined
    return [file, measured ? Math.ceil(10 * measured) / 10 : recordedCpuSeconds[file]]
  })
  writeFileSync(costsFile, `${JSON.stringify(Object.fromEntries(costs), undefined, 2)}\n`)
}

/** Files run side by side, so their elapsed times add up to more than the run's. */
export function costTable ({ seconds, cpuSeconds }: Pick<RunResult, 'seconds' | 'cpuSeconds'>): string[] {
  const files = [...cpuSeconds].sort(([, a], [, b]) => b - a).map(([file]) => file)
  const row = (name: string, members: readonly string[]): string => {
    const sums = [seconds, cpuSeconds].map(times => members.reduce((sum, file) => sum + (times.get(file) ?? 0), 0))
    return `${sums.map(sum => sum.toFixed(1).padStart(9)).join('')}  ${name}`
  }
  return [
    'elapsed s    CPU s  the dearest files and each tier, with their child processes',
    ...files.slice(0, dearestCount).map(file => row(file, [file])),
    ...Array.from(Map.groupBy(files, tierOf), ([tier, members]) => row(`${tier}: ${members.length} files`, members)),
    row('all files', files)
  ]
}
