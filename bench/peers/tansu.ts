/**
 * Tansu, a broker of Kafka's protocol, built by Cargo from its crate: an optional peer, left out where Cargo cannot
 * build it.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '../../test/support/ports.ts'
import { peersRoot } from '../../test/support/folders.ts'
import { runProgram } from '../../test/support/process-stats.ts'
import { answersKafka, type Subject } from '../../test/support/programs/subjects.ts'
import { startIsolated } from './isolated.ts'

export const tansuVersion = '0.6.0'
const root = join(peersRoot, 'tansu')
const program = join(root, 'bin', 'tansu')

const engines = { sqlite: 'sqlite://tansu.db', memory: 'memory://tansu/' } as const

/**
 * `sqlite` commits each batch to SQLite's write-ahead log before the answer and syncs at checkpoints only, which is
 * `os`. Tansu fixes `synchronous = normal` in its code, so it has no `always`. `memory` writes nothing.
 * @param mayBuild  whether a missing program is built, which takes many minutes
 */
export async function startTansu (engine: keyof typeof engines, mayBuild: boolean): Promise<Subject> {
  if (!existsSync(program)) {
    if (!mayBuild) throw new Error('.peers/tansu/bin/tansu is missing, and a smoke run does not build it')
    process.stderr.write(`building Tansu ${tansuVersion}, which takes many minutes\n`)
    await runProgram('cargo', [
      'install',
      'tansu',
      '--version',
      tansuVersion,
      '--locked',
      '--features',
      'dynostore,libsql',
      '--root',
      root
    ], { withinMs: 3_600_000 })
  }
  const port = await freePort()
  const address = `tcp://127.0.0.1:${port}`
  const args = [
    'broker',
    '--listener-url',
    address,
    '--advertised-listener-url',
    address,
    '--storage-engine',
    engines[engine],
    '--silent'
  ]
  return await startIsolated({ name: `tansu-${engine}`, program, args, env: {}, port }, answersKafka)
}
