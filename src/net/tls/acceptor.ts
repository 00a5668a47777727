/**
 * The stage between a listening port and its protocol. It tells TLS from plaintext by the first byte, completes the
 * handshake, and hands the connection on. The number of connections in this stage and their time in it are bounded.
 *
 * ```
 *            0x16            turn
 *  sniffing ------> queued --------> handshake ---> the protocol, over TLS
 *      +------------------------------------------> the protocol, in plaintext, if the port allows it
 * ```
 */
import type net from 'node:net'
import type tls from 'node:tls'
import type { Logger } from '../../base/logging/logger.ts'
import { type MetricRow, metrics } from '../../base/metrics/metrics.ts'
import type { Scheduler } from '../../runtime/actors/scheduler.ts'
import { hostOf } from '../../security/caller.ts'
import { type Channel, PreparedHandle, type ReadInto, tcpSocket } from '../client-socket.ts'
import { ByAddress } from '../by-address.ts'
import { RateLimitedLogger } from '../rate-limited-logger.ts'
import { TlsSocket } from '../tls-socket.ts'
import { type Handshake, HandshakeQueue } from './handshake-queue.ts'

export const acceptorLimits = { connectionsMax: 1024, openMsMax: 10_000 }
/** The limit for connections with a reserved file descriptor. It still lets health probes and other brokers in. */
const reservedConnectionsMax = 16

/** The record type with which a handshake begins. No request of a plaintext protocol here begins with this byte. */
const handshakeRecord = 0x16
/** A fatal TLS alert, by which Kafka's clients recognise a port that requires TLS. Their requests begin with 0. */
const tlsAlert = Uint8Array.of(0x15, 3, 3, 0, 2, 2, 80)
const firstByte = new Uint8Array(1)
const helloBytes = new Uint8Array(4096)

/** The policy of one port. A text in place of a channel is the reason for closing the connection. */
export interface TlsPort {
  /** Returns the server for a new handshake. It never listens. */
  server(): tls.Server
  /** @param first  undefined if the peer has sent nothing in time */
  plaintext(first: number | undefined): Channel | string
  secured(socket: tls.TLSSocket, host: string): Channel | string
  /** Returns the cause of a failed handshake, for the log. */
  explain(error: NodeJS.ErrnoException): string
}

export interface AcceptorParts {
  readonly scheduler: Scheduler
  readonly metrics: MetricRow
  readonly logger: Logger
  /** As in `ConnectionCapacity`. */
  readonly descriptorShortage?: ((descriptor: number) => string | undefined) | undefined
}

export type Accept = (handle: PreparedHandle, remote: string) => void

export class Acceptor {
  readonly #queue: HandshakeQueue
  readonly #parts: AcceptorParts
  readonly #limits: typeof acceptorLimits
  readonly #warnings: RateLimitedLogger
  /**
   * The connections with an ordinary descriptor and those with a reserved one, since closing one of the first kind
   * frees no reserved descriptor. The connection that has gone longest without progress counts as the oldest.
   */
  readonly #ordinary = new ByAddress<Arrival>()
  readonly #reserved = new ByAddress<Arrival>()
  /** The group of each connection. */
  readonly #arrivals = new Map<Arrival, ByAddress<Arrival>>()

  constructor (parts: AcceptorParts, limits = acceptorLimits) {
    this.#parts = parts
    this.#limits = limits
    this.#queue = new HandshakeQueue(parts.scheduler)
    this.#warnings = new RateLimitedLogger(parts.logger)
  }

  /** The number of connections that have not been handed on or closed yet. */
  get count (): number {
    return this.#arrivals.size
  }

