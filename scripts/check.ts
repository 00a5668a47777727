/**
 * Runs everything that needs no running broker: types, format, lint, the tree's own rules, and the tables of the
 * documentation. Each gets one line.
 *
 *   --commit  lints only what has changed recently, and also runs the fast tier
 *   --short   does the same with the tests of the short run
 */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { recentChanges } from './test/changes.ts'

type Step = readonly [name: string, args: readonly string[]]

/** More would not fit into a command line on Windows. */
const lintedPathsMax = 400

const { commit, short } = parseArgs({ options: { commit: { type: 'boolean' }, short: { type: 'boolean' } } }).values
const runsTests = commit === true || short === true
const failedSteps: string[] = []

/** No rule looks beyond its file, so only a change to the rules concerns the other files. */
function changedCode (): string[] {
  const changes = recentChanges()
  const paths = [...new Set(changes.flat())].filter(path => /\.([cm]?js|tsx?)$/.test(path) && existsSync(path))
  const hasNewRules = changes.slice(0, 2).flat().includes('eslint.config.js')
  return hasNewRules || paths.length === 0 || paths.length > lintedPathsMax ? ['.'] : paths
}

const lintFlags = runsTests
  ? ['--cache', '--cache-strategy', 'content', '--cache-location', '.tap/lint.json', ...changedCode()]
  : ['.']
const lint: Step = ['lint', [
  'node_modules/eslint/bin/eslint.js',
  '--max-warnings',
  '0',
  '--no-warn-ignored',
  ...lintFlags
]]
/** The compiler keeps what it has checked, except in a complete check. */
const typeCheck = (project: string, name: string): string[] => [
  ...['node_modules/typescript-native/bin/tsc', '-p', project],
  ...runsTests ? ['--incremental', '--tsBuildInfoFile', `.tap/${name}.tsbuildinfo`] : []
]
const others: readonly Step[] = [
  ['format', ['node_modules/dprint/bin.cjs', 'check']],
  ['types', typeCheck('.', 'all')],
  ['types of the page', typeCheck('src/console/ui', 'page')],
  ['docs', ['scripts/docs-check.ts']]
]

function report (name: string, isOk: boolean): void {
  console.log(`${isOk ? 'ok    ' : 'not ok'}  ${name}`)
  if (!isOk) failedSteps.push(name)
}

async function inTurn (steps: readonly Step[]): Promise<void> {
  for (const [name, args] of steps) {
    const failure = await new Promise<string | undefined>(resolve => {
      execFile(process.execPath, args, { maxBuffer: 2 ** 26 }, (error, stdout, stderr) => {
        resolve(error === null ? undefined : stdout + stderr)
      })
    })
    report(name, failure === undefined)
    if (failure !== undefined) console.error(failure)
  }
}

// The linter takes the longest, and uses only one core. The tree's rules are a test of the fast tier.
const tidy: Step = ['tidy', ['scripts/test.ts', 'test/tidy.test.ts']]
await Promise.all([inTurn([lint]), inTurn(runsTests ? others : [...others, tidy])])
if (runsTests && failedSteps.length === 0) {
  const tests = spawn(process.execPath, ['scripts/test.ts', ...short === true ? ['--short'] : []], { stdio: 'inherit' })
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => tests.kill(signal))
  const [code] = await once(tests, 'exit') as [number | null]
  process.exitCode = code ?? 1
} else if (failedSteps.length > 0) {
  console.log(`These checks have failed${runsTests ? ', so no test has run' : ''}: ${failedSteps.join(', ')}`)
  process.exitCode = 1
}
