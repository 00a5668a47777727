/** Runs failed files once more, each alone, to tell a broken test from a flaky one. The run stays red either way. */
import { type RunOptions, runTests } from './run.ts'

const filesMax = 5

/** Prints a verdict for each of the first few files, as far as `runMsMax` allows. */
export async function repeatAlone (files: readonly string[], options: RunOptions): Promise<void> {
  const endMs = performance.now() + options.runMsMax
  for (const file of files.slice(0, filesMax)) {
    const runMsMax = endMs - performance.now()
    const { failed, seconds } = await runTests([file], { ...options, runMsMax, print: () => {} })
    if (!seconds.has(file)) return
    options.print(failed > 0 ? `broken  ${file} also fails alone` : `flaky   ${file} passes alone`)
  }
}
