/**
 * Serves the beanstalkd clients of one thread.
 *
 * ```
 *  socket -> Connection -> Session -> Input -> Client -> JobsIo.ask
 *     ... onReply -> ResponseQueue (order) -> flush at turn end
 * ```
 */
import type { ListenerConfig } from '../../config/listeners.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { metrics, type Metric, type ThreadCounters } from '../../runtime/metrics/metrics.ts'
import { anonymousCaller, type Caller, originOf } from '../../security/caller.ts'
import { Backlog } from '../backlog.ts'
import { type ConnectionCapacity, logClosed, memoryShortageOf, rejectionOf, stopReason } from '../client-policy.ts'
import { channelOf, type ClientSockets } from '../client-socket.ts'
import { RateLimitedLogger } from '../rate-limited-logger.ts'
import { Connection } from '../connection.ts'
import { FramePool } from '../frame-pool.ts'
import { countedCommands } from './commands.ts'
import type { ConnectedClient } from '../gateway/connected-client.ts'
import type { Quotas } from '../gateway/quotas.ts'
import type { Gateway, ProtocolServer } from '../gateway/gateway.ts'
import type { RecentTraffic } from '../gateway/recent-traffic.ts'
import { nodeSockets } from '../node-sockets.ts'
import { UploadWatchdog } from '../upload-watchdog.ts'
import { WriteJoiner } from '../write-joiner.ts'
import type { Admit } from './admission.ts'
import type { JobsIo } from './jobs-io.ts'
import { Session, type SessionHost } from './session.ts'
import type { ProcessStats } from './stats.ts'
import { TubeReferences } from './tube-references.ts'

/**
 * The size of the read buffer that all connections share. It fits a job of the default maximum size and its command.
 */
const sharedReadBytes = 68 * 1024
/**
 * While the memory for job bodies is full, each waiting client buffers one socket read. Together, these buffers may
 * take this many times that memory. A client whose input would exceed the limit is disconnected.
 */
const backlogShare = 4
/** `stats` shows only the counters that beanstalkd has too, which are this many at the start of the list. */
const shownCommands = countedCommands.indexOf('reserve-job')

/** `connectionsMax` limits the job clients of all threads together. */
export interface JobsServerOptions extends ConnectionCapacity {
  readonly jobBytesMax: number
  /** The memory for job bodies that are being received or are in flight to the leader. */
  readonly memoryBytes: number
  readonly process: Pick<ProcessStats, 'id' | 'host'>
  uptimeSeconds(): number
  wallMs(): number
  /** Returns the sum of a metric over all threads. */
  total(metric: Metric, index?: number): number
}

export interface JobsServerDependencies {
  readonly io: JobsIo
  readonly metrics: ThreadCounters
  readonly logger: Logger
  readonly sockets?: ClientSockets
  readonly traffic?: RecentTraffic
  readonly memory: Gateway['memory']
  readonly responses?: Gateway['responses'] | undefined
  /** Undefined if security is off. */
  readonly admit?: Admit | undefined
}

/** What the list of connections shows of a session. */
const describe = ({ connection, meter, openCommands, throttle }: Session, caller: Caller): ConnectedClient => ({
  protocol: 'beanstalk',
  connection,
  meter,
  caller,
  clientId: null,
  openedAtMs: meter.startedAtMs,
  requestsInFlight: openCommands,
  throttleMs: throttle?.remainingMs ?? 0
})

export class JobsServer implements ProtocolServer, SessionHost {
  readonly io: JobsIo
  readonly pool: FramePool
  readonly backlog: Backlog
  readonly tubes: TubeReferences
  readonly metrics: ThreadCounters
  readonly jobBytesMax: number
  isDraining = false
  readonly #options: JobsServerOptions
  readonly #dependencies: JobsServerDependencies
  readonly #uploads: UploadWatchdog
  readonly #warnings: RateLimitedLogger
  readonly #sockets: ClientSockets | undefined
  readonly #traffic: RecentTraffic | undefined
  readonly #admit: Admit | undefined
  readonly #shared = new Uint8Array(Buffer.allocUnsafeSlow(sharedReadBytes).buffer)
  /** `Connection` requires a buffer for merging small writes. Sessions have nothing to merge, so this one is empty. */
  readonly #joiner = new WriteJoiner(0)
  readonly #sessions = new Map<Session, Caller>()
  /** Set only without security, because `admit` applies the quotas otherwise. */
  #quotas: Quotas | undefined
  #next = 1

