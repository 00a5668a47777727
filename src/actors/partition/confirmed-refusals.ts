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
export type RefusedAppend = Pick<Append, 'kind' | 'replyTo' | 'correlation'>
export type Refused = Fetch | EpochEnd | RefusedAppend
/** @param confirmed  this leads: nobody else can, or a majority has said so since the request came */
export type AnswerRefused = (refused: Refused, confirmed: boolean, out: Outbox) => void

/** Requests that may wait for the confirmation. */
const waitingMax = 1000

export class ConfirmedRefusals {
  readonly #replica: Replica
  readonly #answer: AnswerRefused
  readonly #waiting: ReadIndexQueue<Refused>

  constructor (replica: Replica, answer: AnswerRefused) {
    this.#replica = replica
    this.#answer = answer
    this.#waiting = new ReadIndexQueue(replica, waitingMax)
  }

  get count (): number {
    return this.#waiting.count
  }

  /** Responds at once if this is the only replica, or if leadership cannot be confirmed. */
  refuse (refused: Refused, out: Outbox): void {
    const { isAlone, role, established } = this.#replica
    if (isAlone || role !== 'leader' || !established || this.#waiting.isFull()) this.#answer(refused, isAlone, out)
    else this.#waiting.add(refused, out)
  }

  remove (replyTo: number, correlation: number): void {
    this.#waiting.cancel(refused => refused.replyTo === replyTo && refused.correlation === correlation)
  }

  /** Leader only: answers those that came before a majority said that it leads. */
  advanced (out: Outbox): void {
    while (this.#waiting.hasReady()) this.#answer(this.#waiting.take(), true, out)
  }

  /** This is no leader any more. */
  deposed (out: Outbox): void {
    for (const refused of this.#waiting.clear()) this.#answer(refused, false, out)
  }
}
