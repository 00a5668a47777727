/** Runs npm and other programs outside this project, as a user of the package would. */
import { execFile } from 'node:child_process'
import { resolve } from 'node:path'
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
    timeout: 900_000
  })).stdout

/** Starts a broker in its own process, on the project's Node.js. @returns its address */
export async function startBrokerProcess (t: Test): Promise<string> {
  const cwd = await temporaryFolder(t)
  const broker = startRingmq(['broker', '--bind-port', '0', '--jobs-port', '0', '--threads', '1'], { cwd })
  t.teardown(async () => await broker.end('SIGTERM'))
  const ready = /is ready on (\S+)\n/
  return ready.exec(await broker.until(ready))![1]!
}
