/** The Unix sockets between a broker and its console. */
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cryptoRandom, uuidHex } from '../../../base/prng.ts'
import type { LocalSocket } from '../../../security/delegation.ts'

/**
 * Linux has sockets without a file, which work on a read-only file system and leave nothing behind after a kill. The
 * data folder is no place for the file, because the path of a socket has at most 100 bytes.
 */
export function newLocalSocket (): LocalSocket {
  const name = `ringmq-${uuidHex(cryptoRandom)}`
  return {
    path: process.platform === 'linux' ? `\0${name}` : join(tmpdir(), name),
    key: uuidHex(cryptoRandom) + uuidHex(cryptoRandom)
  }
}

/** @param accept  gets sockets from which nothing has been read */
export async function listenLocally ({ path }: LocalSocket, accept: (socket: net.Socket) => void): Promise<net.Server> {
  const server = net.createServer({ pauseOnConnect: true }, accept).unref()
  return await new Promise((resolve, reject) => {
    // The handler stays, because an accept that fails for lack of descriptors must not end the thread.
    server.on('error', reject).listen({ path, exclusive: true }, () => resolve(server))
  })
}
