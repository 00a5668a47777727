/**
 * Refusals that a client takes for final: a fetch beyond the leader's log or a question about an epoch that has not begun, after which it
 * begins anew somewhere else, and a batch whose predecessor is not in that log, after which it gives up. They must be true, and a leader that has a successor which it has not heard of
 * does not know what the log holds. It asks the others first whether it still leads (Raft's read index); what it says after a majority
 * has said yes was true when the request came.
 */
import type { Outbox } from '../../runtime/actor.ts'
import { ReadIndexQueue } from '../../replica/read-index-queue.ts'
import type { Replica } from '../../replica/replica.ts'
import type { Append, EpochEnd, Fetch } from './messages.ts'

/** Of a batch only who sent it: its records are borrowed. */
export type RejectedAppend = Pick<Append, 'kind' | 'replyTo' | 'correlation'>
export type Rejected = Fetch | EpochEnd | RejectedAppend
/** @param confirmed  this leads: nobody else can, or a majority has said so since the request came */
export type RespondRejected = (rejected: Rejected, confirmed: boolean, out: Outbox) => void

/** Requests that may wait for the confirmation. */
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

  /** Responds at once if this is the only replica, or if leadership cannot be confirmed. */
  reject (rejected: Rejected, out: Outbox): void {
    const { isAlone, role, established } = this.#replica
    if (isAlone || role !== 'leader' || !established || this.#waiting.isFull()) this.#respond(rejected, isAlone, out)
    else this.#waiting.add(rejected, out)
  }

  remove (replyTo: number, correlation: number): void {
    this.#waiting.cancel(rejected => rejected.replyTo === replyTo && rejected.correlation === correlation)
  }

  /** Leader only: answers those that came before a majority said that it leads. */
  advanced (out: Outbox): void {
    while (this.#waiting.hasReady()) this.#respond(this.#waiting.take(), true, out)
  }

  /** This is no leader any more. */
  deposed (out: Outbox): void {
    for (const rejected of this.#waiting.clear()) this.#respond(rejected, false, out)
  }
}
