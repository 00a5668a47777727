/**
 * Decides whether a thread's bulk connection should end on another thread of the peer.
 *
 * The peer's kernel gives a connection to a random thread. Under light load all partitions are on the first threads, so
 * any other one would wake for each message only to pass it on. The first threads of two brokers are therefore paired
 * by index: the sender dials again until a connection reaches the right thread.
 *
 * The peer may start the partner later, so a link in use that has found too few threads there asks again now and then.
 *
 * A broker that spreads its partitions asks for no pairs, because a partition's threads on two brokers then match only
 * by chance. A failed attempt does no harm, because the receiver replaces a connection only when its successor is used.
 *
 * At the switch to the new connection, a frame may overtake one that still lies in a ring. Raft and the controller
 * tolerate that. Job commands need their order, so a link keeps a connection that has carried one.
 */
import { type Acceptor, unpairedAcceptor } from './frames.ts'

/** A pair takes about as many handshakes as the peer has threads, and a broker that uses many threads gains nothing. */
const pairedThreadsMax = 4
/** A search fails once in 3,000 times with this many connections for each of the peer's threads. */
const dialsPerThreadMax = 8
const checksPerInquiry = 5

export class Pairing {
  /** Whether the link has carried a message since the last inquiry. */
  isUsed = false
  readonly #thread: number
  /** The thread at which the connection ends, and the latest count of the peer's threads. */
  #acceptor = unpairedAcceptor
  #checks = 0
  #dialsLeft = 0
  #mustStay = false

  /** @param thread  the sender's thread */
  constructor (thread: number) {
    this.#thread = thread
  }

  /** Called whenever the link begins to use a connection. */
  reached (acceptor: Acceptor): void {
    this.#learn(acceptor)
    this.#mustStay = false
  }

  /**
   * Keeps the present connection for as long as it lasts, because it carries messages that must stay in order. Another
   * thread of the peer would pass later ones on through another ring, and a stall can delay either for any time.
   */
  stay (): void {
    this.#mustStay = true
  }

  /** Returns whether the link should try another connection now, and counts it. */
  takeDial (): boolean {
    if (this.#mustStay) return false
    if (this.#dialsLeft <= 0) return this.#takeInquiry()
    this.#dialsLeft--
    return true
  }

  canSwitchTo (acceptor: Acceptor): boolean {
    if (acceptor.threads !== this.#acceptor.threads) this.#learn({ ...this.#acceptor, threads: acceptor.threads })
    return this.#isPartner(acceptor) && !this.#isPartner(this.#acceptor) && !this.#mustStay
  }

  #takeInquiry (): boolean {
    const { threads } = this.#acceptor
    if (!this.isUsed || threads === 0 || threads > this.#thread || ++this.#checks % checksPerInquiry > 0) return false
    this.isUsed = false
    return true
  }

  #learn (acceptor: Acceptor): void {
    this.#acceptor = acceptor
    this.#dialsLeft = this.#isPartner(acceptor) ? 0 : dialsPerThreadMax * acceptor.threads
  }

  #isPartner ({ thread, threads }: Acceptor): boolean {
    if (this.#thread < pairedThreadsMax) return thread === this.#thread % threads
    // The paired threads have their share of the links, so the others avoid them if the peer is large enough.
    return thread >= pairedThreadsMax || this.#thread >= threads
  }
}
