/**
 * Chooses the files of the short run: all cheap ones, and the expensive ones that recent changes concern most.
 *
 * Nearly every test loads nearly all of `src`, so imports alone would select everything. Instead, a changed path gives
 * a vote to each group of tests that is linked to it, and the members share that vote. A helper that one test uses thus
 * selects that test, while one that all tests use selects none in particular. Older changes have smaller votes.
 */
import { posix } from 'node:path'
import { expectedCpuSeconds } from './costs.ts'
import { withFolders } from './inputs.ts'

const cheapSecondsBelow = 10
/** The CPU time of the expensive files. With it, the whole short run takes less than 20 minutes on two cores. */
const expensiveSecondsMax = 250
/** A commit with more paths, such as a renaming, says nothing about what belongs together. */
const commitPathsMax = 40

export interface Evidence {
  /** The paths of each recent change, the newest first. */
  readonly changes: ReadonlyArray<readonly string[]>
  /** The paths of many earlier commits. */
  readonly history: ReadonlyArray<readonly string[]>
  /** The paths of the files and folders that a test or its helpers name. */
  readonly placesOf: (file: string) => ReadonlySet<string>
  /** These files run whatever they cost, because they have failed or were just changed. */
  readonly required: ReadonlySet<string>
}

export function shortRunOf (files: readonly string[], evidence: Evidence, costOf = expectedCpuSeconds): string[] {
  const expensive = files.filter(file => costOf(file) >= cheapSecondsBelow)
  const leftOut = new Set(expensive)
  const votes = votesFor(expensive, evidence)
  const { required } = evidence
  let secondsLeft = expensiveSecondsMax
  const ranked = [...votes.keys()].sort((a, b) => votes.get(b)! - votes.get(a)!)
  for (const file of new Set([...expensive.filter(file => required.has(file)), ...ranked])) {
    if (costOf(file) > secondsLeft && !required.has(file)) continue
    secondsLeft -= costOf(file)
    leftOut.delete(file)
  }
  return files.filter(file => !leftOut.has(file))
}

function votesFor (files: readonly string[], { changes, history, placesOf }: Evidence): Map<string, number> {
  const places = new Map(files.map(file => [file, placesOf(file)]))
  const commits = history.filter(paths => paths.length <= commitPathsMax)
  const groupsOf = (path: string): string[][] => [
    // The tests that name the path or a folder above it. Pages are often named without their folder.
    ...[...withFolders(path), ...path.endsWith('.md') ? [posix.basename(path)] : []]
      .map(place => files.filter(file => places.get(file)!.has(place))),
    // The file itself and the tests in its folders, or in their mirrors if it belongs to the source.
    ...withFolders(path.replace(/^src\//, 'test/')).slice(0, -1)
      .map(place => files.filter(file => `${file}/`.startsWith(`${place}/`))),
    // The tests that have changed together with it, once for each time.
    commits.filter(paths => paths.includes(path)).flat().filter(file => places.has(file))
  ]
  const weights = new Map<string, number>()
  for (const [age, paths] of changes.entries()) {
    for (const path of paths) weights.getOrInsert(path, 1 / (1 + age))
  }
  const votes = new Map<string, number>()
  for (const [path, weight] of weights) {
    for (const group of groupsOf(path)) {
      for (const file of group) votes.set(file, (votes.get(file) ?? 0) + weight / group.length)
    }
  }
  return votes
}
