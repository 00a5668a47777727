/**
 * Everything that needs no running broker: types, format, lint, the tree's own rules, and the tables of the
 * documentation. One line each.
 */
import { execFile } from 'node:child_process'

type Step = readonly [name: string, args: readonly string[]]

const lint: Step = ['lint', ['node_modules/eslint/bin/eslint.js', '.', '--max-warnings', '0']]
const others: readonly Step[] = [
  ['types', ['node_modules/typescript-native/bin/tsc', '-p', '.']],
  ['types of the page', ['node_modules/typescript-native/bin/tsc', '-p', 'src/ui']],
  ['format', ['node_modules/dprint/bin.cjs', 'check']],
  ['tidy', ['scripts/test.ts', 'test/tidy.test.ts']],
  ['docs', ['scripts/docs-check.ts']]
]

async function inTurn (steps: readonly Step[]): Promise<void> {
  for (const [name, args] of steps) {
    const failure = await new Promise<string | undefined>(resolve => {
      execFile(process.execPath, args, { maxBuffer: 2 ** 26 }, (error, stdout, stderr) => {
        resolve(error === null ? undefined : stdout + stderr)
      })
    })
    console.log(`${failure === undefined ? 'ok    ' : 'not ok'}  ${name}`)
    if (failure !== undefined) {
      console.error(failure)
      process.exitCode = 1
    }
  }
}

// The linter takes the longest, and uses only one core.
await Promise.all([inTurn([lint]), inTurn(others)])
