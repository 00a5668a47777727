/**
 * Connections above the limit. They may still send an HTTP request, because health checks matter most when a broker is
 * full. The first Kafka request closes such a connection. When there are too many, the oldest one that has sent nothing
 * is closed.
 */
import type { Logger } from '../../base/logging/logger.ts'
import { type MetricRow, metrics } from '../../base/metrics/metrics.ts'
import type { Session, SessionHost } from './session.ts'

/** Rejected connections are logged at most this often. */
const quietMs = 10_000

export interface SurplusOptions {
  readonly host: SessionHost
  /** The most surplus connections that may be open at a time. */
  readonly countMax: number
  readonly metrics: MetricRow
  readonly logger: Logger
}

export class SurplusConnections implements SessionHost {
  readonly #options: SurplusOptions
  readonly #silent = new Set<Session>()
  readonly #http = new Set<Session>()
  #loggedAt = -Infinity
  #unlogged = 0

  constructor (options: SurplusOptions) {
    this.#options = options
  }

  get count (): number {
    return this.#silent.size + this.#http.size
  }

  has (session: Session): boolean {
    return this.#silent.has(session) || this.#http.has(session)
  }

  /** @param reason  why the client is not served, for the log */
  add (session: Session, reason: string, nowMs: number): void {
    const { countMax, logger, metrics: row } = this.#options
    row.add(metrics.connectionsRefused)
    this.#unlogged++
    if (nowMs - this.#loggedAt >= quietMs) {
      logger.warn({ remote: session.connection.remote, connections: this.#unlogged }, `connections rejected: ${reason}`)
      this.#loggedAt = nowMs
      this.#unlogged = 0
    }
    this.#silent.add(session)
    const [oldest] = this.#silent
    if (this.count > countMax) oldest!.connection.destroy('')
  }

  handleFrame (session: Session): boolean {
    session.connection.destroy('')
    return false
  }

  handleHttp (session: Session, first: Uint8Array): void {
    this.#silent.delete(session)
    this.#http.add(session)
    this.#options.host.handleHttp(session, first)
  }

  handleClosed (session: Session): void {
    this.#silent.delete(session)
    this.#http.delete(session)
    this.#options.host.handleClosed(session)
  }
}
