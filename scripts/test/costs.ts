/** Says what each file is expected to cost, and where the time of a run went. */
import { writeFileSync } from 'node:fs'
import committed from './cpu-seconds.json' with { type: 'json' }
import type { Results } from './results.ts'
import type { RunResult } from './run.ts'
import { testFiles, tierOf } from './tiers.ts'

const dearestCount = 20

/** The CPU times are committed, because machines that used their own would disagree about the shards. */
export const costsFile = 'scripts/test/cpu-seconds.json'
/** These stand for the files that are new, and for all fast ones. */
const usualCpuSeconds = { fast: 0.4, integration: 6, deep: 60, clients: 60, nightly: 60 }

export const expectedCpuSeconds = (file: string): number =>
  (committed as Record<string, number>)[file] ?? usualCpuSeconds[tierOf(file)]

export function saveCosts ({ files }: Results): void {
  const costs = testFiles().filter(file => tierOf(file) !== 'fast').map(file => {
    const measured = files[file]?.isOk ? files[file].cpuSeconds : undefined
    return [file, Math.ceil(measured || expectedCpuSeconds(file))]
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
