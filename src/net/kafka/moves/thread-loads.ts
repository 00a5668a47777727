/** Decides by the threads' utilization whether a connection goes where its requests go, or returns from there. */

/** A thread that is busier than this takes no connections. */
const takingMax = 0.8
/** A thread that is busier than this is saturated: its guests would be served sooner by their own threads. */
const saturatedMin = 0.95
/** A guest returns only to a thread that is less busy than this. */
const returningMax = 0.5
/** The share of its guests that a saturated thread sends back in one period. */
const returnShare = 1 / 8
/** Utilization is measured once a second, so the effect of a return shows only after two. */
const periodMs = 2000

export class ThreadLoads {
  readonly #thread: number
  readonly #utilizationOf: (thread: number) => number
  #periodEnd = 0
  #returns = 0

  /** @param utilizationOf  returns the share of the last second in which a thread was busy */
  constructor (thread: number, utilizationOf: (thread: number) => number) {
    this.#thread = thread
    this.#utilizationOf = utilizationOf
  }

  takes (thread: number): boolean {
    return this.#utilizationOf(thread) <= takingMax
  }

  /**
   * Returns whether a busy connection should return to the thread that accepted it, and if so counts the return. A few
   * guests always stay, so that their partitions have no reason to follow those that left.
   */
  sendsBack (home: number, guests: number, now: number): boolean {
    if (this.#utilizationOf(this.#thread) <= saturatedMin || this.#utilizationOf(home) >= returningMax) return false
    if (now >= this.#periodEnd) {
      this.#periodEnd = now + periodMs
      this.#returns = Math.floor(guests * returnShare)
    }
    return this.#returns-- > 0
  }
}
