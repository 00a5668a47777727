/** A reader's project, in which the package is installed. Compiled commands start much faster than the sources. */
import { chmodSync, cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runProgram } from '../../../bench/process-stats.ts'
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
  // The checkout's own `dist` may be out of date.
  const flags = ['-p', 'tsconfig.build.json', '--noCheck', '--declaration', 'false', '--outDir', join(ringmq, 'dist')]
  await runProgram(process.execPath, ['node_modules/typescript-native/bin/tsc', ...flags], {
    cwd: root,
    withinMs: 300_000
  })
  for (const path of ['package.json', 'dist/ui'].filter(path => existsSync(join(root, path)))) {
    cpSync(join(root, path), join(ringmq, path), { recursive: true })
  }
  mkdirSync(bin)
  chmodSync(join(ringmq, 'dist/cli/main.js'), 0o755)
  symlinkSync(join(ringmq, 'dist/cli/main.js'), join(bin, 'ringmq'))
  symlinkSync(process.execPath, join(bin, 'node'))
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
  return project
}
