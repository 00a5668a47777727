/** Debian's PostgreSQL in its own folder, which stops when the test ends. It listens only on a Unix socket. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, globSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { until } from '../../../support/until.ts'

const [programs = ''] = globSync('/usr/lib/postgresql/*/bin/initdb').map(path => join(path, '..'))

/** Why tests with this server cannot run here; false: they can, or must. */
export const withoutPostgres = programs === '' && process.env.CI !== 'true' &&
  'PostgreSQL is not installed (Debian: apt-get install postgresql)'

const nobody = 65534

/** Returns the variables by which clients find the server. */
export async function startPostgres (t: Test): Promise<Record<'PGHOST' | 'PGUSER' | 'PGDATABASE', string>> {
  const folder = mkdtempSync(join(tmpdir(), 'ringmq-postgres-'))
  // The server refuses to run as root.
  const options = { cwd: folder, env: { LANG: 'C' }, ...process.getuid!() === 0 && { uid: nobody, gid: nobody } }
  if (options.uid !== undefined) chownSync(folder, nobody, nobody)
  const run = promisify(execFile)
  await run(join(programs, 'initdb'), ['-D', 'data', '-U', 'shop', '-A', 'trust', '-E', 'UTF8', '--no-sync'], options)
  const flags = ['-D', 'data', '-k', folder, '-c', 'listen_addresses=', '-c', 'fsync=off']
  const server = spawn(join(programs, 'postgres'), flags, { ...options, stdio: ['ignore', 'ignore', 'pipe'] })
  const closed = once(server, 'close')
  t.teardown(async () => {
    server.kill('SIGQUIT')
    await closed
    rmSync(folder, { recursive: true })
  })
  let log = ''
  server.stderr.on('data', text => (log += text))
  await until(() => {
    if (server.exitCode !== null) throw new Error(`the server has ended: ${log}`)
    return log.includes('ready to accept connections')
  })
  return { PGHOST: folder, PGUSER: 'shop', PGDATABASE: 'postgres' }
}
