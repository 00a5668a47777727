/** Decides which test files belong to a shard, which share a process, and in which order the processes start. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Unit } from './process.ts'
import { tierOf } from './tiers.ts'

/** The seconds that each file took when it last ran in this checkout. */
export type Durations = ReadonlyMap<string, number>

const durationsFile = '.tap/durations.json'
/** For files that have not run here yet. */
const guessedSeconds = { fast: 0.2, integration: 6, deep: 60, clients: 60, nightly: 60 }
const guessedLongSeconds = 60
/** The integration tests in these folders spend their time in other processes, and many take minutes. */
const longFolders = /^test\/(compat|linux|system|trials)\//
/** More would save little, and leave a core idle at the end. */
const filesTogetherMax = { fast: 40, integration: 12 }

/** A file with one of these uses or changes what a process has only once. */
const processWide = [
  /\b(process(?!\.(platform|execPath|pid)\b)|globalThis|mock|prototype)\b\s*[.,)]/,
  /\bt\.(mock|intercept|capture)/,
  /node:(v8|module)|node:diagnostics_channel|@opentelemetry|\/(span-kit|variants)\.ts/
]

const readText = (file: string): string => readFileSync(file, 'utf8')
const isLong = (file: string): boolean => tierOf(file) === 'integration' && longFolders.test(file)
const guess = (file: string): number => isLong(file) ? guessedLongSeconds : guessedSeconds[tierOf(file)]
const secondsOf = (unit: Unit, durations?: Durations): number =>
  [unit].flat().reduce((sum, file) => sum + (durations?.get(file) ?? guess(file)), 0)

/**
 * Files of one folder and tier share processes, as they load the same sources. Which files do so does not depend on
 * their durations, so every machine runs the same ones together. The longest processes start first.
 */
export function planTests (files: readonly string[], durations: Durations, read = readText): Unit[] {
  const { quick = [], slow = [] } = Object.groupBy(
    files,
    file => guess(file) >= guessedLongSeconds ? 'slow' : 'quick'
  )
  const mayShare = (file: string): boolean => !processWide.some(pattern => pattern.test(read(file)))
  const { shared = [], alone = [] } = Object.groupBy(quick, file => mayShare(file) ? 'shared' : 'alone')
  const units: Unit[] = [...slow, ...alone]
  for (const group of Map.groupBy(shared, file => `${tierOf(file)} ${file.split('/')[1]}`).values()) {
    const size = filesTogetherMax[tierOf(group[0]!) === 'fast' ? 'fast' : 'integration']
    for (let at = 0; at < group.length; at += size) units.push(group.slice(at, at + size))
  }
  return units.sort((a, b) => secondsOf(b, durations) - secondsOf(a, durations))
}

/**
 * Returns the files of one shard, such as `2/4`. Each process goes to the shard that has the least work so far. The work
 * is guessed, because machines that had measured different durations would disagree about the shards.
 */
export function filesOfShard (files: readonly string[], shard: string, read = readText): string[] {
  const [, number = 0, count = 0] = /^(\d{1,3})\/(\d{1,3})$/.exec(shard)?.map(Number) ?? []
  if (number < 1 || number > count) throw new Error(`--shard takes I/N with I from 1 to N, such as 2/4, not "${shard}"`)
  const seconds = new Array<number>(count).fill(0)
  const chosen = new Set<string>()
  for (const unit of planTests(files, new Map(), read)) {
    const lightest = seconds.indexOf(Math.min(...seconds))
    seconds[lightest]! += secondsOf(unit)
    if (lightest === number - 1) { for (const file of [unit].flat()) chosen.add(file) }
  }
  return files.filter(file => chosen.has(file))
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
