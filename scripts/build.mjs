/**
 * Compiles src into dist. It runs on any Node.js: npm calls it with the user's own when it installs the package from
 * git.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'

const compiler = 'node_modules/typescript-native/bin/tsc'

// An installation without development tools runs from its sources; only packing needs dist.
const needsNoBuild = !existsSync(compiler) && ['ci', 'install'].includes(process.env.npm_command ?? '')
if (!needsNoBuild) {
  rmSync('dist', { recursive: true, force: true })
  process.exitCode =
    spawnSync(process.execPath, [compiler, '-p', 'tsconfig.build.json'], { stdio: 'inherit' }).status ?? 1
}
