/** Runs the random tests with a new seed and prints it. `TEST_SEED=N npx node FILE` repeats a failure. */
import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { globSync, readFileSync } from 'node:fs'

const seed = String(randomInt(2 ** 30))
const files = globSync('test/**/*.test.ts').filter(path =>
  / from '.*\/(seeds|properties)\.ts'/.test(readFileSync(path, 'utf8'))
).sort()
console.log(`TEST_SEED=${seed}`)
const { status } = spawnSync(process.execPath, ['scripts/test.ts', ...files], {
  stdio: 'inherit',
  env: { ...process.env, TEST_SEED: seed }
})
process.exitCode = status ?? 1
