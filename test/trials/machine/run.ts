/**
 * `npm run trial machine -- [--folder DIR] [--load NAME] [--cases NAMES] [--preinstall] [PART...]` boots Debian 13 in
 * QEMU, and runs the deployment files under its systemd and Docker. The machine has no network and needs no hardware
 * acceleration. The trial needs root, and Debian's packages mmdebstrap, qemu-system-x86 and e2fsprogs.
 *
 * - A part is a function in systemd.sh, containers.sh or compose.sh, and all run by default.
 * - With `--folder`, the next run reuses the installed systems, and the image unless the package has changed.
 * - `--load` chooses the load of `npm run trial growth` for the part `memory`.
 * - `--cases` chooses cases of `npm run trial cgroups` for the part `cgroups`, separated by commas.
 * - With `--preinstall`, the host performs the Dockerfile's `npm install`, which takes the emulator many minutes.
 *
 * QEMU emulates one core, and its clock counts instructions, so the trial shows nothing about speed. The base image is
 * a stand-in with Debian and Node.js, and the health checks of Compose have longer intervals. A reset loses the
 * kernel's unwritten data, but not a disk's cache. A stuck thread is one that the kernel has frozen, and no volume
 * really hangs. There is no time server. CI only checks the files, and runs their commands without systemd or Docker.
 */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { useCurrentBuild } from '../../../scripts/build/current.mjs'
import { projectRoot } from '../../support/folders.ts'
import { bundleLoads } from './bundle-load.ts'

const { values, positionals } = parseArgs({
  options: {
    folder: { type: 'string' },
    load: { type: 'string', default: 'unread-fetches' },
    cases: { type: 'string', default: '' },
    preinstall: { type: 'boolean', default: false }
  },
  allowPositionals: true
})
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
const env = { ...process.env, LOAD: values.load, CASES: values.cases, PREINSTALL: String(values.preinstall) }
await bundleLoads(folder)
process.exitCode = spawnSync('bash', args, { cwd: projectRoot, env, stdio: 'inherit' }).status ?? 1
if (values.folder === undefined) rmSync(folder, { recursive: true })
