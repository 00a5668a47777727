/** Runs npm and other programs outside this project, as a user of the package would. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { temporaryFolder } from '../broker/kit.ts'
import { startRingmq } from '../cli/kit.ts'

export const root = resolve(import.meta.dirname, '../..')
export const run = promisify(execFile)
// npm tells its scripts about the project that it runs in, which is another one here.
export const environment = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_OPTIONS|TAP)/i.test(name))
)
export const npm = async (cwd: string, ...args: string[]): Promise<string> =>
  (await run('npm', [...args, '--no-audit', '--no-fund', '--prefer-offline', '--loglevel=error'], {
    cwd,
    env: environment,
    timeout: 300_000
  })).stdout

/** The oldest Node.js that clients support, with its types and TypeScript 5. */
export const node22Modules = join(root, 'node_modules/.node-22/node_modules')
export const node22 = join(node22Modules, '.bin/node')
export const withoutNode22 = process.env.CI === 'true' || existsSync(node22)
  ? undefined
  : 'Node 22 is not installed; see .ci/run'

export async function runOnNode22 (
  cwd: string,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {}
): Promise<{ code: unknown, output: string }> {
  return await new Promise(resolve => {
    execFile(node22, args, { cwd, env: { ...environment, ...env }, timeout: 120_000 }, (error, stdout, stderr) => {
      resolve({ code: error === null ? 0 : error.code, output: stdout + stderr })
    })
  })
}

/** Starts a broker in its own process, on the project's Node.js. @returns its address */
export async function startBrokerProcess (t: Test): Promise<string> {
  const cwd = await temporaryFolder(t)
  const broker = startRingmq(['broker', '--bind-port', '0', '--jobs-port', '0', '--threads', '1'], { cwd })
  t.teardown(async () => await broker.end('SIGTERM'))
  const ready = /is ready on (\S+)\n/
  return ready.exec(await broker.until(ready))![1]!
}
