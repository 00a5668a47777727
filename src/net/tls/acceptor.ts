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
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { avoidedInterfaces } from '../../base/private-interfaces.ts'
import type { Scheduler } from '../../runtime/actors/scheduler.ts'
import type { MemoryBudget } from '../../runtime/memory-budget.ts'
import { hostOf } from '../../security/caller.ts'
import { type Channel, descriptorIn, PreparedHandle, type ReadInto } from '../client-socket.ts'
import { tcpSocket } from '../node-sockets.ts'
import { ByAddress } from '../by-address.ts'
import { FirstReader } from '../first-reader.ts'
import { RateLimitedLogger } from '../rate-limited-logger.ts'
import { parentOf } from '../socket-internals.ts'
import { StreamSocket } from '../stream-socket.ts'
import { type Handshake, HandshakeQueue } from './handshake-queue.ts'

/** For each thread. When the stage is full, the address with the most connections loses its oldest. */
export const acceptorLimits = { connectionsMax: 1024, openMsMax: 10_000 }
/** The connection limit while file descriptors are scarce. It still lets health probes and other brokers in. */
const reservedConnectionsMax = 16
/** About what a connection takes until its handshake is complete. */
const handshakeBytes = 56 * 1024

/** The record type with which a handshake begins. No request of a plaintext protocol here begins with this byte. */
const handshakeRecord = 0x16
/** A fatal TLS alert. It tells a plaintext Kafka client, whose first byte is 0, that the port requires TLS. */
const tlsAlert = Uint8Array.of(0x15, 3, 3, 0, 2, 2, 80)
const firstByte = new Uint8Array(1)
/** If Node read a handshake's first bytes itself, it would give each connection a buffer of 64 KiB. */
const helloBytes = new Uint8Array(4096)

/** The TLS policy of one port. A method that returns a string instead of a channel rejects with that reason. */
export interface TlsPort {
  /** Returns the TLS server to use for a new handshake. The server never listens; it is given accepted sockets. */
  server(): tls.Server
  /** Accepts or rejects a plaintext connection. `first` is the first byte, or undefined if none arrived in time. */
  plaintext(first: number | undefined): Channel | string
  secured(socket: tls.TLSSocket, host: string): Channel | string
  /** Returns the cause of a failed handshake, for the log. */
  explain(error: NodeJS.ErrnoException): string
}

export interface AcceptorDependencies {
  readonly scheduler: Scheduler
  readonly metrics: ThreadCounters
  readonly logger: Logger
  readonly memory?: MemoryBudget | undefined
  /** Returns a reason if this file descriptor's number shows that the process is running out of descriptors. */
  readonly descriptorShortage?: ((descriptor: number) => string | undefined) | undefined
}

export type Accept = (handle: PreparedHandle, remote: string) => void

export class Acceptor {
  readonly #queue: HandshakeQueue
  readonly #dependencies: AcceptorDependencies
  readonly #limits: typeof acceptorLimits
  readonly #warnings: RateLimitedLogger
  /**
   * The pending connections, ordered by when they last made progress. A connection accepted during a shortage of file
   * descriptors uses a reserved descriptor. Such connections have their own set, because evicting an ordinary
   * connection would not free a reserved descriptor.
   */
  readonly #ordinary = new ByAddress<Arrival>()
  readonly #reserved = new ByAddress<Arrival>()
  /** For each pending connection, the set that it is in: `#ordinary` or `#reserved`. */
  readonly #arrivals = new Map<Arrival, ByAddress<Arrival>>()

  constructor (dependencies: AcceptorDependencies, limits = acceptorLimits) {
    this.#dependencies = dependencies
    this.#limits = limits
    this.#queue = new HandshakeQueue(dependencies.scheduler)
    this.#warnings = new RateLimitedLogger(dependencies.logger)
  }

  /** The number of connections that have not been handed on or closed yet. */
  get count (): number {
    return this.#arrivals.size
  }

