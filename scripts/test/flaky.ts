/**
 * Tells a broken test from a flaky one, which has failed only beside the other files. A few flaky files leave a run
 * green, unless their failure could be a rare fault of the product, which a pass does not disprove.
 */
import { briefly, type Failure } from './failures.ts'
import { type RunOptions, type RunResult, runTests } from './run.ts'

const filesMax = { excused: 3, repeated: 5 }
const passesNeeded = 2

/** The tests of utilities, settings, screens and tools. Any other may have seen a lost or duplicated message. */
const excusablePaths = /(^|\/)test\/(base|config|system\/(browser|scripts|docs\/site))\//
/** A broker that a test has killed is not noted as crashed, but its clients notice. */
const brokerGone = /ECONNREFUSED|SIG(KILL|SEGV|ABRT)|AssertionError|crash/

/** Returns why a file's failures count even if it passes alone, or undefined. */
function whyItCounts (file: string, failures: readonly Failure[], crash: string | undefined): string | undefined {
  if (crash !== undefined) return crash
  if (!excusablePaths.test(file)) return 'a message may have been lost, duplicated or reordered'
  for (const { finding } of failures) {
    if (finding === undefined) return 'its process has died, hung or skipped a test'
    if (brokerGone.test(finding)) return 'a broker may have crashed'
  }
}

/**
 * Runs the first few failed files alone, as far as `runMsMax` allows, and prints a verdict for each.
 * @returns the flaky files if they excuse every failure of the run, and otherwise none
 */
export async function excuseFlaky (
  { failures, crashes }: Pick<RunResult, 'failures' | 'crashes'>,
  options: RunOptions
): Promise<string[]> {
  const endMs = performance.now() + options.runMsMax
  const failed = Map.groupBy(failures, ({ file }) => file)
  const flaky: string[] = []
  // A run that was cut has a failure without a file.
  for (const [file, ofFile] of [...failed].filter(([file]) => file !== '').slice(0, filesMax.repeated)) {
    let crash = crashes.get(file)
    let passes = 0
    while (passes < passesNeeded) {
      const alone = await runTests([file], { ...options, runMsMax: endMs - performance.now(), print: () => {} })
      if (!alone.seconds.has(file)) {
        options.print(`unsure  ${file} could not be repeated in time`)
        return []
      }
      if (alone.failed > 0) break
      crash ??= alone.crashes.get(file)
      passes++
    }
    const reason = whyItCounts(file, ofFile, crash)
    if (passes < passesNeeded) options.print(`broken  ${file} also fails alone`)
    else if (reason !== undefined) options.print(`failed  ${file} passes alone, but is not excused: ${reason}`)
    else {
      options.print(`flaky   ${file} has passed twice alone. Its first failure was:\n${briefly(ofFile[0]!)}`)
      flaky.push(file)
    }
  }
  if (flaky.length > filesMax.excused) options.print(`At most ${filesMax.excused} flaky files are excused.`)
  return flaky.length === failed.size && flaky.length <= filesMax.excused ? flaky : []
}
