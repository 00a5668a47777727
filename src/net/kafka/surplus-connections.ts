/**
 * Connections above the connection limit. They may still send an HTTP request, because health checks matter most when a
 * broker is full. With security they may log in, so that the administrator can lift a limit; other users are
 * disconnected at login. Without security, the first Kafka request closes the connection. If there are too many such
 * connections, the oldest one that is not being served is closed.
 */
import type { Logger } from '../../base/logging/logger.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { adminPrincipal } from '../../security/caller.ts'
import type { Session, SessionHost } from './session.ts'

/** Rejected connections are logged at most this often. */
const quietMs = 10_000

export interface SurplusOptions {
  readonly host: SessionHost
  /** The most surplus connections that may be open at a time. */
  readonly countMax: number
  readonly metrics: ThreadCounters
  readonly logger: Logger
}

export class SurplusConnections implements SessionHost {
  readonly #options: SurplusOptions
  readonly #waiting = new Set<Session>()
  readonly #served = new Set<Session>()
  #loggedAt = -Infinity
  #unlogged = 0

  constructor (options: SurplusOptions) {
    this.#options = options
  }

  get count (): number {
    return this.#waiting.size + this.#served.size
  }

  has (session: Session): boolean {
    return this.#waiting.has(session) || this.#served.has(session)
  }

  /** @param reason  why the client is not served, for the log */
  add (session: Session, reason: string, nowMs: number): void {
    const { countMax, logger, metrics: counters } = this.#options
    counters.add(metrics.connectionsRefused)
    this.#unlogged++
    if (nowMs - this.#loggedAt >= quietMs) {
      logger.warn({ remote: session.connection.remote, connections: this.#unlogged }, `connections rejected: ${reason}`)
      this.#loggedAt = nowMs
      this.#unlogged = 0
    }
    this.#waiting.add(session)
    counters.set(metrics.surplusConnections, this.count)
    const [oldest] = this.#waiting
    if (this.count > countMax) oldest!.connection.destroy('')
  }

  handleFrame (session: Session, bytes: Uint8Array, start: number, end: number): boolean {
    if (session.login === undefined) {
      session.connection.destroy('')
      return false
    }
    if (session.caller.principal === adminPrincipal) this.#serve(session)
    return this.#options.host.handleFrame(session, bytes, start, end)
  }

  handleHttp (session: Session, first: Uint8Array): void {
    this.#serve(session)
    this.#options.host.handleHttp(session, first)
  }

  handleClosed (session: Session): void {
    this.#waiting.delete(session)
    this.#served.delete(session)
    this.#options.metrics.set(metrics.surplusConnections, this.count)
    this.#options.host.handleClosed(session)
  }

  #serve (session: Session): void {
    if (this.#waiting.delete(session)) this.#served.add(session)
  }
}
