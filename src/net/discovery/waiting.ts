/**
 * Waits for other brokers before this one is in a cluster. There is no timeout, because the first start of a cluster
 * may take minutes. Retries back off to keep their cost low, and the reason for the wait is logged.
 */
import { backOffMs } from '../../base/back-off.ts'
import { type Clock, systemClock } from '../../base/clock.ts'
import type { Logger } from '../../base/logging/logger.ts'
import type { RandomSource } from '../../base/prng.ts'
import { realDelay } from '../../base/host/real-timers.ts'

const pauseBackOff = { firstMs: 100, msMax: 1000, factor: 1.5 }
/** The minimum time between "waiting for" log lines: `changedMs` if the reason has changed, else `repeatMs`. */
const changedMs = 1000
const repeatMs = 30_000

export type Sleep = (ms: number, signal: AbortSignal) => Promise<unknown>

export interface WaitingOptions {
  readonly logger: Logger
  readonly random: RandomSource
  /** Aborts the wait, which then throws the signal's reason. */
  readonly signal: AbortSignal
  readonly sleep?: Sleep
  readonly clock?: Pick<Clock, 'monotonicMs'>
}

export class Waiting {
  readonly #logger: Logger
  readonly #random: RandomSource
  readonly #signal: AbortSignal
  readonly #sleep: Sleep
  readonly #clock: Pick<Clock, 'monotonicMs'>
  /** The number of consecutive pauses for the same reason, which determines the back-off. */
  #pauses = 0
  #last = ''
  #lastReported = ''
  #reportedAt = 0

  constructor (
    { logger, random, signal, sleep = (ms, signal) => realDelay(ms, { signal }), clock = systemClock }: WaitingOptions
  ) {
    this.#logger = logger
    this.#random = random
    this.#signal = signal
    this.#sleep = sleep
    this.#clock = clock
  }

  /**
   * Waits a little longer than last time, or for `exactlyMs` if given. `what` completes the log line "waiting for …".
   * @throws the signal's reason
   */
  async pause (what: string, exactlyMs?: number): Promise<void> {
    this.#pauses = what === this.#last ? this.#pauses + 1 : 1
    this.#last = what
    const now = this.#clock.monotonicMs()
    if (this.#lastReported === '' || now - this.#reportedAt >= (what === this.#lastReported ? repeatMs : changedMs)) {
      this.#logger.info({}, `waiting for ${what}`)
      this.#lastReported = what
      this.#reportedAt = now
    }
    // Add jitter, so that brokers that started together do not retry together.
    const ms = exactlyMs ?? backOffMs(pauseBackOff, this.#pauses) * (0.5 + this.#random.next())
    await this.unlessStopped(this.#sleep(ms, this.#signal))
  }

  /** @throws the signal's reason */
  throwIfStopped (): void {
    this.#signal.throwIfAborted()
  }

  /**
   * Settles as `work` does, unless the signal aborts first. The later outcome of `work` is then ignored.
   * @throws the signal's reason
   */
  async unlessStopped<T> (work: Promise<T>): Promise<T> {
    const signal = this.#signal
    let stop!: () => void
    const stopped = new Promise<never>((_resolve, reject) => {
      stop = () => reject(signal.reason)
    })
    signal.addEventListener('abort', stop, { once: true })
    if (signal.aborted) stop()
    try {
      return await Promise.race([stopped, work])
    } finally {
      signal.removeEventListener('abort', stop)
      // Keep the loser of the race from causing an unhandled rejection.
      work.catch(() => {})
      stopped.catch(() => {})
    }
  }
}

/** Waits at most `ms` for `work` to resolve or reject, and returns whether it did. */
export async function within (ms: number, work: Promise<unknown>): Promise<boolean> {
  const ended = new AbortController()
  const inTime = await Promise.race([
    work.then(() => true, () => true),
    realDelay(ms, { signal: ended.signal }).then(() => false, () => false)
  ])
  ended.abort()
  return inTime
}
