/**
 * Runs the packed package on other runtimes and systems, and with other tools. It needs Linux on x64, and root where a
 * target has to install a Debian package. docs/reference/platforms.md has the results.
 *
 *   npm run trial platforms [-- NAME...]   runs the named targets, or all
 *   npm run trial platforms -- --list      lists them
 *
 * The variable PACKAGE_FILE may name a file that `npm pack` wrote. Otherwise this checkout is built and packed.
 *
 * Each target installs the package into a new project. Most run the workload: plain, delayed and damaged messages, all
 * five codecs, a consumer group, a share group, a transaction, a cron schedule, and jobs in a broker, in memory and in
 * SQLite. Those for file systems and other operating systems also run storage.ts.
 *
 * The stand-ins cannot show everything:
 * - `arm64` lacks io_uring, and the weak memory order of a real processor.
 * - `busybox` lacks Alpine's C library, musl.
 * - `wine` lacks NTFS, virus scanners and a power loss.
 * - `windows-rules` only refuses socket files, syncs of folders, and the replacement of open files.
 * - `macos` lacks APFS, `F_FULLFSYNC`, and the native packages for macOS.
 */
import { parseArgs } from 'node:util'
import { everyChangeTarget, targets, testTargets } from './target.ts'

const { values, positionals: names } = parseArgs({ allowPositionals: true, options: { list: { type: 'boolean' } } })
const unknown = names.find(name => !targets.has(name))
if (unknown !== undefined) {
  console.error(`Unknown target "${unknown}". Choose from: ${[...targets.keys()].join(', ')}`)
  process.exitCode = 2
} else if (values.list === true) {
  for (const [name, { about, isLight }] of targets) {
    console.log(`${name.padEnd(14)}${about}${name === everyChangeTarget ? ' (in CI)' : isLight ? ' (nightly)' : ''}`)
  }
} else testTargets((await import('tap')).default, (_, name) => names.length === 0 || names.includes(name))
