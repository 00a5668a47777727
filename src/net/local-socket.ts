/** Sockets within one machine, such as those between a broker and its console. */
import net from 'node:net'
import { cryptoRandom, uuidHex } from '../base/prng.ts'
import type { LocalSocket } from '../security/delegation.ts'

/**
 * Picks an address and a key. Linux has abstract Unix sockets, which need no file. Other systems use a loopback port:
 * Windows can pass no other connection to a child process, and a socket file would depend on a short temporary folder
 * that is never cleaned.
 */
export function newLocalSocket (): LocalSocket {
  const path = `\0ringmq-${uuidHex(cryptoRandom)}`
  return {
    address: process.platform === 'linux' ? { path } : { host: '127.0.0.1', port: 0 },
    key: uuidHex(cryptoRandom) + uuidHex(cryptoRandom)
  }
}

/** Listens, and fills in the socket's port. `accept` gets each connection paused, before anything is read from it. */
export async function listenLocally (local: LocalSocket, accept: (socket: net.Socket) => void): Promise<net.Server> {
  const server = net.createServer({ pauseOnConnect: true, noDelay: true }, accept).unref()
  await new Promise<void>((resolve, reject) => {
    // Keep the error handler after listening, so that an accept that runs out of descriptors cannot crash the thread.
    server.on('error', reject).listen({ ...local.address, exclusive: true }, resolve)
  })
  if ('port' in local.address) local.address = { ...local.address, port: (server.address() as net.AddressInfo).port }
  return server
}
