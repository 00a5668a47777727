/** What a replica asks of the votes: what was durable when it started, and then to save each new term and vote. It asks until there is an answer. */
import type { Message } from '../base/effect.ts'
import type { ActorId, RaftGroupKey, MemberId, Term } from '../base/domain/ids.ts'
import type { Outbox } from '../runtime/actor.ts'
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
  /** Of the newest question. */
  #correlation = 0
  /** A timer is set after which it is asked again. */
  #mustRetry = false
  /** What is to be durable next, while it is not. */
  #unsaved: HardState | undefined

  constructor (votes: ActorId, group: RaftGroupKey) {
    this.#votes = votes
    this.#group = group
  }

  read (out: Outbox): void {
    this.#correlation = out.ask<ReadVote>(this.#votes, { kind: 'read-vote', group: this.#group }, deadlineMs)
  }

  /** The answer has come. @returns whether it is the first one */
  wasRead (): boolean {
    const isFirst = !this.#isRead
    this.#isRead = true
    return isFirst
  }

  save (state: HardState, out: Outbox): void {
    this.#unsaved = state
    this.#correlation = out.ask<SaveVote>(this.#votes, { kind: 'save-vote', group: this.#group, ...state }, deadlineMs)
  }

  /** @returns whether what was to be saved is durable now */
  wasSaved ({ correlation, term, vote, saved }: VoteSaved, out: Outbox): boolean {
    // Another than what is wanted now: it was asked for before that, or by an earlier life of this actor.
    if (saved && this.#unsaved?.term === term && this.#unsaved.vote === vote) {
      this.#unsaved = undefined
      return true
    }
    this.failed(correlation, out)
    return false
  }

  /** Only the newest question is asked again, and by one timer: so that there is one at a time however long it takes. */
  failed (correlation: number, out: Outbox): void {
    if (correlation !== this.#correlation || this.#mustRetry || (this.#isRead && this.#unsaved === undefined)) return
    this.#mustRetry = true
    out.timer(retryMs, votesAgain)
  }

  again (out: Outbox): void {
    this.#mustRetry = false
    if (!this.#isRead) this.read(out)
    else if (this.#unsaved !== undefined) this.save(this.#unsaved, out)
  }
}
