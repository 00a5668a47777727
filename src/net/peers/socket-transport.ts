/** The production {@link Transport}, on Node's sockets. Each thread has one. */
import net from 'node:net'
import { formatAddress } from '../../base/address.ts'
import { connectOptions, type Destination } from '../../base/destination.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { Caller } from '../../security/caller.ts'
import { channelOf, innerOf, type NodeSocket, type PreparedHandle, type ReadInto } from '../client-socket.ts'
import { openSocket } from '../node-sockets.ts'
import { type CutterOwner, type FrameResult, FrameCutter } from '../frame-cutter.ts'
import { FramePool } from '../frame-pool.ts'
import { Listener } from '../listener.ts'
import { SocketHandover } from '../socket-handover.ts'
import { headerBytes, openingBytesMax } from './frames.ts'
import type { LinkSecurity } from './link-security.ts'
import type { FrameConnection, FrameHandler, ListenAt, Transport, TransportListener } from './transport.ts'

/** The size of the read buffer that all connections share. Frames within one read are handled without a copy. */
const sharedReadBytes = 256 * 1024
/** How long unsent bytes have to drain after a connection is ended. */
const lingerMs = 2000
/** TCP keep-alive detects a peer whose machine disappeared while nothing is being sent to it. */
const keepAliveMs = 10_000

/** The record type and major version with which a TLS alert and a handshake begin. */
const tlsRecordStarts = [0x1503, 0x1603]

const nothing = new Uint8Array(0)

export interface SocketTransportOptions {
  /** The memory for frames that span several reads, for all connections together. */
  readonly assemblyBytesMax: number
  /** How much of that stays allocated for reuse between frames. */
  readonly idleBytesMax?: number
  /** A connection is closed if it has unsent bytes and the peer reads nothing for this long. */
  readonly stalledMs?: number
  /** Called when accepting a connection from another broker fails. */
  readonly onAcceptError?: (error: Error) => void
}

export class SocketTransport implements Transport {
  // This is a plain Uint8Array, not a Buffer, because code that keeps part of a frame relies on `slice` to copy.
  #shared: Uint8Array | undefined
  readonly #pool: FramePool
  readonly #stalledMs: number
  readonly #onAcceptError: (error: Error) => void
  #security: LinkSecurity | undefined

  constructor (
    { assemblyBytesMax, idleBytesMax, stalledMs = 10_000, onAcceptError = () => {} }: SocketTransportOptions
  ) {
    this.#pool = new FramePool(assemblyBytesMax, idleBytesMax)
    this.#stalledMs = stalledMs
    this.#onAcceptError = onAcceptError
  }

  /** The memory in use for partly received frames, for tests. */
  get lentBytes (): number {
    return this.#pool.lentBytes
  }

  trim (): void {
    this.#pool.trim()
  }

  /** Makes all connections use TLS. Must be called before the first `listen` or `connect`. */
  secure (security: LinkSecurity): void {
    this.#security = security
  }

  async listen (at: ListenAt, accept: (connection: FrameConnection) => FrameHandler): Promise<TransportListener> {
    const security = this.#security
    const open = (handle: unknown, remote: string): void => {
      const socket = new SocketConnection(this.#readBuffer(), this.#pool, remote, this.#stalledMs)
      socket.accept(handle, security)
      socket.handler = accept(socket)
    }
    const listener = await Listener.listen({
      host: at.host,
      port: at.port,
      reusePort: at.reusePort,
      onError: this.#onAcceptError,
      accept: security === undefined ? open : (handle, remote) => security.accept(handle, remote, open)
    })
    return {
      port: listener.port,
      close: async () => {
        listener.close()
        security?.close()
      }
    }
  }

  connect (to: Destination, handler: FrameHandler): FrameConnection {
    const socket = new SocketConnection(this.#readBuffer(), this.#pool, formatAddress(to), this.#stalledMs)
    socket.handler = handler
    if (this.#security === undefined) socket.connect(to)
    else socket.connectSecurely(to, this.#security)
    return socket
  }

  /** The buffer is made on first use, because a single broker has no links. */
  #readBuffer (): Uint8Array {
    return (this.#shared ??= new Uint8Array(Buffer.allocUnsafeSlow(sharedReadBytes).buffer))
  }
}

class SocketConnection implements FrameConnection, CutterOwner {
  readonly remote: string
  handler!: FrameHandler
  readCount = 0
  #socket!: NodeSocket
  /** Hands an incoming connection to the Kafka server. Unset if the connection is plaintext but brokers use TLS. */
  #handover: SocketHandover | undefined
  /** Runs if an outgoing connection closes during its TLS handshake. Cleared if this side closes it on purpose. */
  #afterFailedHandshake: (() => void) | undefined
  readonly #cutter: FrameCutter
  readonly #stalledMs: number
  #reason: string | undefined
  #refused = false
  #malformed = false
  #ending = false

  constructor (shared: Uint8Array, pool: FramePool, remote: string, stalledMs: number) {
    this.remote = remote
    this.#stalledMs = stalledMs
    this.#cutter = new FrameCutter({
      shared,
      pool,
      owner: this,
      frameBytesMin: headerBytes,
      frameBytesMax: openingBytesMax,
      trustsLengths: false
    })
  }

  get #onread (): ReadInto {
    return {
      buffer: () => this.#cutter.buffer,
      callback: (count, buffer) => {
        this.readCount++
        return this.#ending || this.#cutter.take(count, buffer)
      },
      dueBytes: () => this.#cutter.dueBytes
    }
  }

  accept (handle: unknown, security: LinkSecurity | undefined): void {
    const { isTls } = channelOf(handle)
    const handover = new SocketHandover(this.#onread)
    if (isTls || security === undefined) this.#handover = handover
    this.#take(openSocket(handle, handover))
    if (!isTls) this.#reportPlaintext(security)
    this.#socket.resume()
  }

  delegate (caller: Caller): PreparedHandle | undefined {
    if (this.#handover === undefined) return undefined
    // The socket now serves a Kafka client, which may read slowly and has its own limits, so clear the peer timeout.
    const isTls = 'encrypted' in innerOf(this.#socket).setTimeout(0)
    return this.#handover.handleOf(this.#socket, { isTls, delegated: caller })
  }

  /** Connects in plaintext. `security` is given if TLS has failed, so that the link is reported as insecure. */
  connect (to: Destination, security?: LinkSecurity): void {
    this.#take(net.connect({ ...connectOptions(to), onread: this.#onread }, () => {
      this.#reportPlaintext(security)
      this.handler.opened()
    }))
  }

  connectSecurely (to: Destination, security: LinkSecurity): void {
    const socket = security.dial(to, handle => {
      this.#afterFailedHandshake = undefined
      this.#socket = handle.open(this.#onread)
      this.#socket.resume()
      this.handler.opened()
    })
    this.#take(socket)
    socket.once('connect', () => {
      this.#afterFailedHandshake = () => {
        const cause = this.#reason ?? 'closed by the other side'
        this.#reason = undefined
        if (security.allowsPlaintext) return this.connect(to, security)
        this.#reason = `the TLS handshake failed (${cause}); the peer must run with security.mode migrate or on, ` +
          "and have the first line of this broker's cluster.secret"
        this.#handleClose()
      }
    })
  }

