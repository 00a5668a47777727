/**
 * Runs the test files given as arguments in this one process, one after the other, each as a subtest that is followed
 * by the comment `cpu SECONDS FILE`. Loading and compiling tap and the sources costs more than most unit tests do.
 */
import { registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'
import type { Test } from 'tap'
import { beginCrashLog } from './crashes.ts'
import { cpuSecondsWithChildren } from './cpu.ts'

// Before tap loads: it puts the arguments into the name of each `t.testdir()`, which may have only 255 bytes.
const files = process.argv.splice(2)
const { default: root } = await import('tap')

/** The subtest of the file that runs now. */
export let current: Test = root

// Files and their helpers get the current subtest as tap's root test, so a file's teardowns and folders end with it.
const tapSource = `
  export * from ${JSON.stringify(import.meta.resolve('tap'))}
  export { current as default } from ${JSON.stringify(import.meta.url)}`
registerHooks({
  resolve: (specifier, context, nextResolve) =>
    specifier === 'tap'
      ? { url: `data:text/javascript,${encodeURIComponent(tapSource)}`, shortCircuit: true }
      : nextResolve(specifier, context)
})

let counted = 0
for (const file of files) {
  root.test(file, async subtest => {
    subtest.teardown(() => {
      const total = cpuSecondsWithChildren()
      root.comment(`cpu ${total - counted} ${file}`)
      counted = total
    })
    current = subtest
    beginCrashLog(file)
    await import(pathToFileURL(file).href)
  })
}
