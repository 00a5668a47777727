/** A reader's project, in which the package is installed. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { useCurrentBuild } from '../../../../scripts/build/current.mjs'
import { root } from '../pages.ts'

let installed: Promise<string> | undefined

/** Returns the project's folder, which all tests of this process share. */
export async function readersProject (): Promise<string> {
  return await (installed ??= install())
}

async function install (): Promise<string> {
  const parent = mkdtempSync(join(tmpdir(), 'ringmq-guides-'))
  process.once('exit', () => rmSync(parent, { recursive: true, force: true }))
  symlinkSync(join(root, 'node_modules'), join(parent, 'node_modules'))
  const project = join(parent, 'project')
  const [ringmq, bin] = [join(project, 'node_modules/ringmq'), join(project, 'node_modules/.bin')]
  useCurrentBuild()
  mkdirSync(bin, { recursive: true })
  symlinkSync(root, ringmq)
  symlinkSync(join(ringmq, 'dist/cli/main.js'), join(bin, 'ringmq'))
  symlinkSync(process.execPath, join(bin, 'node'))
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
  return project
}
