/**
 * Decides whether a thread takes the connections whose requests it gets, or gives work away. Serving a connection
 * elsewhere always costs more CPU, so it pays only if requests queue up here and the machine has a core to spare.
 */
import { type Affinity, scattered } from './affinity.ts'

/** A thread that is busier than this may be overloaded. */
const busyMin = 0.8
/**
 * A request waits for about one turn. With shorter turns, such as those of a few clients that each wait for their
 * response, a busy thread still responds sooner than a request gets to another thread and back.
 */
const queuedTurnMsMin = 0.25
/** With fewer idle cores than this, the machine limits the throughput, and not the thread. */
const overloadedIdleCoresMin = 0.1
/** With this many idle cores, one counts as free. */
const freeCoreMin = 0.5
/** An overloaded thread returns guests if it is busier than this, and a core is free. */
const saturatedMin = 0.95
/** A guest returns only to a thread that is less busy than this. */
const homeUtilizationMax = 0.5
/** The share of its guests that a saturated thread returns at a time. */
const returnShare = 1 / 4
/** What a thread has given away comes back only after both threads together have had at most this load for so long. */
export const calmLoadMax = 0.5
export const calmSecondsMin = 5

/** A thread's load in the last second. */
export interface LoadSample {
  /** The share of the time in which the thread was busy. */
  readonly utilization: number
  /** The mean time that it was busy in each turn of its event loop. */
  readonly turnMs: number
}

/** What a thread knows of the others, from their last samples. */
export interface OtherThreads {
  /** The index of this thread. */
  readonly thread: number
  utilizationOf(thread: number): number
  isOverloaded(thread: number): boolean
}

export class ThreadLoad {
  /** Whether the thread takes no connections. */
  isOverloaded = false
  /** Whether it is overloaded and a core is free, so that it should give work away. */
  shouldShed = false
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
    this.shouldShed = this.isOverloaded && idleCores >= freeCoreMin
    const isSaturated = this.shouldShed && utilization > saturatedMin
    // Only every second sample shows the effect of the last returns. A few guests always stay, so that their partitions
    // have no reason to follow those that left.
    this.#returns = isSaturated && this.#queuedSamples % 2 === 0 ? Math.floor(guests * returnShare) : 0
  }

  /**
   * Returns the thread to which a busy connection should move, if any, and counts it if it is a return.
   * @param wanted  the result of `Affinity.choose`
   */
  destinationOf (affinity: Affinity, wanted: number, others: OtherThreads, now: number): number | undefined {
    const { home, returnedBy } = affinity.itinerary
    const { thread, utilizationOf } = others
    if (wanted === scattered || wanted === thread) {
      if (!this.shouldShed || home === thread || utilizationOf(home) >= homeUtilizationMax) return undefined
      // A guest whose partitions were given to several threads has lost its reason to be here, so all such may leave.
      if (wanted === thread && this.#returns-- <= 0) return undefined
      affinity.itinerary = { ...affinity.itinerary, returnedBy: thread }
      return home
    }
    if (wanted !== returnedBy) return others.isOverloaded(wanted) ? undefined : wanted
    const calmMs = affinity.calmMs(utilizationOf(thread) + utilizationOf(wanted) <= calmLoadMax, now)
    return calmMs >= 1000 * calmSecondsMin ? wanted : undefined
  }
}