  /** Takes over a new connection. `handle` comes from a listener, and must not have been read from yet. */
  accept (handle: unknown, remote: string, port: TlsPort, accept: Accept): void {
    const { openMsMax } = this.#limits
    const { leftBytes = Infinity, threads = 1 } = this.#dependencies.memory ?? {}
    const fittingCount = Math.max(reservedConnectionsMax, Math.floor(leftBytes / 3 / threads / handshakeBytes))
    const connectionsMax = Math.min(this.#limits.connectionsMax, fittingCount)
    const fd = descriptorIn(handle)
    const shortage = fd === undefined ? undefined : this.#dependencies.descriptorShortage?.(fd)
    const group = shortage === undefined ? this.#ordinary : this.#reserved
    if (group.count >= (shortage === undefined ? connectionsMax : reservedConnectionsMax)) {
      group.takeCrowded()!.giveUp(
        shortage ?? `${connectionsMax} new connections wait on this thread, most from this address`
      )
    }
    const arrival = new Arrival(this, { handle, fd, remote, port, accept })
    arrival.cancelTimer = this.#dependencies.scheduler.later(
      openMsMax,
      () => arrival.giveUp(`no TLS handshake was completed within ${openMsMax} ms`)
    )
    this.#arrivals.set(arrival, group)
    this.progressed(arrival)
  }

  /** Closes the connections that have not been passed to a protocol server yet. */
  close (): void {
    for (const arrival of this.#arrivals.keys()) arrival.close()
  }

  /**
   * Queues a handshake, and closes the connection if it waits for half of its timeout. Otherwise an overloaded thread
   * would start only handshakes that are about to time out, and none would finish.
   * @returns a function to call when the wait ends
   */
  enqueue (arrival: Arrival): () => void {
    this.#queue.add(arrival)
    return this.#dependencies.scheduler.later(
      this.#limits.openMsMax / 2,
      () => arrival.close('too many TLS handshakes wait')
    )
  }

  /** Moves a connection whose handshake has progressed to the end of the eviction order, to survive a flood. */
  progressed (arrival: Arrival): void {
    const group = this.#arrivals.get(arrival)!
    group.delete(arrival.host, arrival)
    group.add(arrival.host, arrival)
  }

