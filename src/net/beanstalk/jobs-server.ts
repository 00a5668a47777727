/**
 * The clients of one thread that speak beanstalkd's protocol.
 *
 * ```
 *  socket -> Connection -> Session -> Input -> Client -> JobsPort.ask ... onReply -> ResponseQueue (order) -> flush at turn end
 * ```
 */
import type { Logger } from '../../base/logging/logger.ts'
import { jobCommands, metrics, type Metric, type MetricRow } from '../../base/metrics/metrics.ts'
import { type ConnectionCapacity, logClosed, rejectionOf, stopReason } from '../client-policy.ts'
import type { ClientSockets } from '../client-socket.ts'
import { RateLimitedLogger } from '../rate-limited-logger.ts'
import { Connection } from '../connection.ts'
import { FramePool } from '../frame-pool.ts'
import type { ProtocolServer } from '../gateway/gateway.ts'
import { WriteJoiner } from '../write-joiner.ts'
import { Backlog } from './input.ts'
import type { JobsPort } from './jobs-port.ts'
import { Session, type SessionHost } from './session.ts'
import type { ProcessStats } from './stats.ts'
import { TubeReferences } from './tube-references.ts'

/** One read of any connection goes here: room for a job of the usual largest size and its command. */
const sharedReadBytes = 68 * 1024
/**
 * What clients have sent that must wait, in bodies' memory: each that finds none for its body keeps one read, and the connections of those beyond
 * that are closed.
 */
const backlogShare = 4
/** The last two that are counted are younger than beanstalkd's statistics. */
const shownCommands = jobCommands.length - 2

export interface JobsServerOptions extends ConnectionCapacity {
  /** Largest body of a job. */
  readonly jobBytesMax: number
  /** For bodies that come or are on their way. */
  readonly memoryBytes: number
  readonly process: Pick<ProcessStats, 'id' | 'host'>
  /** Of the process. */
  uptimeSeconds(): number
  wallMs(): number
  /** Returns the sum of a metric over all threads. */
  total(metric: Metric, index?: number): number
}

export class JobsServer implements ProtocolServer, SessionHost {
  readonly port: JobsPort
  readonly pool: FramePool
  readonly backlog: Backlog
  readonly tubes: TubeReferences
  readonly metrics: MetricRow
  readonly jobBytesMax: number
  isDraining = false
  readonly #options: JobsServerOptions
  readonly #warnings: RateLimitedLogger
  readonly #sockets: ClientSockets | undefined
  readonly #shared = new Uint8Array(Buffer.allocUnsafeSlow(sharedReadBytes).buffer)
  /** Each flush hands over one piece: there is nothing to join. */
  readonly #joiner = new WriteJoiner(0)
  readonly #sessions = new Set<Session>()
  #next = 1

  constructor (
    options: JobsServerOptions,
    parts: { port: JobsPort, metrics: MetricRow, logger: Logger, sockets?: ClientSockets }
  ) {
    this.port = parts.port
    this.pool = new FramePool(options.memoryBytes)
    this.backlog = new Backlog(backlogShare * options.memoryBytes)
    this.tubes = new TubeReferences(parts.port)
    this.metrics = parts.metrics
    this.jobBytesMax = options.jobBytesMax
    this.#options = options
    this.#warnings = new RateLimitedLogger(parts.logger)
    this.#sockets = parts.sockets
  }

  /** Takes a socket that was accepted. */
  accept (handle: unknown, remote: string): void {
    const rejection = this.isDraining ? stopReason : rejectionOf(handle, this.#sessions.size, this.#options)
    const session = new Session(this, owner => new Connection({
      id: this.#next++,
      handle,
      remote,
      owner,
      receiver: owner,
      limits: { requestBytesMax: 0, unsentBytesMax: Infinity },
      shared: this.#shared,
      pool: this.pool,
      joiner: this.#joiner,
      sockets: this.#sockets
    }))
    this.#sessions.add(session)
    this.metrics.add(metrics.jobConnectionsOpened)
    this.metrics.set(metrics.jobConnections, this.#sessions.size)
    if (rejection !== undefined) session.connection.destroy(rejection)
  }

  closed (session: Session): void {
    this.#sessions.delete(session)
    this.metrics.set(metrics.jobConnections, this.#sessions.size)
    logClosed(this.#warnings, session.connection, this.port.now, 'connection of a job client closed')
  }

  turnEnded (): void {
    this.tubes.maybeTell()
  }

  /** To be called every few seconds. */
  sweep (elapsedMs: number): void {
    for (const session of this.#sessions) session.sweep(elapsedMs)
    if (this.#sessions.size > 0) this.tubes.resend()
  }

  /** Commands that are not answered, waits for a job apart. */
  get openCommands (): number {
    let count = -this.metrics.at(metrics.jobWaits)
    for (const session of this.#sessions) count += session.openCommands
    return count
  }

  /** The broker stops and takes no further jobs. Who waits for one waits on: told anything, a worker would only ask again. */
  quiesce (): void {
    this.isDraining = true
  }

  /** Closes all connections behind their answers; the clients' jobs are given back. @returns whether there were any connections */
  end (): boolean {
    const { size } = this.#sessions
    for (const session of this.#sessions) session.end(stopReason)
    return size > 0
  }

  stats (): ProcessStats {
    const { total, process, uptimeSeconds } = this.#options
    return {
      ...process,
      commands: jobCommands.slice(0, shownCommands).map((name, index) =>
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
