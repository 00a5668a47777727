/**
 * Compiles src into dist, and bundles the console's page. It runs on any Node.js: npm calls it with the user's own when
 * it installs the package from git.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'

const compiler = 'node_modules/typescript-native/bin/tsc'

// An installation without development tools runs from its sources; only packing needs dist.
const needsNoBuild = !existsSync(compiler) && ['ci', 'install'].includes(process.env.npm_command ?? '')
if (!needsNoBuild) {
  rmSync('dist', { recursive: true, force: true })
  const run = (...args) => spawnSync(process.execPath, args, { stdio: 'inherit' }).status ?? 1
  process.exitCode = run(compiler, '-p', 'tsconfig.build.json') || run('scripts/build-ui.mjs')
}
