/** Says where the time of a run went: to which tier, and to which files. */
import type { RunResult } from './run.ts'
import { tierOf } from './tiers.ts'

const dearestCount = 20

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
