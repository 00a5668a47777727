/**
 * Opens a Kafka connection to a broker on behalf of an HTTP caller. It uses a local socket or the inter-broker port,
 * because the addresses that brokers advertise are often unreachable from inside a container.
 */
import { once } from 'node:events'
import net from 'node:net'
import type { HostPort } from '../base/address.ts'
import { connectOptions } from '../base/destination.ts'
import { Reader } from '../protocol/reader.ts'
import type { Caller } from '../security/caller.ts'
import { dialFrame, type DialResponse, type LinkRoute, type LocalSocket } from '../security/delegation.ts'

const openingBytesMax = 64 * 1024
const openingMsMax = 10_000

/** @throws Error  the broker is unreachable, or has rejected the connection */
export async function dial ({ address, key }: LocalSocket, caller: Caller, to: HostPort): Promise<net.Socket> {
  const socket = limited(net.connect(address))
  const response = JSON.parse(String(await exchange(socket, dialFrame({ key, caller, to })))) as DialResponse
  if (response.kind === 'connected') return socket.setTimeout(0)
  socket.destroy()
  if (response.kind === 'refused') throw refusal(response.reason)
  return await dialLink(response)
}

async function dialLink (route: LinkRoute): Promise<net.Socket> {
  const address = connectOptions(route.address)
  const socket = route.tls === undefined ? limited(net.connect(address)) : await secure(address, route.tls)
  const frame = await exchange(socket, Buffer.from(route.hello, 'base64'))
  if (frame.length >= 2 && frame.readInt16BE(0) === route.welcomeKey) return socket.setTimeout(0)
  socket.destroy()
  // The broker rejected the connection. Its reason follows the frame's header and an error code, at byte 10.
  throw refusal(new Reader(frame, 10, frame.length).string())
}

async function secure (
  address: HostPort,
  { options, identity, psk }: NonNullable<LinkRoute['tls']>
): Promise<net.Socket> {
  const { connect } = await import('node:tls')
  const pskCallback = () => ({ identity, psk: Buffer.from(psk, 'base64') })
  const socket = limited(connect({ ...options, ...address, pskCallback }))
  await once(socket, 'secureConnect')
  // Node reports a handshake by pre-shared key as a reused session. A server that only showed a certificate fails this.
  if (socket.isSessionReused()) return socket
  socket.destroy()
  throw refusal('the peer does not know the cluster secret')
}

function limited<Socket extends net.Socket> (socket: Socket): Socket {
  const late = (): unknown => socket.destroy(Object.assign(new Error('no response'), { code: 'TIMEOUT' }))
  return socket.on('error', () => {}).setTimeout(openingMsMax, late)
}

/** Sends a frame and returns the response without its length prefix. No other data can follow the response. */
async function exchange (socket: net.Socket, frame: Uint8Array): Promise<Buffer> {
  socket.write(frame)
  return await new Promise((resolve, reject) => {
    let bytes = Buffer.alloc(0)
    const onData = (chunk: Buffer): void => {
      bytes = Buffer.concat([bytes, chunk])
      const length = bytes.length < 4 ? openingBytesMax : bytes.readUInt32BE(0)
      if (length > openingBytesMax) socket.destroy(refusal("the peer does not speak the links' protocol"))
      else if (bytes.length >= 4 + length) {
        socket.off('data', onData)
        resolve(bytes.subarray(4, 4 + length))
      }
    }
    socket.on('data', onData).once('error', reject)
      .once('close', () => reject(Object.assign(new Error('the broker closed the connection'), { code: 'ENDED' })))
  })
}

/** Without a code, the client would report the whole sentence as one. */
const refusal = (reason: string): Error => Object.assign(new Error(reason), { code: 'BROKER_NOT_AVAILABLE' })
