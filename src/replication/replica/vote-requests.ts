/**
 * A replica's client of the vote store. It reads the saved term and vote at the start, saves each new pair, and retries
 * until a request succeeds.
 */
import type { Message } from '../../base/effect.ts'
import type { ActorId, RaftGroupKey, MemberId, Term } from '../../base/ids.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { ReadVote, SaveVote, VoteSaved } from './vote-messages.ts'

const deadlineMs = 10_000
const retryMs = 500

export interface VotesAgain extends Message {
  readonly kind: 'votes-again'
}
const votesAgain: VotesAgain = { kind: 'votes-again' }

interface HardState {
  readonly term: Term
  readonly vote: MemberId
}

export class ReplicaVotes {
  readonly #votes: ActorId
  readonly #group: RaftGroupKey
  #isRead = false
  /** The correlation id of the newest request. */
  #correlation = 0
  /** Whether the retry timer is set. */
  #mustRetry = false
  /** The term and vote that are waiting to become durable. */
  #unsaved: HardState | undefined
  /** Whether a request has failed, and no term and vote have been saved since. */
  isFailing = false

  constructor (votes: ActorId, group: RaftGroupKey) {
    this.#votes = votes
    this.#group = group
  }

  read (out: Outbox): void {
    this.#correlation = out.ask<ReadVote>(this.#votes, { kind: 'read-vote', group: this.#group }, deadlineMs)
  }

  /**
   * Records that the vote store has replied with the saved term and vote.
   * @returns whether it is the first reply
   */
  wasRead (): boolean {
    const isFirst = !this.#isRead
    this.#isRead = true
    return isFirst
  }

  save (state: HardState, out: Outbox): void {
    this.#unsaved = state
    this.#correlation = out.ask<SaveVote>(this.#votes, { kind: 'save-vote', group: this.#group, ...state }, deadlineMs)
  }

  /** @returns whether the newest term and vote are now durable */
  wasSaved ({ correlation, term, vote, saved }: VoteSaved, out: Outbox): boolean {
    // A reply with another term or vote belongs to an earlier request, possibly from before this actor restarted.
    if (saved && this.#unsaved?.term === term && this.#unsaved.vote === vote) {
      this.#unsaved = undefined
      this.isFailing = false
      return true
    }
    this.failed(correlation, out)
    return false
  }

  /**
   * Schedules a retry. Only the newest request is retried, with a single timer, so that retries do not multiply however
   * long the store takes.
   */
  failed (correlation: number, out: Outbox): void {
    if (correlation !== this.#correlation || this.#mustRetry || (this.#isRead && this.#unsaved === undefined)) return
    this.#mustRetry = true
    this.isFailing = this.#unsaved !== undefined
    out.timer(retryMs, votesAgain)
  }

  again (out: Outbox): void {
    this.#mustRetry = false
    if (!this.#isRead) this.read(out)
    else if (this.#unsaved !== undefined) this.save(this.#unsaved, out)
  }
}
