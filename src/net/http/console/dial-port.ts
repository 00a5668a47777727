/** A local socket where the web console opens Kafka connections to this broker, or asks how to reach other brokers. */
import type net from 'node:net'
import type { HostPort } from '../../../base/address.ts'
import { realTimers } from '../../../base/host/real-timers.ts'
import { isSameKey } from '../../../security/sasl/scram-keys.ts'
import type { Caller } from '../../../security/caller.ts'
import { dialFrame, type DialRequest, type DialResponse, type LocalSocket } from '../../../security/delegation.ts'
import type { NodeSocket, PreparedHandle } from '../../client-socket.ts'
import { acceptedHandle, tcpSocket } from '../../node-sockets.ts'
import { listenLocally, newLocalSocket } from '../../local-socket.ts'
import { SocketHandover } from '../../socket-handover.ts'

const requestBytesMax = 16 * 1024
const requestMsMax = 10_000
/** The most connections that have not sent their request yet. */
const openingMax = 256

export interface DialTargets {
  /** Decides how the caller reaches the broker with this address. */
  route(to: HostPort, caller: Caller): DialResponse
  /** Serves a connection to this broker as a Kafka client. */
  accept(handle: PreparedHandle): void
}

export class DialPort {
  readonly socket: LocalSocket = newLocalSocket()
  readonly #targets: DialTargets
  readonly #opening = new Set<NodeSocket>()
  #server: net.Server | undefined

  constructor (targets: DialTargets) {
    this.#targets = targets
  }

  async listen (): Promise<void> {
    this.#server = await listenLocally(this.socket, socket => this.#accept(socket))
  }

  close (): void {
    this.#server?.close()
    for (const socket of this.#opening) socket.destroy()
  }

  #accept (accepted: net.Socket): void {
    // At the limit, drop the oldest silent connection. The real console sends its request right after connecting.
    if (this.#opening.size >= openingMax) this.#opening.values().next().value!.destroy()
    const bytes = Buffer.allocUnsafeSlow(requestBytesMax)
    let filled = 0
    const handover = new SocketHandover({
      buffer: () => bytes.subarray(filled),
      callback: count => {
        filled += count
        if (filled === bytes.length) socket.destroy()
        else if (filled >= 4 && filled >= 4 + bytes.readUInt32BE(0)) {
          leave()
          this.#respond(socket, handover, bytes.toString('utf8', 4, filled))
        }
        return !socket.destroyed
      }
    })
    const socket = tcpSocket(acceptedHandle(accepted), handover)
    const late = realTimers.setTimeout(() => socket.destroy(), requestMsMax).unref()
    const leave = (): void => {
      realTimers.clearTimeout(late)
      this.#opening.delete(socket)
    }
    this.#opening.add(socket.on('error', () => {}).on('close', leave))
    socket.resume()
  }

  #respond (socket: NodeSocket, handover: SocketHandover, text: string): void {
    const request = this.#read(text)
    if (request === undefined) {
      socket.destroy()
      return
    }
    const response = this.#targets.route(request.to, request.caller)
    socket.write(dialFrame(response))
    if (response.kind === 'connected') {
      this.#targets.accept(handover.handleOf(socket, { isTls: false, delegated: request.caller }))
    } else {
      socket.pause()
      socket.destroySoon()
    }
  }

  /** Parses a request. Returns undefined if it is malformed or lacks the secret key of this socket. */
  #read (text: string): DialRequest | undefined {
    try {
      const request = JSON.parse(text) as DialRequest
      return isSameKey(Buffer.from(String(request.key)), Buffer.from(this.socket.key)) ? request : undefined
    } catch {
      return undefined
    }
  }
}
