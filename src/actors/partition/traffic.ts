/**
 * Counts which threads a partition's requests come from, and decides whether the partition should move. A request that
 * stays on its thread costs a fraction of one that wakes another thread.
 *
 * Connections can also move to their partitions' threads. They decide after far fewer requests, so a partition moves
 * only toward connections that have chosen to stay, and the two never chase each other.
 */
import type { ThreadIndex } from '../../base/ids.ts'

/** Requests are counted in time windows of at least `windowMs`. The clock is checked after this many requests. */
const requestsPerCheck = 128
const windowMs = 200
/** Below this request rate, moving a partition to another thread would cost more than it saves. */
const requestsPerSecondMin = 200
/** A partition moves to another thread only if at least this fraction of its recent requests comes from there. */
const shareMin = 0.9
/** For a move, the same thread must send `shareMin` of the requests for this many consecutive time windows. */
const windowsMin = 2
/** The minimum time that a partition stays on its first thread, and on a thread that it has moved to. */
const firstStayMs = 500
const stayMs = 10_000
/** Appending this many bytes costs about as much as handling a small request. */
const bytesPerRequest = 4096
/** A follower neither parses nor answers a client's request. */
const replicatedWork = 0.5

export class Traffic {
  readonly #own: ThreadIndex
  readonly #counts: Float64Array
  readonly #stayUntil: number
  #total = 0
  #work = 0
  #windowStart: number
  #candidate = -1
  #windows = 0

  /** @param options.fresh  the partition has been neither moved nor restarted */
  constructor (options: { own: ThreadIndex, threads: number, now: number, fresh: boolean }) {
    this.#own = options.own
    this.#counts = new Float64Array(options.threads)
    this.#stayUntil = options.now + (options.fresh ? firstStayMs : stayMs)
    this.#windowStart = options.now
  }

  /**
   * Counts a request, and returns the thread that the partition should move to, if there is one.
   * @param thread  the thread of the request's connection, which equals the id of its network actor
   * @param bytes   the size of the batch, if it is an append
   */
  count (thread: number, now: number, bytes = 0): ThreadIndex | undefined {
    this.#work += 1 + bytes / bytesPerRequest
    if (thread >= this.#counts.length) return undefined
    this.#counts[thread]! += 1
    if (++this.#total % requestsPerCheck !== 0 || now - this.#windowStart < windowMs) return undefined
    return this.#chooseThread(now)
  }

  /** Counts a batch that a follower has appended, or batches that a leader has read from its files for a follower. */
  countReplicated (bytes: number): void {
    this.#work += replicatedWork + bytes / bytesPerRequest
  }

  /** Estimates how much work the partition has done since the last call. One unit equals one small request. */
  takeWork (): number {
    const work = this.#work
    this.#work = 0
    return work
  }

  #chooseThread (now: number): ThreadIndex | undefined {
    let busiest = 0
    for (let thread = 1; thread < this.#counts.length; thread++) {
      if (this.#counts[thread]! > this.#counts[busiest]!) busiest = thread
    }
    const seconds = (now - this.#windowStart) / 1000
    const wins = busiest !== this.#own && this.#counts[busiest]! >= shareMin * this.#total &&
      this.#total >= requestsPerSecondMin * seconds
    this.#counts.fill(0)
    this.#total = 0
    this.#windowStart = now
    this.#windows = !wins ? 0 : busiest === this.#candidate ? this.#windows + 1 : 1
    this.#candidate = wins ? busiest : -1
    return this.#windows >= windowsMin && now >= this.#stayUntil ? busiest as ThreadIndex : undefined
  }
}