  #reportPlaintext (security: LinkSecurity | undefined): void {
    if (security !== undefined) this.#socket.once('close', security.reportPlaintext(this.remote))
  }

  #take (socket: NodeSocket): void {
    this.#socket = socket
    const inner = innerOf(socket)
    inner.setNoDelay(true)
    inner.setKeepAlive(true, keepAliveMs)
    inner.once('connect', () => this.handler.reached?.())
    // Node counts a partly sent write as activity, so a slow peer does not time out.
    inner.on('timeout', () => {
      if (inner.writableLength > 0) this.destroy(`the peer read nothing for ${this.#stalledMs} ms`)
    })
    inner.on('error', (error: NodeJS.ErrnoException) => {
      this.#reason ??= error.code ?? error.message
      this.#refused ||= error.code === 'ECONNREFUSED'
    })
    inner.on('close', () => {
      const afterFailedHandshake = this.#afterFailedHandshake
      this.#afterFailedHandshake = undefined
      if (afterFailedHandshake === undefined) this.#handleClose()
      else afterFailedHandshake()
    })
  }

  #handleClose (): void {
    this.#cutter.close()
    this.handler.closed({
      text: this.#reason ?? 'closed by the other side',
      refused: this.#refused,
      malformed: this.#malformed
    })
  }

  // ---- input

  frame (bytes: Uint8Array, start: number, end: number): FrameResult {
    this.handler.frame(bytes, start, end)
    return this.#ending || this.#socket.destroyed ? 'enough' : 'taken'
  }

  invalidLength (size: number): void {
    this.#break(
      tlsRecordStarts.includes(size >>> 16)
        ? 'the peer speaks TLS, which this broker accepts only with security.mode migrate or on and security.links tls'
        : `a frame of ${size} bytes (at most ${this.frameBytesMax})`
    )
  }

  starved (): void {
    this.#break('no memory left for incoming frames')
  }

  #break (reason: string): void {
    this.#malformed = true
    this.destroy(reason)
  }

  resume (): void {
    this.#socket.resume()
  }

  // ---- output

  get frameBytesMax (): number {
    return this.#cutter.frameBytesMax
  }
  /**
   * Sets the frame size limit. During the handshake the sender is unknown and may announce false lengths, so buffers
   * grow only as bytes arrive. Once the limit is raised, each frame's whole buffer is allocated in advance.
   */
  set frameBytesMax (bytes: number) {
    this.#cutter.frameBytesMax = bytes
    this.#cutter.trustsLengths = bytes > openingBytesMax
  }

  get unsentBytes (): number {
    return this.#socket.writableLength
  }

  write (pieces: readonly Uint8Array[]): boolean {
    const socket = this.#socket
    if (this.#ending || socket.destroyed) return false // `closed` will report that the memory is free
    if (pieces.length === 1) {
      socket.write(pieces[0]!)
    } else {
      socket.cork()
      for (let i = 0; i < pieces.length; i++) socket.write(pieces[i]!)
      socket.uncork()
    }
    if (socket.writableLength === 0) return true
    // The kernel has not accepted all bytes. The callback of an empty write signals when it has.
    // The timeout is set only for that time, because Node restarts it at every read and write.
    innerOf(socket).setTimeout(this.#stalledMs)
    socket.write(nothing, error => {
      if (socket.writableLength === 0) innerOf(socket).setTimeout(0)
      if (error == null) this.handler.taken()
    })
    return false
  }

  end (reason: string): void {
    if (this.#ending || this.#socket.destroyed) return
    this.#ending = true
    this.#afterFailedHandshake = undefined
    this.#reason ??= reason
    // Do not release the read buffer here, because the socket may still read into it until it has closed.
    this.#socket.end()
    this.#socket.destroySoon()
    const linger = realTimers.setTimeout(() => this.#socket.destroy(), lingerMs).unref()
    this.#socket.once('close', () => realTimers.clearTimeout(linger))
  }

  destroy (reason: string): void {
    this.#reason ??= reason
    this.#afterFailedHandshake = undefined
    this.#socket.destroy()
  }
}
