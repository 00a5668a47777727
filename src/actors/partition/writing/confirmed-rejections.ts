/**
 * Delays certain errors until leadership is confirmed, because clients treat them as final. A consumer resets its
 * position if it is told that the offset or leader epoch that it asked for does not exist yet. A producer gives up if
 * it is told that its previous batch is missing from the log.
 *
 * These rejections must be correct, but a leader that was deposed without noticing does not know what the log holds.
 * The leader therefore confirms its leadership with a majority first (Raft's ReadIndex). A rejection sent after that
 * was correct when the request arrived. A request for an end offset that must not be stale waits here as well.
 */
import type { Outbox } from '../../../runtime/actor.ts'
import { ReadIndexQueue } from '../../../replication/replica/read-index-queue.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { Append, EpochEnd, Fetch, ListOffset } from '../messages.ts'

/** A rejected append without its records, whose bytes are valid only while the request is being received. */
export type RejectedAppend = Pick<Append, 'kind' | 'replyTo' | 'correlation'>
export type Rejected = Fetch | EpochEnd | ListOffset | RejectedAppend
/**
 * @param confirmed  this replica is the only one, or a majority has confirmed its leadership since the request arrived
 */
export type RespondRejected = (rejected: Rejected, confirmed: boolean, out: Outbox) => void

/** For each partition. Beyond it, fetches return empty, and other requests get NOT_LEADER_OR_FOLLOWER. */
const waitingMax = 1000

export class ConfirmedRejections {
  readonly #replica: Replica
  readonly #respond: RespondRejected
  readonly #waiting: ReadIndexQueue<Rejected>

  constructor (replica: Replica, respond: RespondRejected) {
    this.#replica = replica
    this.#respond = respond
    this.#waiting = new ReadIndexQueue(replica, waitingMax)
  }

  get count (): number {
    return this.#waiting.count
  }

  /**
   * Sends the rejection after a majority has confirmed this replica's leadership. It is sent at once if this is the
   * only replica, if this is not a leader that has committed in its term, or if too many rejections are waiting.
   */
  reject (rejected: Rejected, out: Outbox): void {
    const { isAlone, role, established } = this.#replica
    if (isAlone || role !== 'leader' || !established || this.#waiting.isFull()) this.#respond(rejected, isAlone, out)
    // If this leader is the only voter, its leadership is confirmed at once. Respond now, because the non-voting
    // replicas may never send a reply that would trigger the response.
    else if (this.#waiting.add(rejected, out) <= this.#replica.confirmedRound) this.advanced(out)
  }

  remove (replyTo: number, correlation: number): void {
    this.#waiting.cancel(rejected => rejected.replyTo === replyTo && rejected.correlation === correlation)
  }

  /** Leader only: responds to the requests that arrived before the latest confirmation of leadership. */
  advanced (out: Outbox): void {
    while (this.#waiting.hasReady()) this.#respond(this.#waiting.take(), true, out)
  }

  /** Responds to all waiting requests as unconfirmed, because this replica no longer leads. */
  deposed (out: Outbox): void {
    for (const rejected of this.#waiting.clear()) this.#respond(rejected, false, out)
  }
}
