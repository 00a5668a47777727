/** The Kafka connections of one thread. Enforces the connection limit, closes idle connections and counts traffic. */
import type { ListenerConfig } from '../../config/listeners.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type Metric, type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { Writer } from '../../protocol/writer.ts'
import {
  type ConnectionCapacity,
  idleReason,
  logClosed,
  memoryShortageOf,
  rejectionOf,
  stopReason
} from '../client-policy.ts'
import { channelOf, type ClientSockets } from '../client-socket.ts'
import { nodeSockets } from '../node-sockets.ts'
import { RateLimitedLogger } from '../rate-limited-logger.ts'
import { Connection, type ConnectionLimits } from '../connection.ts'
import { type FrameMemory, FramePool } from '../frame-pool.ts'
import type { Gateway } from '../gateway/gateway.ts'
import type { Quotas } from '../gateway/quotas.ts'
import type { Throttle } from '../gateway/throttle.ts'
import { UploadWatchdog } from '../upload-watchdog.ts'
import { WriteJoiner } from '../write-joiner.ts'
import type { KafkaLogins } from './login/kafka-logins.ts'
import { ConnectionMoves, type MoveOptions, type Parcel } from './moves/connection-moves.ts'
import { type MovedSession, restoreSession } from './moves/moved-session.ts'
import { Session, type SessionHost } from './session.ts'
import { SurplusConnections } from './surplus-connections.ts'
import type { ThreadAddresses } from './thread-addresses.ts'

/** The size of the read buffer that all connections share. Frames within one read are handled without a copy. */
const sharedReadBytes = 256 * 1024
/** A connection's responses of one event loop turn are joined into one buffer if they total at most this size. */
const joinedBytesMax = 16 * 1024
/** A client that sends nothing for this long in the middle of a frame is disconnected. */
const midFrameMsMax = 60_000
const busyBytesPerSecondMin = 256 * 1024
/** With more connections than this, comparing their traffic each second would cost too much. */
const comparedMax = 1000

/** All threads share `connectionsMax`. There is no per-thread limit, because all clients may need the same thread. */
export interface ConnectionOptions extends ConnectionCapacity {
  /** Returns the sum of a gauge over the other threads. */
  readonly elsewhere: (metric: Metric) => number
  readonly limits: ConnectionLimits
  /** How many connections above `connectionsMax` are accepted for HTTP only, so that monitoring still works. */
  readonly surplusMax: number
  readonly idleMs: number
  readonly requestMemoryBytes: number
  /** The options for moving connections to other threads. If absent, connections stay on this thread. */
  readonly moves?: MoveOptions | undefined
}

export interface ConnectionDependencies {
  readonly gateway: Gateway
  readonly metrics: ThreadCounters
  readonly logger: Logger
  /** Undefined if security is off. */
  readonly logins?: KafkaLogins | undefined
  /** A socket implementation to use instead of Node's. */
  readonly sockets?: ClientSockets
}

export class ClientConnections {
  readonly moves: ConnectionMoves | undefined
  readonly #options: ConnectionOptions
  readonly #dependencies: ConnectionDependencies
  readonly #host: SessionHost
  readonly #pool: FramePool
  readonly #uploads: UploadWatchdog
  readonly #shared = new Uint8Array(Buffer.allocUnsafeSlow(sharedReadBytes).buffer)
  readonly #joiner = new WriteJoiner(joinedBytesMax)
  readonly #writer = new Writer(undefined, 'cut')
  readonly #sessions = new Set<Session>()
  readonly #surplus: SurplusConnections
  readonly #warnings: RateLimitedLogger
  #next = 1

