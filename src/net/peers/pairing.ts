/**
 * Decides whether a thread's bulk connection should end on another thread of the peer.
 *
 * The peer's kernel gives a connection to a random thread. Under light load all partitions are on the first threads, so
 * any other one would wake for each message only to pass it on. The first threads of two brokers are therefore paired
 * by index: the sender dials again until a connection reaches the right thread.
 */
import type { Acceptor } from './frames.ts'

/** A pair takes about as many handshakes as the peer has threads, and a broker that uses many threads gains nothing. */
const pairedThreadsMax = 4
/** A search fails once in 3,000 times with this many connections for each of the peer's threads. */
const dialsPerThreadMax = 8
/**
 * Requests to partitions must stay in order, but the peer's threads pass them on through different rings. So a link
 * changes its thread only if its last request has had this long to arrive.
 */
const requestSettleMs = 1000

export class Pairing {
  /** When the link last carried a request to a partition. */
  requestedAt = -Infinity
  readonly #thread: number
  #dialsLeft = 0

  /** @param thread  the sender's thread */
  constructor (thread: number) {
    this.#thread = thread
  }

  /** Called whenever the link begins to use a connection. */
  reached (acceptor: Acceptor): void {
    this.#dialsLeft = this.#isPartner(acceptor) ? 0 : dialsPerThreadMax * acceptor.threads
  }

  /** Returns whether the link should try another connection now, and counts it. */
  takeDial (now: number): boolean {
    if (this.#dialsLeft <= 0 || !this.#hasSettled(now)) return false
    this.#dialsLeft--
    return true
  }

  canSwitchTo (acceptor: Acceptor, now: number): boolean {
    return this.#isPartner(acceptor) && this.#hasSettled(now)
  }

  #hasSettled (now: number): boolean {
    return now - this.requestedAt >= requestSettleMs
  }

  #isPartner ({ thread, threads }: Acceptor): boolean {
    if (this.#thread < pairedThreadsMax) return thread === this.#thread % threads
    // The paired threads have their share of the links, so the others avoid them if the peer is large enough.
    return thread >= pairedThreadsMax || this.#thread >= threads
  }
}
