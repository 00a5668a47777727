/**
 * The counters of the load threads, in shared memory. Each thread writes only its own counters, and the command reads
 * all of them while the threads run. The difference between two readings is the work done in between.
 *
 * ```
 *  stop | messages  bytes  latency histogram …  | messages  bytes  …
 *         thread 0                                thread 1
 * ```
 * No atomics are needed, because a slightly stale value does not affect the result.
 */

/** The ratio between consecutive buckets of the latency histogram. */
const growth = 1.02
/** The smallest latency that the histogram resolves. */
const finestMs = 0.001
/** The number of buckets, which covers latencies up to a quarter of an hour. */
const buckets = 1050
const perThread = 2 + buckets

export const sharedCounts = (threads: number): SharedArrayBuffer =>
  new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT * (1 + threads * perThread))

/** Gives one load thread access to its own counters in the shared memory. */
export class ThreadCounts {
  readonly #all: Float64Array
  readonly #own: Float64Array

  constructor (shared: SharedArrayBuffer, thread: number) {
    this.#all = new Float64Array(shared)
    this.#own = this.#all.subarray(1 + thread * perThread, 1 + (thread + 1) * perThread)
  }

  get isStopped (): boolean {
    return this.#all[0] !== 0
  }

  add (messages: number, bytes: number, tookMs: number): void {
    const own = this.#own
    own[0]! += messages
    own[1]! += bytes
    const latency = Math.ceil(Math.log(Math.max(tookMs, finestMs) / finestMs) / Math.log(growth))
    own[2 + Math.min(latency, buckets - 1)]! += 1
  }
}

/** The totals of all threads at one moment, or the difference between two moments. */
export class Counted {
  readonly #sums: Float64Array

  private constructor (sums: Float64Array) {
    this.#sums = sums
  }

  static now (shared: SharedArrayBuffer): Counted {
    const all = new Float64Array(shared)
    const sums = new Float64Array(perThread)
    for (let i = 1; i < all.length; i++) sums[(i - 1) % perThread]! += all[i]!
    return new Counted(sums)
  }

  since (before: Counted): Counted {
    return new Counted(this.#sums.map((sum, i) => sum - before.#sums[i]!))
  }

  get messages (): number {
    return this.#sums[0]!
  }

  get bytes (): number {
    return this.#sums[1]!
  }

  /** Returns the latency in ms at the quantile `share`, accurate to 1 %, or 0 if there were no requests. */
  latency (share: number): number {
    const counts = this.#sums.subarray(2)
    let left = share * counts.reduce((sum, count) => sum + count, 0)
    if (left === 0) return 0
    const index = counts.findIndex(count => (left -= count) <= 0)
    // Use the middle of the bucket.
    return finestMs * growth ** (index - 0.5)
  }
}

export function stopThreads (shared: SharedArrayBuffer): void {
  new Float64Array(shared)[0] = 1
}
