/** Connections of the loads: in plaintext, or over TLS with a SCRAM login. */
import { connect, type OnReadOpts, type Socket } from 'node:net'
import { ScramClient, ScramPassword } from '../../../src/security/sasl/scram-client.ts'
import { apiKey, Reader, request } from './wire.ts'

/** Plain data, because loads run in processes of their own. */
export interface Login {
  /** The CA's certificate as PEM text. */
  readonly ca: string
  readonly user: string
  readonly password: string
}

/** The loads offer only this suite of TLS 1.3, so that all servers use the same one. */
export const cipher = 'TLS_AES_128_GCM_SHA256'
export const mechanism = 'SCRAM-SHA-256'

/**
 * Connects to a port of the loopback. A failed login is an error of the socket.
 * @param onread  sees only the bytes that follow the login
 */
export function connectTo (port: number, login: Login | undefined, onread: OnReadOpts, ready: () => void): Socket {
  const address = { port, host: '127.0.0.1', noDelay: true }
  if (login === undefined) return connect({ ...address, onread }, ready)
  let callback = onread.callback
  const options = {
    ...address,
    ca: login.ca,
    ciphers: cipher,
    minVersion: 'TLSv1.3',
    onread: { buffer: onread.buffer, callback: (count: number, buffer: Uint8Array) => callback(count, buffer) }
  } as const
  const call = async (frame: Uint8Array): Promise<Reader> =>
    await new Promise(resolve => {
      let received = Buffer.alloc(0)
      callback = (count, buffer) => {
        received = Buffer.concat([received, buffer.subarray(0, count)])
        if (received.length >= 4 && received.length === 4 + received.readInt32BE(0)) resolve(new Reader(received, 8))
        return true
      }
      socket.write(frame)
    })
  const socket = process.getBuiltinModule('node:tls').connect(options, () => {
    logIn(call, login).then(() => {
      callback = onread.callback
      ready()
    }, (error: Error) => socket.destroy(error))
  })
  return socket.setNoDelay(true)
}

async function logIn (call: (frame: Uint8Array) => Promise<Reader>, { user, password }: Login): Promise<void> {
  const authenticate = async (message: Uint8Array): Promise<Uint8Array> => {
    const response = await call(
      request(apiKey.saslAuthenticate, 0, writer => writer.int32(message.length).raw(message))
    )
    const [error, text] = [response.int16(), response.string()]
    if (error !== 0) throw new Error(`login of ${user}: error ${error} ${text ?? ''}`)
    return response.data()
  }
  const error = (await call(request(apiKey.saslHandshake, 1, writer => writer.string(mechanism)))).int16()
  if (error !== 0) throw new Error(`${mechanism}: error ${error}`)
  const scram = new ScramClient(user, new ScramPassword(mechanism, password))
  scram.verify(await authenticate(await scram.final(await authenticate(scram.first()))))
}
