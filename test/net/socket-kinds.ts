/** Connects a client to a server's socket in each of the ways that a connection can be made, for tests of them all. */
import { once } from 'node:events'
import net from 'node:net'
import tls from 'node:tls'
import t, { type Test } from 'tap'
import { PreparedHandle, type ReadInto } from '../../src/net/client-socket.ts'
import { Listener } from '../../src/net/listener.ts'
import { StreamSocket } from '../../src/net/stream-socket.ts'

const socketKinds = ['tcp', 'tcp with data events', 'tls', 'tls with data events'] as const
export type SocketKind = typeof socketKinds[number]

export function testEachSocket (name: string, body: (t: Test, kind: SocketKind) => Promise<void>): void {
  for (const kind of socketKinds) t.test(`${name} (${kind})`, async t => await body(t, kind))
}

/** A pre-shared key spares these tests a certificate. The records are the same. */
const psk = Buffer.alloc(32, 1)
const ciphers = 'TLS_AES_128_GCM_SHA256'
const secureContext = tls.createSecureContext({ ciphers, ca: [] })

export interface Pair {
  readonly client: net.Socket
  /** The TCP socket beneath the client. */
  readonly wire: net.Socket
  readonly close: () => void
}

/** Resolves when the client is connected and `accept` has got the server's handle. */
export async function connectedPair (
  kind: SocketKind,
  accept: (handle: unknown, remote: string) => void
): Promise<Pair> {
  const accepted = Promise.withResolvers<void>()
  const take = (handle: unknown, remote: string): void => {
    accept(handle, remote)
    accepted.resolve()
  }
  const isPlain = kind.startsWith('tcp')
  const server = kind === 'tcp'
    ? await Listener.listen({ host: '127.0.0.1', port: 0, reusePort: false, onError: () => {}, accept: take })
    : await listen(isPlain ? plainServer(take) : tlsServer(kind !== 'tls', take))
  const wire = net.connect({ port: server.port, host: '127.0.0.1', noDelay: true })
  const client = isPlain
    ? wire
    : tls.connect({ socket: wire, secureContext, pskCallback: () => ({ psk, identity: 'test' }) })
  await Promise.all([once(client, isPlain ? 'connect' : 'secureConnect'), accepted.promise])
  server.close()
  return { client, wire, close: () => client.destroy() }
}

const plainServer = (accept: (handle: unknown, remote: string) => void): net.Server =>
  net.createServer({ pauseOnConnect: true }, socket => accept(socket, `127.0.0.1:${socket.remotePort}`))

function tlsServer (copies: boolean, accept: (handle: unknown, remote: string) => void): net.Server {
  return tls.createServer({ ciphers, ca: [], pskCallback: () => psk }, socket => {
    const open = (read: ReadInto, ended?: () => void): StreamSocket => new StreamSocket(socket, read, ended, copies)
    accept(new PreparedHandle(undefined, { isTls: true }, open), `127.0.0.1:${socket.remotePort}`)
  })
}

async function listen (server: net.Server) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { port: (server.address() as net.AddressInfo).port, close: () => server.close() }
}
