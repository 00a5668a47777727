/** Judges a thread's load. Work should leave a thread only if requests queue up there and a core is free. */

/** A thread that is busier than this may be overloaded. */
export const busyMin = 0.8
/**
 * A request waits for about one event loop turn, so a thread can count as overloaded only if its turns are longer than
 * this. With shorter turns, waiting is quicker than a round trip to another thread.
 */
const queuedTurnMsMin = 0.25
/** With fewer idle cores than this, the whole machine is the bottleneck, so no single thread counts as overloaded. */
const overloadedIdleCoresMin = 0.1
/** The machine counts as having a free core if at least this many cores are idle on average. */
const freeCoreMin = 0.5
/** An overloaded thread busier than this sends connections back to their original threads, if a core is free. */
const saturatedMin = 0.95
/**
 * Background work, such as a best-effort pod, leaves no idle time although it yields at once. A saturated thread
 * assumes such work once it has hardly waited for a core in several consecutive samples.
 */
const unhindered = { starvedShareMax: 0.1, samplesMin: 3 }
/** A saturated thread sends connections back to the threads that they came from, this fraction at a time. */
const returnShare = 1 / 4
/**
 * Work that was moved off an overloaded thread may move back only after the combined load of the old and the new thread
 * has stayed this low for `calmSecondsMin`.
 */
export const calmLoadMax = 0.5
export const calmSecondsMin = 5

/** A thread's load in the last second. */
export interface LoadSample {
  /** The share of the time in which the thread was busy. */
  readonly utilization: number
  /** The mean time that the thread spent working in each iteration of its event loop. */
  readonly turnMs: number
}

export class ThreadLoad {
  /** Whether this thread is overloaded, so that other threads should not move connections to it. */
  isOverloaded = false
  /** Whether this thread should move work to other threads, because it is overloaded and a CPU core is free. */
  shouldShed = false
  /** How many more threads the machine could keep busy, if this one is overloaded. A part of a core counts as one. */
  spareCores = 0
  /** The number of threads in use while this one is busy and the broker packs its partitions, and otherwise 0. */
  unpackedThreads = 0
  readonly #idleCores: () => number
  readonly #starvedShare: () => number
  readonly #cores: () => number
  /** The number of consecutive samples in which requests have queued up. */
  #queuedSamples = 0
  #unhinderedSamples = 0
  #returns = 0

  /**
   * @param idleCores     returns the mean number of idle cores since its last call
   * @param starvedShare  returns the share of the time since its last call in which this thread waited for a core
   * @param cores         returns the number of cores that the process may use
   */
  constructor (idleCores: () => number, starvedShare = (): number => 0, cores = (): number => 1) {
    this.#idleCores = idleCores
    this.#starvedShare = starvedShare
    this.#cores = cores
  }

  /**
   * Call once a second to update the load.
   * @param guests         the number of connections moved here from other threads
   * @param activeThreads  the number of threads in use, if the broker packs its partitions
   */
  measure ({ utilization, turnMs }: LoadSample, guests: number, activeThreads = 0): void {
    this.unpackedThreads = utilization > busyMin ? activeThreads : 0
    this.#queuedSamples = utilization > busyMin && turnMs > queuedTurnMsMin ? this.#queuedSamples + 1 : 0
    // `#idleCores` returns the average since its last call. Its first result in a busy period includes the quiet time
    // before, so overload is judged only from the second sample on.
    const idleCores = this.#queuedSamples > 0 ? this.#idleCores() : 0
    const starvedShare = this.#queuedSamples > 0 ? this.#starvedShare() : 0
    this.isOverloaded = this.#queuedSamples > 1 && idleCores >= overloadedIdleCoresMin
    this.shouldShed = this.isOverloaded && idleCores >= freeCoreMin
    // Utilization includes waiting for a core. A thread that waits longer than cores idle lacks cores, and not threads.
    this.spareCores = this.shouldShed || (this.isOverloaded && idleCores > starvedShare) ? Math.ceil(idleCores) : 0
    const isUnhindered = this.#queuedSamples > 1 && utilization > saturatedMin &&
      starvedShare < unhindered.starvedShareMax
    this.#unhinderedSamples = isUnhindered ? this.#unhinderedSamples + 1 : 0
    if (this.#unhinderedSamples >= unhindered.samplesMin) this.spareCores ||= this.#cores() - 1
    const isSaturated = this.shouldShed && utilization > saturatedMin
    // Decide how many connections may return to their original threads. Skip every other sample, so that the last moves
    // show in the load first. Round down to keep a few here, or their partitions would move after them.
    this.#returns = isSaturated && this.#queuedSamples % 2 === 0 ? Math.floor(guests * returnShare) : 0
  }

  /** Whether another of the connections whose partitions are here may return to its original thread in this second. */
  takeReturn (): boolean {
    return this.#returns-- > 0
  }
}