  /** Takes a raw handle, from which nothing has been read. */
  accept (handle: unknown, remote: string, port: TlsPort, accept: Accept): void {
    const { connectionsMax, openMsMax } = this.#limits
    const { fd } = handle as { readonly fd?: number }
    const shortage = fd === undefined ? undefined : this.#parts.descriptorShortage?.(fd)
    const group = shortage === undefined ? this.#ordinary : this.#reserved
    if (group.count >= (shortage === undefined ? connectionsMax : reservedConnectionsMax)) {
      group.takeCrowded()!.giveUp(
        shortage ?? `${connectionsMax} new connections wait on this thread, most from this address`
      )
    }
    const arrival = new Arrival(this, { handle, fd, remote, port, accept })
    arrival.cancelTimer = this.#parts.scheduler.later(
      openMsMax,
      () => arrival.giveUp(`no TLS handshake was completed within ${openMsMax} ms`)
    )
    this.#arrivals.set(arrival, group)
    this.progressed(arrival)
  }

  /** Closes the connections that have not been handed on. */
  close (): void {
    for (const arrival of this.#arrivals.keys()) arrival.close()
  }

  /**
   * Queues a handshake for at most half of a connection's time. Otherwise every turn during an overload would go to a
   * connection whose time is almost up, and none would finish.
   * @returns a function to call when the wait ends
   */
  enqueue (arrival: Arrival): () => void {
    this.#queue.add(arrival)
    return this.#parts.scheduler.later(this.#limits.openMsMax / 2, () => arrival.close('too many TLS handshakes wait'))
  }

  /** Makes a connection the last to be evicted. Otherwise a crowd of clients would keep all of them from finishing. */
  progressed (arrival: Arrival): void {
    const group = this.#arrivals.get(arrival)!
    group.delete(arrival.host, arrival)
    group.add(arrival.host, arrival)
  }

  /** @returns false if the connection has left before */
  leave (arrival: Arrival): boolean {
    this.#arrivals.get(arrival)?.delete(arrival.host, arrival)
    if (!this.#arrivals.delete(arrival)) return false
    this.#queue.remove(arrival)
    arrival.cancelTimer()
    arrival.endWait?.()
    return true
  }

  secured (): void {
    this.#parts.metrics.add(metrics.tlsHandshakes)
  }

  rejected (remote: string, reason: string): void {
    this.#parts.metrics.add(metrics.tlsRejections)
    this.#warnings.warn(reason, this.#parts.scheduler.clock.monotonicMs(), { remote }, `connection closed: ${reason}`)
  }
}

interface Accepted {
  readonly handle: unknown
  readonly fd: number | undefined
  readonly remote: string
  readonly port: TlsPort
  readonly accept: Accept
}

/** The connections whose handshake has begun, by their TCP socket. */
const arrivals = new WeakMap<net.Socket, Arrival>()
const watchedServers = new WeakSet<tls.Server>()

/** A server reports only the TLS socket that it has wrapped around a connection. */
const arrivalOf = (socket: tls.TLSSocket): Arrival | undefined =>
  arrivals.get((socket as unknown as { _parent: net.Socket })._parent)

function watched (server: tls.Server): tls.Server {
  if (watchedServers.has(server)) return server
  watchedServers.add(server)
  return server
    .on('secureConnection', socket => arrivalOf(socket)?.secured(socket))
    .on('tlsClientError', (error, socket) => arrivalOf(socket)?.failed(error))
}

/** One connection in this stage. */
class Arrival implements Handshake {
  readonly host: string
  cancelTimer!: () => void
  endWait: (() => void) | undefined
  readonly #acceptor: Acceptor
  readonly #accepted: Accepted
  readonly #socket: net.Socket
  #first: number | undefined
  #hello: Buffer | undefined

  constructor (acceptor: Acceptor, accepted: Accepted) {
    this.host = hostOf(accepted.remote)
    this.#acceptor = acceptor
    this.#accepted = accepted
    this.#socket = tcpSocket(accepted.handle, {
      buffer: () => this.#first === undefined ? firstByte : helloBytes,
      callback: (count, buffer) => this.#handleRead(count, buffer)
    })
    // A peer that leaves before it has finished, such as a load balancer's probe, is not worth a log line.
    this.#socket.on('error', () => {}).on('close', () => acceptor.leave(this))
  }

  #handleRead (count: number, buffer: Uint8Array): boolean {
    if (this.#first === undefined) {
      this.#first = buffer[0]!
      if (this.#first === handshakeRecord) return true
      // Node stops the handle's reading after this callback, so the next owner must not have started it by then.
      process.nextTick(() => this.#passPlaintext())
      return false
    }
    this.#hello = Buffer.concat([this.#hello ?? Uint8Array.of(handshakeRecord), buffer.subarray(0, count)])
    this.endWait ??= this.#acceptor.enqueue(this)
    // Only a socket that reads notices that its client has given up, which saves the handshake.
    return this.#hello.length < helloBytes.length
  }

  /** @param rejection  replaces the port's reason, if it rejects the connection */
  #passPlaintext (rejection?: string): void {
    const { handle, fd, remote, port, accept } = this.#accepted
    const first = this.#first
    const channel = port.plaintext(first)
    if (typeof channel === 'string') {
      if (first === 0) this.#socket.write(tlsAlert)
      return this.close(rejection ?? channel)
    }
    if (this.#socket.destroyed || !this.#acceptor.leave(this)) return
    this.#socket.pause()
    // The handle moves to another socket; this one must not close it.
    Object.assign(this.#socket, { _handle: null })
    accept(
      new PreparedHandle(fd, channel, (read, ended) => tcpSocket(handle, startingWith(first, read), ended)),
      remote
    )
  }

  /** Ends the wait. A silent peer may be a plaintext client that has no request yet. */
  giveUp (reason: string): void {
    if (this.#first === handshakeRecord || this.#socket.destroyed) this.close(reason)
    else this.#passPlaintext(reason)
  }

  close (reason?: string): void {
    if (!this.#acceptor.leave(this)) return
    this.#socket.destroy()
    if (reason !== undefined) this.#acceptor.rejected(this.#accepted.remote, reason)
  }

  begin (): void {
    if (this.#socket.destroyed) return
    this.endWait!()
    this.#acceptor.progressed(this)
    arrivals.set(this.#socket, this)
    this.#socket.unshift(this.#hello)
    this.#hello = undefined
    watched(this.#accepted.port.server()).emit('connection', this.#socket)
  }

  pause (): void {
    this.#socket.pause()
  }

  resume (): void {
    this.#socket.resume()
  }

  secured (socket: tls.TLSSocket): void {
    const { fd, remote, port, accept } = this.#accepted
    const channel = port.secured(socket, this.host)
    if (typeof channel === 'string') {
      // Destroying only the TCP socket would let the records through that have already been read.
      socket.destroy()
      return this.close(channel)
    }
    if (!this.#acceptor.leave(this)) return
    this.#acceptor.secured()
    accept(new PreparedHandle(fd, channel, (read, ended) => new TlsSocket(socket, read, ended)), remote)
  }

  failed (error: NodeJS.ErrnoException): void {
    const hasLeft = error.code === 'ECONNRESET' || error.code === 'EPIPE'
    this.close(hasLeft ? undefined : `the TLS handshake failed: ${this.#accepted.port.explain(error)}`)
  }
}

/** Puts the sniffed byte back in front of the first read. */
function startingWith (first: number | undefined, read: ReadInto): ReadInto {
  if (first === undefined) return read
  let whole: Uint8Array | undefined = read.buffer()
  return {
    buffer: () => whole?.subarray(1) ?? read.buffer(),
    callback: (count, buffer) => {
      if (whole === undefined) return read.callback(count, buffer)
      const bytes = whole
      whole = undefined
      bytes[0] = first
      return read.callback(count + 1, bytes)
    }
  }
}
