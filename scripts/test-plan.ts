/** Decides which test files share a process, and in which order the processes start. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Unit } from './test-process.ts'
import { tierOf } from './test-tiers.ts'

/** The seconds that each file took when it last ran in this checkout. */
export type Durations = ReadonlyMap<string, number>

const durationsFile = '.tap/durations.json'
/** For files that have not run here yet. */
const guessedSeconds = { fast: 1, integration: 20, deep: 60 }
/** More would save little, and leave a core idle at the end. */
const filesTogetherMax = 12

/** A file with one of these uses or changes what a process has only once. */
const processWide = [
  /\b(process|globalThis|mock|prototype)\b\s*[.,)]/,
  /\bt\.(mock|intercept|capture)/,
  /node:v8|node:diagnostics_channel|@opentelemetry|\/(span-kit|variants)\.ts/,
  // The limits of a module in src, such as `retentionPace`.
  /(Pace|Limits)\.\w+ =[^=]|Object\.assign\(\w+(Pace|Limits)/
]

/**
 * Fast files of the same folder share processes, as they load the same sources. Which files do so does not depend on
 * their durations, so every machine runs the same ones together. The longest processes start first.
 */
export function planTests (
  files: readonly string[],
  durations: Durations,
  read = (file: string) => readFileSync(file, 'utf8')
): Unit[] {
  const { fast = [], slow = [] } = Object.groupBy(files, file => tierOf(file) === 'fast' ? 'fast' : 'slow')
  const mayShare = (file: string): boolean => !processWide.some(pattern => pattern.test(read(file)))
  const units: Unit[] = [...slow]
  for (const group of Map.groupBy(fast, file => mayShare(file) ? file.split('/')[1] : file).values()) {
    for (let at = 0; at < group.length; at += filesTogetherMax) units.push(group.slice(at, at + filesTogetherMax))
  }
  const secondsOf = (unit: Unit): number =>
    [unit].flat().reduce((sum, file) => sum + (durations.get(file) ?? guessedSeconds[tierOf(file)]), 0)
  return units.sort((a, b) => secondsOf(b) - secondsOf(a))
}

export function readDurations (): Durations {
  try {
    return new Map(Object.entries(JSON.parse(readFileSync(durationsFile, 'utf8')) as Record<string, number>))
  } catch {
    // They only choose an order.
    return new Map()
  }
}

export function saveDurations (durations: Durations): void {
  mkdirSync(dirname(durationsFile), { recursive: true })
  writeFileSync(durationsFile, JSON.stringify(Object.fromEntries(durations)))
}
