/** The Unix sockets between a broker and its console. */
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cryptoRandom, uuidHex } from '../../../base/prng.ts'
import type { LocalSocket } from '../../../security/delegation.ts'

/**
 * Picks a socket path and key. On Linux the socket is abstract (has no file), so it works on a read-only file system
 * and leaves nothing after a kill. Other systems use the temporary folder, because socket paths must fit in 100 bytes.
 */
export function newLocalSocket (): LocalSocket {
  const name = `ringmq-${uuidHex(cryptoRandom)}`
  return {
    path: process.platform === 'linux' ? `\0${name}` : join(tmpdir(), name),
    key: uuidHex(cryptoRandom) + uuidHex(cryptoRandom)
  }
}

/** Listens on a Unix socket. `accept` gets each connection paused, before anything has been read from it. */
export async function listenLocally ({ path }: LocalSocket, accept: (socket: net.Socket) => void): Promise<net.Server> {
  const server = net.createServer({ pauseOnConnect: true }, accept).unref()
  return await new Promise((resolve, reject) => {
    // Keep the error handler after listening, so that an accept that runs out of descriptors cannot crash the thread.
    server.on('error', reject).listen({ path, exclusive: true }, () => resolve(server))
  })
}
