/** Apache Iggy, one node with only its TCP listener: an optional peer, left out where its program is missing. */
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { freePort } from '../../test/support/ports.ts'
import { peersRoot } from '../../test/support/folders.ts'
import { answersIggy, iggyUser } from '../loads/iggy-append.ts'
import type { Flush, Subject } from '../../test/support/programs/subjects.ts'
import { startIsolated } from './isolated.ts'

export const iggyVersion = '0.8.0'

function iggyProgram (): string {
  const folders = [join(peersRoot, 'iggy'), ...(process.env.PATH ?? '').split(delimiter).filter(Boolean)]
  const program = folders.map(folder => join(folder, 'iggy-server')).find(path => existsSync(path))
  if (program === undefined) throw new Error(`iggy-server ${iggyVersion} is neither in .peers/iggy nor on the PATH`)
  return program
}

const durability = {
  memory: {},
  os: { IGGY_SYSTEM_PARTITION_MESSAGES_REQUIRED_TO_SAVE: '1' },
  always: { IGGY_SYSTEM_PARTITION_MESSAGES_REQUIRED_TO_SAVE: '1', IGGY_SYSTEM_PARTITION_ENFORCE_FSYNC: 'true' }
} as const

/**
 * `memory`: Iggy's default, which answers at once and writes when 1,024 messages or 1 MiB have gathered.
 * `os`: it writes each request before the answer. `always`: it also syncs the log and its index before the answer.
 */
export async function startIggy (flush: Flush | 'memory'): Promise<Subject> {
  const port = await freePort()
  const env = {
    IGGY_ROOT_USERNAME: iggyUser.name,
    IGGY_ROOT_PASSWORD: iggyUser.password,
    IGGY_TCP_ADDRESS: `127.0.0.1:${port}`,
    // Iggy sets nodelay only together with the sizes of the socket's buffers. Its 100 KB would be less than the kernel
    // gives the others.
    IGGY_TCP_SOCKET_OVERRIDE_DEFAULTS: 'true',
    IGGY_TCP_SOCKET_NODELAY: 'true',
    IGGY_TCP_SOCKET_RECV_BUFFER_SIZE: '4 MiB',
    IGGY_TCP_SOCKET_SEND_BUFFER_SIZE: '4 MiB',
    IGGY_HTTP_ENABLED: 'false',
    IGGY_QUIC_ENABLED: 'false',
    IGGY_WEBSOCKET_ENABLED: 'false',
    IGGY_TELEMETRY_ENABLED: 'false',
    ...durability[flush]
  }
  return await startIsolated({ name: `iggy-${flush}`, program: iggyProgram(), args: [], env, port }, answersIggy)
}
