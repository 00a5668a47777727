/** The commands that start RingMQ as it is installed, so that tests and benchmarks run what users run. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { brokerV8Flags } from '../../src/cli/v8-flags.ts'
import { lockFile } from '../../src/storage/disk/file-lock.ts'
import { root as projectRoot, useCurrentBuild } from '../../scripts/build/current.mjs'

/** Returns the file of the `ringmq` command of a checkout, which is built first if necessary. */
export function builtCommand (root = projectRoot): string {
  const main = join(root, 'dist/cli/main.js')
  if (resolve(root) === resolve(projectRoot)) useCurrentBuild()
  else buildOnce(root, main)
  return main
}

const buildMsMax = 600_000

/** Test files run side by side, and a second build would remove files that the first one's brokers are loading. */
function buildOnce (root: string, main: string): void {
  for (const end = performance.now() + buildMsMax; performance.now() < end;) {
    const unlock = lockFile(join(root, 'build.lock'))
    if (typeof unlock === 'function') {
      try {
        if (!existsSync(main)) execFileSync('npm', ['run', '--silent', 'build'], { cwd: root, stdio: 'inherit' })
        return
      } finally {
        unlock()
      }
    }
    if (unlock !== 'taken') throw unlock
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)
  }
  throw new Error(`another process has been building ${root} for too long`)
}

/**
 * Returns the words that start a broker as `npm start` does, without its own flags.
 * @param root       the checkout
 * @param nodeFlags  more of Node's flags
 */
export function startCommand (root = projectRoot, nodeFlags: readonly string[] = []): string[] {
  const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    readonly scripts: { readonly start: string }
  }
  const all = scripts.start.split(' ')
  // Versions before 0.4.0 start from their sources.
  const words = all.includes('src/cli/main.ts')
    ? all.slice(all.indexOf('node') + 1).map(word => /^(\.|src)\//.test(word) ? join(root, word) : word)
    : [...brokerV8Flags, builtCommand(root), 'broker']
  return [process.execPath, ...nodeFlags, ...words]
}
