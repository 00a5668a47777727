/**
 * The clients of one thread that speak beanstalkd's protocol.
 *
 * ```
 *  socket -> Connection -> Session -> Input -> Client -> JobsPort.ask ... answered -> AnswerQueue (order) -> flush at turn end
 * ```
 */
import type { Logger } from '../../base/logging/logger.ts'
import { jobCommands, metrics, type Metric, type MetricRow } from '../../base/metrics/metrics.ts'
import type { ClientSockets } from '../client-socket.ts'
import { Complaints } from '../complaints.ts'
import { Connection } from '../connection.ts'
import { FramePool } from '../frame-pool.ts'
import { WriteJoiner } from '../write-joiner.ts'
import { Backlog } from './input.ts'
import type { JobsPort } from './jobs-port.ts'
import type { SessionHost } from './client-host.ts'
import { Session } from './session.ts'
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

export interface JobsServerOptions {
  readonly connectionsMax: number
  /** Returns why a connection with this file descriptor must be refused, or undefined if it is accepted. */
  readonly descriptorShortage?: (descriptor: number) => string | undefined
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

export class JobsServer implements SessionHost {
  readonly port: JobsPort
  readonly pool: FramePool
  readonly backlog: Backlog
  readonly tubes: TubeReferences
  readonly metrics: MetricRow
  readonly jobBytesMax: number
  isDraining = false
  readonly #options: JobsServerOptions
  readonly #complaints: Complaints
  readonly #sockets: ClientSockets | undefined
  readonly #shared = new Uint8Array(Buffer.allocUnsafeSlow(sharedReadBytes).buffer)
  /** Each flush hands over one piece: there is nothing to join. */
  readonly #joiner = new WriteJoiner(0)
  readonly #sessions = new Set<Session>()
  #dirty: Session[] = []
  #spare: Session[] = []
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
    this.#complaints = new Complaints(parts.logger)
    this.#sockets = parts.sockets
  }

  /** Takes a socket that was accepted. */
  accept (handle: unknown, remote: string): void {
    const refusal = this.#refusal(handle)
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
    if (refusal !== undefined) session.connection.destroy(refusal)
  }

  /** Returns why a new connection must be closed, or undefined if it is served. */
  #refusal (handle: unknown): string | undefined {
    const { connectionsMax, descriptorShortage } = this.#options
    if (this.isDraining) return stopReason
    if (this.#sessions.size >= connectionsMax) return `max_connections is reached: ${connectionsMax} on this thread`
    const { fd } = handle as { readonly fd?: number }
    return fd === undefined ? undefined : descriptorShortage?.(fd)
  }

  closed (session: Session): void {
    const { closeReason, remote, id } = session.connection
    this.#sessions.delete(session)
    this.metrics.set(metrics.jobConnections, this.#sessions.size)
    if (closeReason === undefined || quietReasons.has(closeReason)) return
    this.#complaints.closed(closeReason, this.port.now, { remote, connection: id }, 'connection of a job client closed')
  }

  dirty (session: Session): void {
    this.#dirty.push(session)
    this.port.turnEnd()
  }

  /** At the end of a turn: sends all answers that it brought. */
  flush (): void {
    const dirty = this.#dirty
    this.#dirty = this.#spare
    for (let i = 0; i < dirty.length; i++) dirty[i]!.flush()
    dirty.length = 0
    this.#spare = dirty
    this.tubes.maybeTell()
  }

  /** To be called every few seconds. */
  sweep (elapsedMs: number): void {
    for (const session of this.#sessions) session.sweep(elapsedMs)
    if (this.#sessions.size > 0) this.tubes.tellAgain()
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

const stopReason = 'the broker stops'
/** Ends of connections that are nobody's fault and no news. */
const quietReasons = new Set(['', 'ECONNRESET', 'EPIPE', stopReason])