  constructor (options: JobsServerOptions, dependencies: JobsServerDependencies) {
    this.io = dependencies.io
    const { memory } = dependencies
    this.pool = new FramePool(Math.min(options.memoryBytes, memory.threadShareBytes / 8))
    this.#uploads = new UploadWatchdog(this.pool, memory, dependencies.sockets ?? nodeSockets)
    this.backlog = new Backlog(backlogShare * options.memoryBytes, memory)
    this.tubes = new TubeReferences(dependencies.io)
    this.metrics = dependencies.metrics
    this.jobBytesMax = options.jobBytesMax
    this.#options = options
    this.#dependencies = dependencies
    this.#warnings = new RateLimitedLogger(dependencies.logger)
    this.#sockets = dependencies.sockets
    this.#traffic = dependencies.traffic
    this.#admit = dependencies.admit
  }

  /** Starts a session on an accepted socket. */
  accept (handle: unknown, remote: string, listener: ListenerConfig): void {
    const admission = this.#admit?.({ remote, channel: channelOf(handle) }, listener, this.io, () => session.dirty())
    const admitted = admission?.rejection ?? this.#quotas?.openAnonymous(remote, () => session.dirty())
    const count = this.#options.total(metrics.jobConnections)
    const rejection = this.isDraining
      ? stopReason
      : typeof admitted === 'string'
      ? admitted
      : rejectionOf(handle, count, this.#options, 'for jobs') ??
        memoryShortageOf(count + this.#options.total(metrics.connections), this.#dependencies.memory)
    const session: Session = new Session(this, admission, owner => new Connection({
      id: this.#next++,
      handle,
      remote,
      owner,
      receiver: owner,
      limits: { requestBytesMax: 0, unsentBytesMax: Infinity },
      shared: this.#shared,
      pool: this.pool,
      joiner: this.#joiner,
      responses: this.#dependencies.responses,
      sockets: this.#sockets
    }))
    if (typeof admitted === 'object') session.throttle = admitted
    const caller = admission?.caller ?? anonymousCaller(originOf(session.connection, listener.name))
    this.#sessions.set(session, caller)
    this.metrics.add(metrics.jobConnectionsOpened)
    this.metrics.add(metrics.jobConnections)
    if (rejection !== undefined) session.connection.destroy(rejection)
  }

  enforce (quotas: Quotas): void {
    this.#quotas = quotas
    for (const [session, caller] of this.#sessions) {
      session.throttle = quotas.reopen(caller, 0, () => session.dirty())
    }
  }

  closed (session: Session): void {
    const caller = this.#sessions.get(session)
    if (caller !== undefined) this.#traffic?.collect(describe(session, caller), this.io.now)
    this.#sessions.delete(session)
    this.metrics.add(metrics.jobConnections, -1)
    logClosed(this.#warnings, session.connection, this.io.now, 'connection of a job client closed')
  }

  clients (): ConnectedClient[] {
    return Array.from(this.#sessions, ([session, caller]) => describe(session, caller))
  }

  /** Applies changed ACLs to the reserves that are waiting. */
  checkRights (): void {
    for (const session of this.#sessions.keys()) session.checkRights()
  }

  turnEnded (): void {
    this.tubes.maybeTell()
  }

  /** Closes slow connections and tells the leader again which tubes are in use. Call it every few seconds. */
  sweep (elapsedMs: number): void {
    for (const session of this.#sessions.keys()) {
      session.meter.add(session.connection.takeTraffic(), this.io.now)
      session.sweep(elapsedMs)
    }
    this.tubes.sweep(this.#sessions.size > 0)
  }

  /** The number of commands in flight, without the reserves that wait for a job. */
  get openCommands (): number {
    let count = -this.metrics.at(metrics.jobWaits)
    for (const session of this.#sessions.keys()) count += session.openCommands
    return count
  }

  /**
   * Stops accepting jobs, because the broker is stopping. Reserves keep waiting: after any response, a worker would
   * only send another reserve.
   */
  quiesce (): void {
    this.isDraining = true
  }

  /**
   * Closes all connections after their queued responses, and releases the clients' jobs.
   * @returns whether there were any connections
   */
  end (): boolean {
    const { size } = this.#sessions
    for (const session of this.#sessions.keys()) session.end(stopReason)
    this.#uploads.close()
    return size > 0
  }

  stats (): ProcessStats {
    const { total, process, uptimeSeconds } = this.#options
    return {
      ...process,
      commands: countedCommands.slice(0, shownCommands).map((name, index) =>
        [name, total(metrics.jobCommands, index)] as const
      ),
      jobsPut: total(metrics.jobsPut),
      jobBytesMax: this.jobBytesMax,
      connections: total(metrics.jobConnections),
      producers: total(metrics.jobProducers),
      workers: total(metrics.jobWorkers),
      waits: total(metrics.jobWaits),
      connectionsOpened: total(metrics.jobConnectionsOpened),
      isDraining: this.isDraining,
      uptimeSeconds: Math.floor(uptimeSeconds())
    }
  }

  wallMs (): number {
    return this.#options.wallMs()
  }
}
