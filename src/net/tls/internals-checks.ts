/** The checks of the private interfaces `tls-sockets` and `tls-contexts`. */
import { once } from 'node:events'
import tls from 'node:tls'
import { connectPair, expectReads } from '../handle-check.ts'
import { aheadBytesMax } from '../read-ahead.ts'
import { addEncrypted, allowPartialChains, encryptedBytesRead, parentOf } from '../socket-internals.ts'
import { StreamSocket } from '../stream-socket.ts'

/** A pre-shared key needs no certificate, and an empty `ca` spares loading the public ones. */
const options = { ciphers: 'TLS_AES_128_GCM_SHA256', ca: [] }
const psk = Buffer.alloc(32, 1)

/** Completes a handshake, and reads and writes as the broker does. */
export async function checkTlsSockets (ended: AbortSignal): Promise<void> {
  const { client: wire, accepted, keep } = await connectPair(ended)
  const server = tls.createServer({ ...options, pskCallback: () => psk })
  server.emit('connection', accepted)
  const client = keep(tls.connect({ ...options, socket: wire, pskCallback: () => ({ psk, identity: 'check' }) }))
  const [[secure]] = await Promise.all([once(server, 'secureConnection'), once(client, 'secureConnect')])
  if (parentOf(keep(secure)) !== accepted) throw new Error('a TLS socket does not name its TCP socket')
  // These are tried here first, because an exception within a read would end the process.
  if (!(encryptedBytesRead(secure) > 0)) throw new Error('a TLS socket does not count what it reads')
  addEncrypted(secure, new Uint8Array(0))
  let socket!: StreamSocket
  await expectReads('abcdefgh', read => {
    let rest = 'fgh'
    // The rest is sent while Node still delivers the first record, so the socket reads it ahead.
    const dueBytes = (): number => {
      if (rest !== '') client.write(rest)
      rest = ''
      return aheadBytesMax
    }
    socket = new StreamSocket(secure, { ...read, dueBytes })
    socket.pause()
    client.write('abcde', () => socket.resume())
  })
  const bytes = Buffer.from('f')
  socket.write(bytes)
  bytes.fill(0)
  if (String(await once(client, 'data')) !== 'f') throw new Error('a write does not consume its bytes at once')
}

/** Checks that the context that the broker changes is the one that the server uses. */
export function checkTlsContexts (): void {
  const server = tls.createServer(options)
  const { context } = allowPartialChains(server)
  if (!server.getTicketKeys().equals(context.getTicketKeys())) throw new Error('a TLS server uses another context')
}