  /** @param host  serves the requests, and calls {@link closed} */
  constructor (options: ConnectionOptions, dependencies: ConnectionDependencies, host: SessionHost) {
    this.#options = options
    this.#dependencies = dependencies
    this.#host = host
    this.#warnings = new RateLimitedLogger(dependencies.logger)
    this.#pool = dependencies.logins?.pool ?? new FramePool(options.requestMemoryBytes)
    this.#uploads = new UploadWatchdog(this.#pool, dependencies.gateway.memory, dependencies.sockets ?? nodeSockets)
    this.#surplus = new SurplusConnections({
      host,
      countMax: options.surplusMax,
      metrics: dependencies.metrics,
      logger: dependencies.logger
    })
    this.moves = options.moves && new ConnectionMoves(options.moves, {
      gateway: dependencies.gateway,
      sockets: dependencies.sockets ?? nodeSockets,
      metrics: dependencies.metrics,
      adopt: (handle, parcel) => this.#adopt(handle, parcel)
    })
  }

  get count (): number {
    return this.#sessions.size
  }

  /** Returns 1 if one connection has nearly all of the traffic, 0 if there is hardly any, and otherwise 2. */
  busyCount (now: number): number {
    if (this.#sessions.size > comparedMax) return 2
    let [total, most] = [0, 0]
    for (const { meter, connection } of this.#sessions) {
      const { bytesInPerSecond, bytesOutPerSecond } = meter.describe(connection.latestTraffic, now)
      total += bytesInPerSecond + bytesOutPerSecond
      most = Math.max(most, bytesInPerSecond + bytesOutPerSecond)
    }
    return total < busyBytesPerSecondMin ? 0 : most >= 0.9 * total ? 1 : 2
  }

  get sessions (): Iterable<Session> {
    return this.#sessions
  }

  get openExchanges (): number {
    let count = 0
    for (const session of this.#sessions) count += session.openExchanges
    return count
  }

  /** Whether every request has its response, and the kernel has taken all of it. */
  get isDrained (): boolean {
    return this.openExchanges === 0 && this.#sessions.values().every(({ connection }) => connection.isFlushed)
  }

  /** @param thread  set if the client connected to this thread's own port instead of the broker's shared port */
  accept (
    handle: unknown,
    remote: string,
    listener: ListenerConfig,
    now: number,
    thread: ThreadAddresses | undefined
  ): void {
    const shortage = this.#findPlace(handle)
    const admitted = shortage ?? this.#admit(handle, remote, () => session.connection.resume())
    const rejection = typeof admitted === 'string' ? admitted : undefined
    const session = this.#open(rejection === undefined ? this.#host : this.#surplus, handle, remote, listener)
    session.connection.lastActiveMs = session.openedAt = now
    session.thread = thread
    if (typeof admitted === 'object') session.throttle = admitted
    const { isTls, delegated } = session.connection.channel
    if (rejection !== undefined) this.#surplus.add(session, rejection, now)
    else if (thread === undefined && !isTls && delegated === undefined) this.moves?.watch(session)
  }

  #admit (handle: unknown, remote: string, resume: () => void): Throttle | string | undefined {
    const { gateway: { quotas }, logins } = this.#dependencies
    if (quotas === undefined || logins !== undefined) return quotas?.open(remote, resume)
    // No administrator can log in to lift a limit on connections that is too low, so the HTTP API must get in.
    const { delegated } = channelOf(handle)
    return delegated === undefined ? quotas.openAnonymous(remote, resume) : quotas.reopen(delegated, 0, resume)
  }

  enforce (quotas: Quotas): void {
    for (const session of this.#sessions) {
      if (!this.isSurplus(session)) {
        session.throttle = quotas.reopen(session.caller, 0, () => session.connection.resume())
      }
    }
  }

  /** Returns a reason to reject a new connection, or undefined. Threads accepting at once can overshoot the limit. */
  #findPlace (handle: unknown): string | undefined {
    const { elsewhere } = this.#options
    const count = this.#placesTaken
    const jobClients = this.#dependencies.metrics.at(metrics.jobConnections) + elsewhere(metrics.jobConnections)
    const rejectionAt = (taken: number): string | undefined =>
      rejectionOf(handle, taken, this.#options) ??
        memoryShortageOf(taken + jobClients, this.#dependencies.gateway.memory)
    if (rejectionAt(count) === undefined) return undefined
    // Make room by closing a client that has not logged in. With a count of 0, only file descriptors are checked.
    if (this.#dependencies.logins?.makeRoom() === true) return rejectionOf(handle, 0, this.#options)
    // This thread cannot close other threads' clients that have not logged in. Leave them out of the count, so that
    // they cannot lock out new clients here.
    return rejectionAt(count - elsewhere(metrics.pendingLogins))
  }

  get #placesTaken (): number {
    const { elsewhere } = this.#options
    return this.count - this.#surplus.count + elsewhere(metrics.connections) - elsewhere(metrics.surplusConnections)
  }

  readonly #isFull = (): boolean => {
    const unauthenticated = this.#dependencies.metrics.at(metrics.pendingLogins) +
      this.#options.elsewhere(metrics.pendingLogins)
    return this.#placesTaken - unauthenticated >= this.#options.connectionsMax
  }

  isSurplus (session: Session): boolean {
    return this.#surplus.has(session)
  }

  /** Takes over a connection, with its session state, that another thread has moved to this one. */
  #adopt (handle: unknown, { unread, session: moved }: Parcel): void {
    const { gateway } = this.#dependencies
    // This call refreshes `gateway.now`, which can be seconds old on an idle thread.
    gateway.turnEnd()
    const listener = this.#options.moves!.listeners.find(({ name }) => name === moved.listener)!
    const session = this.#open(this.#host, handle, moved.remote, listener, moved)
    session.connection.lastActiveMs = gateway.now
    this.moves!.watch(session, moved.itinerary)
    session.connection.continueWith(unread)
  }

  /** Closes a connection that arrives while the broker is stopping. */
  turnAway (handle: unknown, remote: string, listener: ListenerConfig): void {
    this.#open(this.#host, handle, remote, listener).connection.destroy(stopReason)
  }

  #open (host: SessionHost, handle: unknown, remote: string, listener: ListenerConfig, moved?: MovedSession): Session {
    const { gateway, logins } = this.#dependencies
    // An HTTP-only listener limits Kafka requests to zero bytes, which rejects them all.
    const limits = listener.protocol === 'http' ? { ...this.#options.limits, requestBytesMax: 0 } : this.#options.limits
    const create = (pool: FrameMemory): Session => {
      const session = new Session(host, gateway, this.#writer, listener, owner => new Connection({
        id: this.#next++,
        handle,
        remote,
        owner,
        limits,
        shared: this.#shared,
        pool,
        joiner: this.#joiner,
        responses: gateway.responses,
        sockets: this.#dependencies.sockets
      }))
      if (moved !== undefined) restoreSession(session, moved, gateway)
      return session
    }
    const session =
      (host === this.#surplus ? logins?.openSurplus(create) : logins?.open(create, this.#isFull, moved?.login)) ??
        create(this.#pool)
    this.#sessions.add(session)
    if (moved === undefined) this.#dependencies.metrics.add(metrics.connectionsOpened)
    this.#dependencies.metrics.set(metrics.connections, this.#sessions.size)
    return session
  }

  closed (session: Session, now: number): void {
    const { connection } = session
    this.#sessions.delete(session)
    this.moves?.closed(session)
    this.#dependencies.metrics.set(metrics.connections, this.#sessions.size)
    this.#countTraffic(session, now)
    this.#dependencies.gateway.traffic.collect(session.describe(), now)
    logClosed(this.#warnings, connection, now, 'connection closed')
  }

  /** Stops reading from all connections, and tells waiting requests to respond now if they can. */
  pause (): void {
    this.moves?.stop()
    for (const session of this.#sessions) {
      session.connection.pause()
      session.stopWaiting()
    }
  }

  /** Closes all connections after the responses that are already encoded. */
  end (): void {
    for (const { connection } of this.#sessions) connection.end(stopReason)
    this.#uploads.close()
    // Cancelling a move to another thread starts the session's queued requests, so do it only after closing.
    this.moves?.stop()
  }

  /** Closes the connections that are idle or that send a request too slowly. */
  sweep (now: number, elapsedMs: number): void {
    for (const session of this.#sessions) {
      const { connection } = session
      if (this.#countTraffic(session, now) > 0) connection.lastActiveMs = now
      const idleMs = now - connection.lastActiveMs
      if (connection.midFrame && idleMs > midFrameMsMax) {
        connection.destroy(`no data arrived for ${midFrameMsMax} ms in the middle of a request`)
      } else if (connection.isFrameLate(elapsedMs)) connection.destroy('the request arrived too slowly')
      else if (idleMs > this.#options.idleMs) connection.destroy(idleReason)
    }
  }

  /** Adds the traffic since the last call to the metrics, and returns its total in bytes. */
  #countTraffic ({ connection, meter }: Session, now: number): number {
    const { read, written } = connection.takeTraffic()
    meter.add({ read, written }, now)
    this.#dependencies.metrics.add(metrics.bytesIn, read)
    this.#dependencies.metrics.add(metrics.bytesOut, written)
    return read + written
  }
}
