/** The requests and replies of the actor that stores Raft terms and votes. */
import type { Reply, Request } from '../../runtime/actor.ts'
import type { RaftGroupKey, MemberId, Term } from '../../base/ids.ts'

/** Requests a group's last durable term and vote. The reply is {@link VoteRead}. */
export interface ReadVote extends Request {
  readonly kind: 'read-vote'
  readonly group: RaftGroupKey
}

export interface VoteRead extends Reply {
  readonly kind: 'vote-read'
  /** 0 if no term was ever saved. */
  readonly term: Term
  /** 0 if no vote was cast in that term. */
  readonly vote: MemberId
  /** Whether the store was damaged, so that a later term or vote may have been lost. */
  readonly isUnsure: boolean
}

/**
 * Makes a term and vote durable, and only then replies with {@link VoteSaved}. The requests of one group are saved in
 * arrival order.
 */
export interface SaveVote extends Request {
  readonly kind: 'save-vote'
  readonly group: RaftGroupKey
  readonly term: Term
  readonly vote: MemberId
}

export interface VoteSaved extends Reply {
  readonly kind: 'vote-saved'
  readonly term: Term
  readonly vote: MemberId
  /** False if the term and vote could not be made durable. */
  readonly saved: boolean
}

export type VotesRequest = ReadVote | SaveVote