  /** Stops tracking a connection that is handed on or closed. @returns false if that has already happened */
  leave (arrival: Arrival): boolean {
    this.#arrivals.get(arrival)?.delete(arrival.host, arrival)
    if (!this.#arrivals.delete(arrival)) return false
    this.#queue.remove(arrival)
    arrival.cancelTimer()
    arrival.endWait?.()
    return true
  }

  /** Returns the port's TLS server, whose events then reach the connections. */
  serverOf (port: TlsPort): tls.Server {
    const server = port.server()
    if (watchedServers.has(server)) return server
    watchedServers.add(server)
    return server.on('secureConnection', socket => {
      const arrival = this.#arrivalOf(socket)
      if (arrival === undefined) socket.destroy()
      else arrival.secured(socket)
    }).on('tlsClientError', (error, socket) => {
      const [arrival, reason] = [this.#arrivalOf(socket), failureOf(error, port)]
      if (arrival !== undefined) arrival.close(reason)
      else if (reason !== undefined) this.rejected('unknown', reason)
    })
  }

  /** Finds the connection of a TLS socket. The fallback compares addresses, which a closed socket no longer has. */
  #arrivalOf (socket: tls.TLSSocket): Arrival | undefined {
    if (!avoidedInterfaces.has('tls-sockets')) return arrivals.get(parentOf(socket))
    if (socket.remotePort === undefined) return undefined
    // An older connection with the same addresses is dead.
    return [...this.#arrivals.keys()].findLast(other => addressFields.every(at => other.socket[at] === socket[at]))
  }

  secured (): void {
    this.#dependencies.metrics.add(metrics.tlsHandshakes)
  }

  rejected (remote: string, reason: string): void {
    this.#dependencies.metrics.add(metrics.tlsRejections)
    this.#warnings.warn(
      reason,
      this.#dependencies.scheduler.clock.monotonicMs(),
      { remote },
      `connection closed: ${reason}`
    )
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

const addressFields = ['remotePort', 'remoteAddress', 'localPort', 'localAddress'] as const

/** Returns what the log says about a failed handshake, or undefined if the peer has merely left. */
const failureOf = (error: NodeJS.ErrnoException, port: TlsPort): string | undefined =>
  error.code === 'ECONNRESET' || error.code === 'EPIPE' ? undefined : `the TLS handshake failed: ${port.explain(error)}`

/** Tracks a newly accepted connection until it is passed to the protocol's handler or closed. */
class Arrival implements Handshake {
  readonly host: string
  readonly socket: net.Socket
  cancelTimer!: () => void
  endWait: (() => void) | undefined
  readonly #acceptor: Acceptor
  readonly #accepted: Accepted
  readonly #reader: FirstReader
  #first: number | undefined
  #hello: Buffer | undefined

  constructor (acceptor: Acceptor, accepted: Accepted) {
    this.host = hostOf(accepted.remote)
    this.#acceptor = acceptor
    this.#accepted = accepted
    this.#reader = new FirstReader(accepted.handle, {
      buffer: () => this.#first === undefined ? firstByte : helloBytes,
      callback: (count, buffer) => this.#handleRead(count, buffer)
    }, () => {
      if (this.#first !== handshakeRecord) this.#passPlaintext()
    })
    this.socket = this.#reader.socket
    // A peer that leaves before it has finished, such as a load balancer's probe, is not worth a log line.
    this.socket.on('error', () => {}).on('close', () => acceptor.leave(this))
  }

  #handleRead (count: number, buffer: Uint8Array): boolean {
    if (this.#first === undefined) {
      this.#first = buffer[0]!
      return this.#first === handshakeRecord
    }
    this.#hello = Buffer.concat([this.#hello ?? Uint8Array.of(handshakeRecord), buffer.subarray(0, count)])
    this.endWait ??= this.#acceptor.enqueue(this)
    // Keep reading while queued: only then is a client's disconnect noticed, which saves a needless handshake.
    return this.#hello.length < helloBytes.length
  }

  /** Passes the connection on unencrypted, or closes it if the port forbids that. `rejection` is the reason to log. */
  #passPlaintext (rejection?: string): void {
    const { fd, remote, port, accept } = this.#accepted
    const first = this.#first
    const channel = port.plaintext(first)
    if (typeof channel === 'string') {
      if (first === 0) this.socket.write(tlsAlert)
      return this.close(rejection ?? channel)
    }
    if (this.socket.destroyed || !this.#acceptor.leave(this)) return
    const handle = this.#reader.release()
    accept(
      new PreparedHandle(fd, channel, (read, ended) => tcpSocket(handle, startingWith(first, read), ended)),
      remote
    )
  }

  /** Stops waiting for TLS, on a timeout or to make room. A client that has sent nothing is treated as plaintext. */
  giveUp (reason: string): void {
    if (this.#first === handshakeRecord || this.socket.destroyed) this.close(reason)
    else this.#passPlaintext(reason)
  }

  close (reason?: string): void {
    if (!this.#acceptor.leave(this)) return
    this.socket.destroy()
    if (reason !== undefined) this.#acceptor.rejected(this.#accepted.remote, reason)
  }

  begin (): void {
    if (this.socket.destroyed) return
    this.endWait!()
    this.#acceptor.progressed(this)
    arrivals.set(this.socket, this)
    this.#acceptor.serverOf(this.#accepted.port).emit('connection', this.#reader.rewind(this.#hello!))
    this.#hello = undefined
  }

  pause (): void {
    this.socket.pause()
  }

  resume (): void {
    this.socket.resume()
  }

  secured (socket: tls.TLSSocket): void {
    const { fd, remote, port, accept } = this.#accepted
    const channel = port.secured(socket, this.host)
    if (typeof channel === 'string') {
      // Destroy the TLS socket too, or it would still deliver the data that it has already read from the TCP socket.
      socket.destroy()
      return this.close(channel)
    }
    if (!this.#acceptor.leave(this)) return
    this.#acceptor.secured()
    accept(new PreparedHandle(fd, channel, (read, ended) => new StreamSocket(socket, read, ended)), remote)
  }
}

/** Prepends the byte that was read to tell TLS from plaintext to the protocol's first read. */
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
