/** What the heartbeats of both group protocols share: their connections, and the ways in which they end. */
import type { Cluster } from '../../cluster/cluster.ts'
import { Coordinator } from '../../cluster/coordinator.ts'
import { isShutOut } from '../../errors/access-error.ts'
import { RingMQError } from '../../errors/error.ts'
import type { Generation } from './generation.ts'

export interface SessionOptions {
  readonly group: string
  /** The static member id, or null. A member that joins with the same id immediately replaces this one. */
  readonly instanceId: string | null
  /** The session timeout: the coordinator evicts a member that sends no heartbeat for this long. */
  readonly sessionMs: number
  /** Whether the program has set the session timeout. */
  readonly isSessionChosen: boolean
  /** The rebalance timeout: how long the group waits for this member to give up partitions. */
  readonly rebalanceMs: number
  /** The coordinator's assignor with the consumer protocol, if its default does not fit. */
  readonly assignor?: string
  /** Called when the member loses its session, or gets partitions that it cannot read. It never throws. */
  readonly onError: (error: unknown) => void
}

/** Joins and leaves a group with one of the protocols. */
export interface Membership {
  /** Joins as a member without partitions. The caller has ended the previous session. */
  join(stop: AbortSignal): Promise<Session>
  leave(timeoutMs: number): Promise<void>
}

export const heartbeatsASession = 10
/** A heartbeat times out after the session timeout divided by this, which leaves time to find a new coordinator. */
const attemptsASession = 3

export abstract class Session {
  abstract readonly generation: Generation
  protected readonly cluster: Cluster
  protected readonly coordinator: Coordinator
  protected readonly options: SessionOptions
  readonly #over = new AbortController()
  readonly #lost = new AbortController()
  readonly #ended = new AbortController()
  readonly over: AbortSignal = this.#over.signal
  readonly lost: AbortSignal = this.#lost.signal
  protected readonly ended: AbortSignal = this.#ended.signal

  constructor (cluster: Cluster, options: SessionOptions) {
    // Heartbeats get their own connections. Brokers respond in order, so a slow produce request would delay them.
    this.cluster = cluster.apart(Math.ceil(options.sessionMs / attemptsASession), options.sessionMs)
    this.coordinator = new Coordinator(this.cluster, 'group', options.group)
    this.options = options
  }

  /** Stops the heartbeats. */
  end (): void {
    this.#ended.abort()
    this.#over.abort()
    this.cluster.close()
  }

  /** Ends the session because the coordinator has rejected a request of this generation, or denies access. */
  lose (rejection: RingMQError): void {
    if (this.ended.aborted) return
    const { group, instanceId, sessionMs, rebalanceMs, onError } = this.options
    const { code } = rejection
    this.end()
    this.#lost.abort()
    if (code === 'CLUSTER_CHANGED') return // the consumer reports that when it has joined again
    const twin = instanceId === null ? '' : `another consumer with the transactionalId ${instanceId}, `
    const message = `group ${group} has rebalanced without this consumer, ` +
      'and its uncommitted messages will be redelivered; ' +
      `possible causes: ${twin}a blocked event loop or a network failure ` +
      `for longer than the sessionTimeout (${sessionMs} ms), ` +
      `or a handler that took longer than the rebalanceTimeout (${rebalanceMs} ms)`
    onError(isShutOut(rejection) ? rejection : new RingMQError(code, message, { canRetry: true, cause: rejection }))
  }

  /** Ends the generation. Heartbeats continue until the member rejoins, because its handlers may still be running. */
  protected rejoin (): void {
    this.#over.abort()
  }

  /**
   * Ends the generation because the partitions may have been reassigned. That is not certain, because a new coordinator
   * restarts all timers.
   */
  protected timeOut (reason: string, cause?: unknown): void {
    if (this.over.aborted) return
    const message = `${reason}; the consumer takes no messages until it has joined again`
    this.options.onError(new RingMQError('TIMEOUT', message, { canRetry: true, cause }))
    this.rejoin()
  }

  protected timeOutSilent (cause: unknown): void {
    const { group, sessionMs } = this.options
    this.timeOut(`the coordinator of group ${group} has not responded for the sessionTimeout (${sessionMs} ms)`, cause)
  }
}
