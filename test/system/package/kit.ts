/** Runs npm and other programs outside this project, as a user of the package would. */
import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { startRingmq } from '../../cli/kit.ts'

export const root = resolve(import.meta.dirname, '../../..')
export const run = promisify(execFile)
// npm tells its scripts about the project that it runs in, which is another one here.
export const environment = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_OPTIONS|TAP)/i.test(name))
)
export const npm = async (cwd: string, ...args: string[]): Promise<string> =>
  (await run('npm', [...args, '--no-audit', '--no-fund', '--prefer-offline', '--loglevel=error'], {
    cwd,
    env: environment,
    timeout: 900_000
  })).stdout

/** An empty project with the package in it. */
export async function install (folder: string, source: string): Promise<void> {
  mkdirSync(folder)
  writeFileSync(join(folder, 'package.json'), '{ "private": true }')
  await npm(folder, 'install', source)
}

/** Copies what the package is built from. A build in the checkout would replace `dist` under those who use it. */
export function copySources (to: string): string {
  const { files } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { files: string[] }
  const settings = ['package.json', 'tsconfig.json', 'tsconfig.build.json', '.gitignore', '.npmrc']
  for (const name of ['src', 'scripts', ...settings, ...files]) {
    if (name !== 'dist' && existsSync(join(root, name))) cpSync(join(root, name), join(to, name), { recursive: true })
  }
  return to
}

/** Starts a broker in its own process, on the project's Node.js. @returns its address */
export async function startBrokerProcess (t: Test): Promise<string> {
  const cwd = await temporaryFolder(t)
  const broker = startRingmq(['broker', '--bind-port', '0', '--jobs-port', '0', '--threads', '1'], { cwd })
  t.teardown(async () => await broker.end('SIGTERM'))
  const ready = /is ready on (\S+)\n/
  return ready.exec(await broker.until(ready))![1]!
}
