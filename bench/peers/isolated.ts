/**
 * Starts a peer that reads its settings from the environment and from the nearest `.env` file. It sees only the
 * variables that the bench names, so that no setting of the user's opens a listener or turns telemetry on.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Server } from '../../test/support/process-stats.ts'
import { dataFolder, type Subject } from '../../test/support/programs/subjects.ts'

export interface IsolatedPeer {
  /** Also names the empty folder in which it runs and keeps its data. */
  readonly name: string
  readonly program: string
  readonly args: readonly string[]
  readonly env: Readonly<Record<string, string>>
  readonly port: number
}

export async function startIsolated (
  { name, program, args, env, port }: IsolatedPeer,
  responses: (port: number) => Promise<boolean>
): Promise<Subject> {
  const dataDir = dataFolder(name)
  rmSync(dataDir, { recursive: true, force: true })
  mkdirSync(dataDir, { recursive: true })
  writeFileSync(join(dataDir, '.env'), '')
  const variables = Object.entries(env).map(([variable, value]) => `${variable}=${value}`)
  // `env` becomes the program, so the pid is the server's.
  const server = await Server.start({
    name,
    command: 'env',
    args: ['-i', ...variables, program, ...args],
    cwd: dataDir,
    logFile: `${dataDir}.log`
  }, async () => await responses(port))
  return { name, port, server, stop: async signal => await server.stop(signal) }
}
