/**
 * Decides whether a thread takes the connections whose requests it gets, or returns some of them. Serving a connection
 * elsewhere always costs more CPU, so it pays only if requests queue up here and the machine has a core to spare.
 */

/** A thread that is busier than this may be overloaded. */
const busyMin = 0.8
/**
 * A request waits for about one turn. With shorter turns, such as those of a few clients that each wait for their
 * response, a busy thread still responds sooner than a request gets to another thread and back.
 */
const queuedTurnMsMin = 0.25
/** With fewer idle cores than this, the machine limits the throughput, and not the thread. */
const overloadedIdleCoresMin = 0.1
/** An overloaded thread returns guests if it is busier than this, and the machine has this many idle cores. */
const saturatedMin = 0.95
const returningIdleCoresMin = 0.5
/** A guest returns only to a thread that is less busy than this. */
const homeUtilizationMax = 0.5
/** The share of its guests that a saturated thread returns at a time. */
const returnShare = 1 / 4

/** A thread's load in the last second. */
export interface LoadSample {
  /** The share of the time in which the thread was busy. */
  readonly utilization: number
  /** The mean time that it was busy in each turn of its event loop. */
  readonly turnMs: number
}

export class ThreadLoad {
  /** Whether the thread takes no connections. */
  isOverloaded = false
  readonly #idleCores: () => number
  /** The number of consecutive samples in which requests have queued up. */
  #queuedSamples = 0
  #returns = 0

  /** @param idleCores  returns the mean number of idle cores since its last call */
  constructor (idleCores: () => number) {
    this.#idleCores = idleCores
  }

  /** Call it once a second. @param guests  the number of connections that other threads have accepted */
  measure ({ utilization, turnMs }: LoadSample, guests: number): void {
    this.#queuedSamples = utilization > busyMin && turnMs > queuedTurnMsMin ? this.#queuedSamples + 1 : 0
    // The first reading of a busy period only begins the measurement.
    const idleCores = this.#queuedSamples > 0 ? this.#idleCores() : 0
    this.isOverloaded = this.#queuedSamples > 1 && idleCores >= overloadedIdleCoresMin
    const isSaturated = this.isOverloaded && utilization > saturatedMin && idleCores >= returningIdleCoresMin
    // Only every second sample shows the effect of the last returns. A few guests always stay, so that their partitions
    // have no reason to follow those that left.
    this.#returns = isSaturated && this.#queuedSamples % 2 === 0 ? Math.floor(guests * returnShare) : 0
  }

  /** Returns whether a busy guest should return to the thread that accepted it, and if so counts the return. */
  sendsBack (homeUtilization: number): boolean {
    if (this.#returns === 0 || homeUtilization >= homeUtilizationMax) return false
    this.#returns--
    return true
  }
}
