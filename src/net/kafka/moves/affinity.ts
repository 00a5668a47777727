/** Watches to which threads one connection's requests go, and decides when the connection should move. */
import type { ActorId } from '../../../base/ids.ts'
import type { AnyApi } from '../../../protocol/api.ts'
import { apis } from '../../../protocol/apis.ts'
import type { RequestTally } from '../../gateway/gateway.ts'

/**
 * The requests that a client repeats for as long as it works. The others set it up, keep it alive or inspect the
 * broker. They often come in a burst, one for each partition, and all go to the controller or to one coordinator.
 * Counting them would gather all clients on that thread, and their partitions would follow.
 */
const workApis: ReadonlySet<AnyApi> = new Set<AnyApi>([
  apis.produce,
  apis.fetch,
  apis.offsetCommit,
  apis.endTxn,
  apis.orderedProduce,
  apis.delayedProduce,
  apis.delayedCancel,
  apis.delayedReschedule,
  apis.delayedRelease,
  apis.halfPrepare,
  apis.halfCommit,
  apis.halfRollback,
  apis.jobPut,
  apis.jobReserve,
  apis.jobFinish
])

/** Whether a request says anything about the thread on which its connection belongs. */
export const isWork = (api: AnyApi): boolean => workApis.has(api)

/** The number of client requests after which the tally is evaluated. */
const windowRequests = 32
/** A connection that takes longer to fill a window, such as an idle consumer's, costs too little to move. */
const windowMsMax = 10_000
/** The lead that one thread needs over all others together, as a share of the window. 90% of the requests give it. */
const leadMin = 0.8
/** The time after a first attempt to move in which there is no other. It doubles with each attempt. */
const firstStayMs = 1000
const stayMsMax = 64_000
/** A longer time between two windows is a pause, and the threads' loads during it say nothing. */
const pauseMsMin = 2000

/** Stands for the thread of a connection whose work goes to several threads. */
export const scattered = -1

/** The part of an affinity that moves with its connection. */
export interface Itinerary {
  /** The thread that accepted the connection. */
  readonly home: number
  /** The monotonic time before which the connection does not move. */
  readonly stayUntil: number
  readonly nextStayMs: number
  /** The overloaded thread that last sent the connection home. */
  readonly returnedBy?: number
}

export const itineraryFrom = (home: number): Itinerary => ({ home, stayUntil: 0, nextStayMs: firstStayMs })

export class Affinity implements RequestTally {
  itinerary: Itinerary
  readonly #threadOf: (actor: ActorId) => number
  #windowStart: number
  #clientRequests = 0
  #actorRequests = 0
  /** The state of Boyer and Moore's majority vote, which needs no counter for each thread. */
  #candidate = -1
  #lead = 0
  #calmSince = 0
  #calmAt = -Infinity

  constructor (itinerary: Itinerary, threadOf: (actor: ActorId) => number, now: number) {
    this.itinerary = itinerary
    this.#threadOf = threadOf
    this.#windowStart = now
  }

  count (target: ActorId): void {
    const thread = this.#threadOf(target)
    if (this.#lead === 0) this.#candidate = thread
    this.#lead += thread === this.#candidate ? 1 : -1
    this.#actorRequests++
  }

  /**
   * Counts a client request. At the end of a window in which the connection may move, returns the thread that got
   * nearly all of its work, which may be its own, or else {@link scattered}.
   */
  choose (now: number): number | undefined {
    if (++this.#clientRequests < windowRequests) return undefined
    const isClear = this.#lead >= leadMin * Math.max(this.#actorRequests, windowRequests)
    const isBusy = now - this.#windowStart <= windowMsMax
    this.#clientRequests = this.#actorRequests = this.#lead = 0
    this.#windowStart = now
    if (!isBusy || now < this.itinerary.stayUntil) return undefined
    return isClear ? this.#candidate : scattered
  }

  /** Notes whether the threads were calm in this window, and returns for how long they have been without a pause. */
  calmMs (isCalm: boolean, now: number): number {
    if (!isCalm || now - this.#calmAt > pauseMsMin) this.#calmSince = now
    this.#calmAt = now
    return now - this.#calmSince
  }

  /** Called for each attempt to move, whatever its outcome. */
  extendStay (now: number): void {
    const { nextStayMs } = this.itinerary
    this.itinerary = { ...this.itinerary, stayUntil: now + nextStayMs, nextStayMs: Math.min(2 * nextStayMs, stayMsMax) }
  }
}
