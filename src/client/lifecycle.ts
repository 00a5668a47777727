/**
 * The lifecycle that clients, consumers, producers, job queues and tasks share.
 *
 * ```
 *  running --close()--> draining --the work in flight has ended, or the timeout expired--> closed
 * ```
 *
 * A draining component accepts no new work and finishes the work in flight. Every call of `close` waits for the same
 * drain.
 */
import { startProgramTimer } from './timers.ts'

export type LifecycleState = 'running' | 'draining' | 'closed'

export interface LifecycleSteps {
  /** Resolves when the work in flight has ended. The lifecycle stops waiting for it when `expired` is aborted. */
  readonly drain: () => Promise<void>
  /**
   * Frees connections and timers. It runs once after `drain`, even if that failed or timed out, and must end promptly.
   */
  readonly release?: (() => void | Promise<void>) | undefined
}

export class Lifecycle {
  readonly #steps: LifecycleSteps
  readonly #draining = new AbortController()
  readonly #expired = new AbortController()
  #state: LifecycleState = 'running'
  #closing: Promise<void> | undefined

  constructor (steps: LifecycleSteps) {
    this.#steps = steps
  }

  get state (): LifecycleState {
    return this.#state
  }

  /** Aborted when the component must take no new work. */
  get draining (): AbortSignal {
    return this.#draining.signal
  }

  /** Aborted when a `close` times out, and the work in flight must be abandoned. */
  get expired (): AbortSignal {
    return this.#expired.signal
  }

  /** Resolves when the component is closed. If there are several calls, the earliest deadline applies to all. */
  async close (timeoutMs = Infinity): Promise<void> {
    if (this.#state === 'running') {
      this.#state = 'draining'
      // A listener of the signal may call `close` again, so the promise must exist before the listeners run.
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#closing = promise
      this.#draining.abort()
      resolve(this.#drainAndRelease())
    }
    const cancel = timeoutMs === Infinity ? undefined : startProgramTimer(timeoutMs, () => this.#expired.abort())
    try {
      await this.#closing
    } finally {
      cancel?.()
    }
  }

  async #drainAndRelease (): Promise<void> {
    const expiry = new Promise(resolve => this.expired.addEventListener('abort', resolve, { once: true }))
    try {
      await Promise.race([this.#steps.drain(), expiry])
    } finally {
      this.#state = 'closed'
      await this.#steps.release?.()
    }
  }
}
