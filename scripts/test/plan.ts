/** Decides which test files belong to a shard, which share a process, and in which order the processes start. */
import { readFileSync } from 'node:fs'
import { expectedCpuSeconds } from './costs.ts'
import type { Unit } from './process.ts'
import { isSecondStage, tierOf } from './tiers.ts'

/** More would save little, and leave a core idle at the end. */
const filesTogetherMax = { fast: 40, integration: 12 }

interface PlanOptions {
  readonly read?: (file: string) => string
  /** The processes of the files that are most likely to fail start first. This is 0 for an ordinary file. */
  readonly priorityOf?: (file: string) => number
}

const readText = (file: string): string => readFileSync(file, 'utf8')
const cpuSecondsOf = (unit: Unit): number => [unit].flat().reduce((sum, file) => sum + expectedCpuSeconds(file), 0)

/** Such a file takes so long, or spends so much of its time in other processes, that sharing would save nothing. */
const isLong = (file: string): boolean =>
  tierOf(file) === 'integration' ? /^test\/(compat|system|trials)\//.test(file) : tierOf(file) !== 'fast'

/**
 * Files of one folder and tier share processes, as they load the same sources, unless a file's first line is
 * `// own process: REASON`. Nothing else decides that, so every machine runs the same ones together. The processes are
 * ordered by priority, then by stage, and then the dearest first.
 */
export function planTests (
  files: readonly string[],
  { read = readText, priorityOf = () => 0 }: PlanOptions = {}
): Unit[] {
  const { shared = [], alone = [] } = Object.groupBy(
    files,
    file => isLong(file) || /^\/\/ own process: \S/.test(read(file)) ? 'alone' : 'shared'
  )
  const units: Unit[] = [...alone]
  for (const group of Map.groupBy(shared, file => `${tierOf(file)} ${file.split('/')[1]}`).values()) {
    const size = filesTogetherMax[tierOf(group[0]!) === 'fast' ? 'fast' : 'integration']
    for (let at = 0; at < group.length; at += size) units.push(group.slice(at, at + size))
  }
  const ranked = units.map(unit => ({
    unit,
    priority: Math.max(...[unit].flat().map(file => priorityOf(file))),
    stage: [unit].flat().some(isSecondStage) ? 2 : 1,
    cpuSeconds: cpuSecondsOf(unit)
  }))
  return ranked.sort((a, b) => b.priority - a.priority || a.stage - b.stage || b.cpuSeconds - a.cpuSeconds)
    .map(({ unit }) => unit)
}

/** Returns the files of one shard, such as `2/4`. Each process goes to the shard that has the least work so far. */
export function filesOfShard (files: readonly string[], shard: string, read = readText): string[] {
  const [, number = 0, count = 0] = /^(\d{1,3})\/(\d{1,3})$/.exec(shard)?.map(Number) ?? []
  if (number < 1 || number > count) throw new Error(`--shard takes I/N with I from 1 to N, such as 2/4, not "${shard}"`)
  const seconds = new Array<number>(count).fill(0)
  const chosen = new Set<string>()
  for (const unit of planTests(files, { read })) {
    const lightest = seconds.indexOf(Math.min(...seconds))
    seconds[lightest]! += cpuSecondsOf(unit)
    if (lightest === number - 1) { for (const file of [unit].flat()) chosen.add(file) }
  }
  return files.filter(file => chosen.has(file))
}
