/**
 * What the threads of a load have done so far, in memory that they share with the command: each thread writes its own row, the command reads
 * all of them while they run. What was done between two readings is their difference.
 *
 * ```
 *  stop | messages  bytes  requests by their latency …  | messages  bytes  …
 *         thread 0                                        thread 1
 * ```
 * Plain reads and writes do: a number that is seen a moment late changes nothing.
 */

/** Latencies fall into classes, each of which is so much above the one before. */
const growth = 1.02
/** Milliseconds, from where on they are told apart. */
const finestMs = 0.001
/** Up to a quarter of an hour. */
const classes = 1050
const perThread = 2 + classes

export const sharedCounts = (threads: number): SharedArrayBuffer =>
  new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT * (1 + threads * perThread))

/** The row of one thread. */
export class ThreadCounts {
  readonly #all: Float64Array
  readonly #row: Float64Array

  constructor (shared: SharedArrayBuffer, thread: number) {
    this.#all = new Float64Array(shared)
    this.#row = this.#all.subarray(1 + thread * perThread, 1 + (thread + 1) * perThread)
  }

  get isStopped (): boolean {
    return this.#all[0] !== 0
  }

  /** A request is answered. */
  add (messages: number, bytes: number, tookMs: number): void {
    const row = this.#row
    row[0]! += messages
    row[1]! += bytes
    const latency = Math.ceil(Math.log(Math.max(tookMs, finestMs) / finestMs) / Math.log(growth))
    row[2 + Math.min(latency, classes - 1)]! += 1
  }
}

/** The sums over all threads at one moment, or between two. */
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

  /** Returns the latency in milliseconds that this share of the requests did not exceed, 1 % off at most; 0 without any. */
  latency (share: number): number {
    const counts = this.#sums.subarray(2)
    let left = share * counts.reduce((sum, count) => sum + count, 0)
    if (left === 0) return 0
    const index = counts.findIndex(count => (left -= count) <= 0)
    // The middle of the class.
    return finestMs * growth ** (index - 0.5)
  }
}

export function stopThreads (shared: SharedArrayBuffer): void {
  new Float64Array(shared)[0] = 1
}
