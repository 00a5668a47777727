/**
 * Keeps handlers free for first attempts, because failures are often slow. While first attempts keep arriving, retries
 * get half of the handlers. Where they need all, with a single handler or as suspects, they get half of the time.
 *
 * The *allowance* is the number of retries that a fetch may bring. A busy leader must not always get it, so responses
 * say whether retries wait, and the SDK offers the allowance to those leaders in turn; a silent one loses its turn
 * after 1 s. A hung retry stops counting once its lock is lost, or after one lock duration if there is no `timeout`.
 *
 * If two leaders use the same allowance, the excess is given back.
 */
import { type Clock, systemClock } from '../../base/clock.ts'

/** First attempts count as arriving for this long after one has started or ended. */
const arrivingMs = 5000
/** A rest ends early after this time without a first attempt, because the handlers are then idle. */
const idleMs = 250
/** The bounds on the wait of a fetch that allows no retries although its leader has some. */
const waitMsMin = 5
const waitMsMax = 100

export class RetryAllowance {
  readonly handlers: number
  readonly #clock: Pick<Clock, 'monotonicMs'>
  /** The leaders that have retries, in the order in which they may deliver them. */
  readonly #leaders = new Set<number>()
  #held = 0
  /** The held retries that hang. The other handlers are divided as if there were no more. */
  #hung = 0
  #takenAtMs = 0
  #hasSeenFirst = false
  #firstAtMs = -Infinity
  #rest = { startMs: 0, endMs: 0 }

  constructor (handlers: number, clock: Pick<Clock, 'monotonicMs'> = systemClock) {
    this.handlers = handlers
    this.#clock = clock
  }

  /** How many more retries the consumer may hold. */
  get free (): number {
    const nowMs = this.#clock.monotonicMs()
    if (this.#hasSeenFirst) this.#firstAtMs = nowMs
    this.#hasSeenFirst = false
    if (nowMs < Math.min(this.#rest.endMs, Math.max(this.#rest.startMs, this.#firstAtMs) + idleMs)) return 0
    const usable = this.handlers - this.#hung
    const limit = usable > 1 && nowMs < this.#firstAtMs + arrivingMs ? usable >> 1 : usable
    return Math.max(0, limit - (this.#held - this.#hung))
  }

  /** A waiting fetch cannot learn that a retry has ended, so it waits for a fraction of the time that retries take. */
  get waitMs (): number {
    return Math.min(waitMsMax, waitMsMin + Math.floor((this.#clock.monotonicMs() - this.#takenAtMs) / 4))
  }

  /** Returns how many retries a fetch from this leader may bring. */
  offer (leader: number): number {
    const { free } = this
    return this.#leaders.size === 0 || this.#leaders.values().next().value === leader ? free : 0
  }

  /** Ends a leader's turn, or its wait for one. */
  dequeue (leader: number): void {
    this.#leaders.delete(leader)
  }

  enqueue (leader: number): void {
    this.#leaders.add(leader)
  }

  /** It leaves reading the clock to the next fetch, because it is called for every healthy message. */
  noteFirstAttempt (): void {
    this.#hasSeenFirst = true
  }

  /** Counts a held retry as hung until its run ends. */
  async setAside (run: Promise<void>): Promise<void> {
    this.#hung++
    await run
    this.#hung--
  }

  /** Counts retries until the returned function is called. */
  take (count: number): () => void {
    const takenAtMs = this.#takenAtMs = this.#clock.monotonicMs()
    this.#held += count
    return () => {
      const nowMs = this.#clock.monotonicMs()
      this.#held -= count
      if (count >= this.handlers - this.#hung) this.#rest = { startMs: nowMs, endMs: nowMs + (nowMs - takenAtMs) }
    }
  }
}
