/**
 * How quickly one broker stores the batches of the partitions that a thread leads. The leader's own disk is timed in
 * the same way. See decision 27 in docs/internals/decisions/README.md.
 */

/** Simulations lower these limits, so that light traffic and small faults reach them. */
export const lingerTuning = {
  /** The longest delay for the batches of a follower that commits do not need. */
  waitMsMax: 200,
  /** Where a late copy does harm, only the batches of a fast stream are held, and only briefly. */
  urgentBytesMin: 8192,
  urgentWaitMsMax: 20,
  /**
   * Batches that were held back for a follower are sent once they total this many bytes. The limit leaves room for one
   * more batch within a single socket read or a single message between threads.
   */
  bytesMax: 192 * 1024,
  /** A commit is late if it takes this much longer than usual. */
  lateMs: 25,
  /** For this long after it has lost its place, a broker cannot win it back by being quicker. */
  barMs: 30_000
}

/** The weight of a new time in the average. */
const weight = 1 / 16

export class BrokerSpeed {
  /** When the broker last lost its place. Leaders prefer the brokers for which this is longest ago. */
  demotedAt = -Infinity
  readonly #place: number
  /** The average time from sending a batch to its acknowledgement; 0 until the first. */
  #usualMs = 0
  #averagedAt = -Infinity
  #promptUntil = -Infinity

  /** @param place  orders the brokers that have never lost their place, or have lost it at the same time */
  constructor (place: number) {
    this.#place = place
  }

  precedes (other: BrokerSpeed): boolean {
    return this.demotedAt === other.demotedAt ? this.#place < other.#place : this.demotedAt < other.demotedAt
  }

  /** When a batch is late. It may have to wait for the acknowledgement of the one before it. */
  get limitMs (): number {
    return 2 * this.#usualMs + lingerTuning.lateMs
  }

  /** Whether the broker has just stored a batch in time. None has after a pause, when there is nothing to hold. */
  isPrompt (now: number): boolean {
    return now < this.#promptUntil
  }

  /** Whether the difference is more than noise. */
  isSlowerThan (other: BrokerSpeed): boolean {
    return this.#usualMs > 1.25 * other.#usualMs + 1
  }

  stored (sentAt: number, now: number): void {
    const tookMs = now - sentAt
    if (tookMs <= this.limitMs) this.#promptUntil = now + this.#usualMs + lingerTuning.waitMsMax
    // The batches of many partitions share a sync, which must count only once.
    if (sentAt < this.#averagedAt) return
    if (this.#averagedAt === -Infinity) this.#usualMs = tookMs
    else this.#usualMs += weight * (Math.min(tookMs, this.limitMs) - this.#usualMs)
    this.#averagedAt = now
  }

  /** Takes note that the broker has kept a commit waiting, is stopping or is down. */
  failed (now: number): void {
    this.demotedAt = now
    this.#promptUntil = -Infinity
  }
}
