/**
 * Runs the test files given as arguments in this one process, one after the other, each as a subtest that is followed
 * by the comment `cpu SECONDS FILE`. Loading and compiling tap and the sources costs more than most unit tests do.
 */
import { registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'
import type { Test } from 'tap'

// Before tap loads: it puts the arguments into the name of each `t.testdir()`, which may have only 255 bytes.
const files = process.argv.splice(2)
const { default: root } = await import('tap')

/** The subtest of each file that has begun, by the file's URL. */
export const subtests = new Map<string, Test>()

const tapUrl = import.meta.resolve('tap')

// What a file imports as tap's root test is its own subtest, so its teardowns and folders end with it.
registerHooks({
  resolve (specifier, context, nextResolve) {
    if (specifier !== 'tap' || !subtests.has(context.parentURL ?? '')) return nextResolve(specifier, context)
    const source = `
      import { subtests } from ${JSON.stringify(import.meta.url)}
      export * from ${JSON.stringify(tapUrl)}
      export default subtests.get(${JSON.stringify(context.parentURL)})`
    return { url: `data:text/javascript,${encodeURIComponent(source)}`, shortCircuit: true }
  }
})

for (const file of files) {
  root.test(file, async subtest => {
    const before = process.cpuUsage()
    subtest.teardown(() => {
      const { user, system } = process.cpuUsage(before)
      root.comment(`cpu ${(user + system) / 1e6} ${file}`)
    })
    const url = pathToFileURL(file).href
    subtests.set(url, subtest)
    await import(url)
  })
}
