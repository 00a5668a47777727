/**
 * `npm run trial machine -- [--folder DIR] [PART...]` boots Debian 13 in QEMU, and runs the deployment files under its
 * systemd and Docker. The machine has no network and needs no hardware acceleration.
 *
 * A part is a function in systemd.sh, containers.sh or compose.sh, and all run by default. With `--folder`, the next
 * run reuses the installed systems. It needs root, and Debian's packages mmdebstrap, qemu-system-x86 and e2fsprogs.
 */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { useCurrentBuild } from '../../../scripts/build/current.mjs'
import { projectRoot } from '../../support/folders.ts'

const { values, positionals } = parseArgs({ options: { folder: { type: 'string' } }, allowPositionals: true })
const parts = ['systemd.sh', 'containers.sh', 'compose.sh']
  .flatMap(name => readFileSync(join(import.meta.dirname, name), 'utf8').match(/(?<=^part_)\w+/gm)!)
const unknown = positionals.find(part => !parts.includes(part))
if (unknown !== undefined) {
  console.error(`There is no part "${unknown}". Choose from: ${parts.join(' ')}`)
  process.exit(2)
}

useCurrentBuild()
const folder = resolve(values.folder ?? mkdtempSync(join(tmpdir(), 'ringmq-machine-')))
const args = [join(import.meta.dirname, 'boot.sh'), folder, ...positionals.length > 0 ? positionals : parts]
process.exitCode = spawnSync('bash', args, { cwd: projectRoot, stdio: 'inherit' }).status ?? 1
if (values.folder === undefined) rmSync(folder, { recursive: true })
