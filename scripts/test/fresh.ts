/**
 * Runs the random tests with a new seed and prints it. `TEST_SEED=N npx node FILE` repeats a failure. `--tier NAME`
 * runs only those of one tier.
 */
import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { globSync, readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { tierOf } from './tiers.ts'

const { tier } = parseArgs({ options: { tier: { type: 'string' } } }).values
const seed = String(randomInt(2 ** 30))
const files = globSync('test/**/*.test.ts').filter(path =>
  / from '.*\/(seeds|properties)\.ts'/.test(readFileSync(path, 'utf8'))
).filter(path => tier === undefined || tierOf(path) === tier).sort()
if (files.length === 0) throw new Error(`--tier ${tier} has no random test`)
console.log(`TEST_SEED=${seed}`)
const { status } = spawnSync(process.execPath, ['scripts/test.ts', ...files], {
  stdio: 'inherit',
  env: { ...process.env, TEST_SEED: seed }
})
process.exitCode = status ?? 1
