/**
 * Limits the byte rate of reads for followers that lag far behind, with a token bucket that all threads share. A
 * thread's reads start in arrival order, each once the earlier ones are paid for. Over any period, the bytes read
 * exceed the rate by at most the burst of {@link readBurstMs} plus one read per thread.
 */

/** The burst size of the bucket: unused budget accumulates for at most this long. */
export const readBurstMs = 100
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
  /** The token bucket that all threads share; see runtime/threads/shared-buckets.ts. */
  readonly bucket: { reserve(bytes: number): () => boolean, charge(bytes: number): void }
  /** Calls `callback` periodically until the returned function is called. */
  readonly every: (periodMs: number, callback: () => void) => () => void
}

export class ReadThrottle {
  readonly #options: ReadThrottleOptions
  #waiting: Waiting[] = []
  /**
   * Returns true once the first read in the queue may start. Only that read has reserved bandwidth, so that a long
   * queue on this thread cannot starve the other threads.
   */
  #isDue: (() => boolean) | undefined
  #stop: (() => void) | undefined

  constructor (options: ReadThrottleOptions) {
    this.#options = options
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
    this.#isDue = undefined
    this.#stopTimer()
  }

  #stopTimer (): void {
    this.#stop?.()
    this.#stop = undefined
  }

  #check (): void {
    const { bucket } = this.#options
    while (this.#waiting.length > 0) {
      this.#isDue ??= bucket.reserve(this.#waiting[0]!.bytesMax)
      if (!this.#isDue()) break
      this.#isDue = undefined
      const { bytesMax, read } = this.#waiting.shift()!
      read(bytes => bucket.charge(bytes - bytesMax))
    }
    if (this.#waiting.length === 0) this.#stopTimer()
  }
}
