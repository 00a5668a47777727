/**
 * Limits the byte rate of reads for followers that lag far behind, with a token bucket that all partitions of a thread
 * share. Reads start in arrival order, each once the earlier ones are paid for. Over any period, the bytes read exceed
 * the rate by at most the burst of {@link savedMs} plus one read.
 */
import type { Clock } from '../base/clock.ts'

/** The burst size: unused budget accumulates for at most this long. */
const savedMs = 100
const checkIntervalMs = 20
/**
 * The limit on waiting reads. Each follower of a partition has at most one, and a rejected read is retried at the next
 * heartbeat.
 */
const waitingMax = 10_000

/** Starts a read, which must call `over` once with the number of bytes that it read. */
export type ThrottledRead = (over: (bytes: number) => void) => void

interface Waiting {
  readonly bytesMax: number
  readonly read: ThrottledRead
}

export interface ReadThrottleOptions {
  readonly bytesPerSecond: number
  readonly clock: Clock
  /** Calls `callback` periodically until the returned function is called. */
  readonly every: (periodMs: number, callback: () => void) => () => void
}

export class ReadThrottle {
  readonly #options: ReadThrottleOptions
  readonly #bytesMax: number
  /** The number of bytes that may be read now. A negative value is a debt that must be paid off first. */
  #bytes: number
  #asOfMs: number
  #waiting: Waiting[] = []
  #stop: (() => void) | undefined

  constructor (options: ReadThrottleOptions) {
    this.#options = options
    this.#bytesMax = this.#bytes = options.bytesPerSecond * savedMs / 1000
    this.#asOfMs = options.clock.monotonicMs()
  }

  /**
   * Starts the read now or later.
   * @param bytesMax  the approximate maximum size of the read
   * @returns false if too many reads are waiting, in which case this one is dropped
   */
  run (bytesMax: number, read: ThrottledRead): boolean {
    if (this.#waiting.length >= waitingMax) return false
    this.#waiting.push({ bytesMax, read })
    this.#check()
    if (this.#waiting.length > 0) this.#stop ??= this.#options.every(checkIntervalMs, () => this.#check())
    return true
  }

  /** Drops the waiting reads without starting them. */
  close (): void {
    this.#waiting = []
    this.#stopTimer()
  }

  #stopTimer (): void {
    this.#stop?.()
    this.#stop = undefined
  }

  #check (): void {
    const { bytesPerSecond, clock } = this.#options
    const now = clock.monotonicMs()
    this.#bytes = Math.min(this.#bytesMax, this.#bytes + (now - this.#asOfMs) * bytesPerSecond / 1000)
    this.#asOfMs = now
    while (this.#waiting.length > 0 && this.#bytes > 0) {
      const { bytesMax, read } = this.#waiting.shift()!
      this.#bytes -= bytesMax
      read(bytes => {
        this.#bytes += bytesMax - bytes
      })
    }
    if (this.#waiting.length === 0) this.#stopTimer()
  }
}
