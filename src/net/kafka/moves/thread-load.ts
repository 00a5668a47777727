/**
 * Decides from a thread's load whether connections may move to it, or should move away. Serving a connection away from
 * its partitions' thread costs more CPU, so it pays only if requests queue up there and the machine has a spare core.
 */
import { type Affinity, scattered } from './affinity.ts'

/** A thread that is busier than this may be overloaded. */
const busyMin = 0.8
/**
 * Requests count as queueing only if event loop turns take longer than this, since a request waits about one turn. With
 * shorter turns, even a busy thread responds sooner than a request could get to another thread and back.
 */
const queuedTurnMsMin = 0.25
/** A thread counts as overloaded only if this many cores are idle. Otherwise the whole machine is the bottleneck. */
const overloadedIdleCoresMin = 0.1
/** The machine counts as having a free core if at least this many cores are idle on average. */
const freeCoreMin = 0.5
/** Above this utilization, an overloaded thread sends back connections that moved to it, if a core is free. */
const saturatedMin = 0.95
/** A connection is sent back to the thread that accepted it only if that thread's utilization is below this. */
const homeUtilizationMax = 0.5
/** Of the connections that have moved to a saturated thread, the share that it sends back at a time. */
const returnShare = 1 / 4
/** Work that a thread shed returns only once both threads' summed load has stayed this low for `calmSecondsMin`. */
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
  /** Whether this thread is overloaded, so that other threads should not move connections to it. */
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

  /** Updates the load state; call it once a second. `guests` counts the connections that moved here from elsewhere. */
  measure ({ utilization, turnMs }: LoadSample, guests: number): void {
    this.#queuedSamples = utilization > busyMin && turnMs > queuedTurnMsMin ? this.#queuedSamples + 1 : 0
    // Idle cores are averaged since the previous call, so the first reading of a busy period is not used.
    const idleCores = this.#queuedSamples > 0 ? this.#idleCores() : 0
    this.isOverloaded = this.#queuedSamples > 1 && idleCores >= overloadedIdleCoresMin
    this.shouldShed = this.isOverloaded && idleCores >= freeCoreMin
    const isSaturated = this.shouldShed && utilization > saturatedMin
    // Send connections back only at every second sample, so that the effect of the last round is visible first.
    // Rounding down keeps a few here, so that their partitions have no reason to follow the connections that left.
    this.#returns = isSaturated && this.#queuedSamples % 2 === 0 ? Math.floor(guests * returnShare) : 0
  }

  /**
   * Returns the thread to which a busy connection should move, if any. It also limits how many are sent back.
   * @param wanted the thread that gets nearly all of the connection's requests, or `scattered` if none does
   */
  destinationOf (affinity: Affinity, wanted: number, others: OtherThreads, now: number): number | undefined {
    const { home, returnedBy } = affinity.itinerary
    const { thread, utilizationOf } = others
    if (wanted === scattered || wanted === thread) {
      if (!this.shouldShed || home === thread || utilizationOf(home) >= homeUtilizationMax) return undefined
      // Only a few connections whose work is on this thread may leave at a time. Those with scattered work all may.
      if (wanted === thread && this.#returns-- <= 0) return undefined
      affinity.itinerary = { ...affinity.itinerary, returnedBy: thread }
      return home
    }
    if (wanted !== returnedBy) return others.isOverloaded(wanted) ? undefined : wanted
    const calmMs = affinity.calmMs(utilizationOf(thread) + utilizationOf(wanted) <= calmLoadMax, now)
    return calmMs >= 1000 * calmSecondsMin ? wanted : undefined
  }
}
