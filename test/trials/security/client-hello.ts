/** The first message of a TLS handshake, as Node's client writes it. */
import { Duplex } from 'node:stream'
import { connect, type ConnectionOptions } from 'node:tls'

export async function clientHello (options: ConnectionOptions): Promise<Buffer> {
  const { promise, resolve } = Promise.withResolvers<Buffer>()
  const socket = new Duplex({ read: () => {}, write: (chunk: Buffer) => resolve(Buffer.from(chunk)) })
  const client = connect({ ...options, socket, servername: 'localhost' }).on('error', () => {})
  return await promise.finally(() => client.destroy())
}
