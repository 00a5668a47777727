/**
 * Refusals that a client takes for final: a fetch beyond the leader's log or a question about an epoch that has not begun, after which it
 * begins anew somewhere else, and a batch whose predecessor is not in that log, after which it gives up. They must be true, and a leader that has a successor which it has not heard of
 * does not know what the log holds. It asks the others first whether it still leads (Raft's read index); what it says after a majority
 * has said yes was true when the request came.
 */
import type { Outbox } from '../../runtime/actor.ts'
import type { Replica } from '../../replica/replica.ts'
import type { Append, EpochEnd, Fetch } from './messages.ts'

/** Of a batch only who sent it: its records are borrowed. */
export type RefusedAppend = Pick<Append, 'kind' | 'replyTo' | 'correlation'>
export type Refused = Fetch | EpochEnd | RefusedAppend
/** @param confirmed  this leads: nobody else can, or a majority has said so since the request came */
export type AnswerRefused = (refused: Refused, confirmed: boolean, out: Outbox) => void

interface Unconfirmed {
  readonly round: number
  readonly refused: Refused
}

export class ConfirmedRefusals {
  readonly #replica: Replica
  readonly #max: number
  readonly #answer: AnswerRefused
  /** In the order in which they came. */
  #open: Unconfirmed[] = []

  /** @param max  requests that may wait */
  constructor (replica: Replica, max: number, answer: AnswerRefused) {
    this.#replica = replica
    this.#max = max
    this.#answer = answer
  }

  get count (): number {
    return this.#open.length
  }

  /** Who is alone knows that it leads, and answers at once. So does who cannot find it out. */
  refuse (refused: Refused, out: Outbox): void {
    const { isAlone } = this.#replica
    if (isAlone || !this.#add(refused, out)) this.#answer(refused, isAlone, out)
  }

  /** @returns false: there is no room, or it cannot be found out, as this does not lead or does not know yet what earlier leaders committed */
  #add (refused: Refused, out: Outbox): boolean {
    const { role, established } = this.#replica
    if (this.#open.length >= this.#max || role !== 'leader' || !established) return false
    this.#open.push({ round: this.#replica.readIndex(out), refused })
    return true
  }

  remove (replyTo: number, correlation: number): void {
    const at = this.#open.findIndex(({ refused }) => refused.replyTo === replyTo && refused.correlation === correlation)
    if (at >= 0) this.#open.splice(at, 1)
  }

  /** Leader only: answers those that came before a majority said that it leads. */
  advanced (out: Outbox): void {
    if (this.#open.length === 0) return
    const { confirmedRound } = this.#replica
    const end = this.#open.findIndex(({ round }) => round > confirmedRound)
    this.#take(end === -1 ? this.#open.length : end, true, out)
  }

  /** This is no leader any more. */
  deposed (out: Outbox): void {
    this.#take(this.#open.length, false, out)
  }

  #take (count: number, confirmed: boolean, out: Outbox): void {
    for (const { refused } of this.#open.splice(0, count)) this.#answer(refused, confirmed, out)
  }
}
