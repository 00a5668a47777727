/** The options of one member of a Raft group. */
import type { MemberId, Offset, Term } from '../../base/ids.ts'
import type { Configurations } from './configurations.ts'
import type { InSyncSet } from './in-sync.ts'
import type { RaftLog, RaftIo } from './io.ts'
import type { LogEnd } from './log-end.ts'

export interface RaftTiming {
  readonly heartbeatTicks: number
  /** The election timeout. A member without a leader waits a random 1 to 2 times this long, then starts an election. */
  readonly electionTicks: number
  /**
   * If true, a leader that hears no majority for `electionTicks` steps down, and a member that hears a leader votes for
   * no other candidate.
   */
  readonly checkQuorum: boolean
}

export interface RaftLimits {
  /** The limits on bytes and messages in flight to one follower; see {@link Inflights}. */
  readonly inflightBytesMax: number
  readonly inflightMessagesMax: number
  /** The size limit of one message to a follower. */
  readonly messageBytesMax: number
}

export interface RaftOptions {
  readonly self: MemberId
  readonly log: RaftLog
  readonly io: RaftIo
  readonly configurations: Configurations
  /**
   * The last saved term, or the term of the last log entry if that is higher. The log can be ahead, because entries may
   * reach the disk before the new term is saved.
   */
  readonly term: Term
  readonly vote: MemberId
  /** The offset after the last entry known to be committed. With a single voter, all durable entries are committed. */
  readonly highWatermark: Offset
  readonly timing: RaftTiming
  readonly limits: RaftLimits
  readonly inSync?: InSyncSet
  /** Whether the log has lost (`surely`) or may have lost (`maybe`) acknowledged entries; see {@link LogLossGuard}. */
  readonly logLoss?: 'maybe' | 'surely' | undefined
  /** Where the log ended that was `surely` lost, if that is known. The member has acknowledged nothing beyond it. */
  readonly lostEnd?: LogEnd | undefined
  /** The members that the controller has assigned to the group; see {@link Raft.intendedMembers}. Empty by default. */
  readonly intendedMembers?: readonly MemberId[]
}

/** What a leader knows of its term when it begins, or goes on after a move. */
export interface LeaderStart {
  readonly termStart: Offset
  /** The rounds of ReadIndex go on, or a late response to an earlier round would confirm a new read. */
  readonly readRound: number
  readonly hasInherited: boolean
}

/** The role that a member keeps through a move; see handover.ts. It is valid for one start only. */
export interface RaftHandover {
  /** The term and the vote are durable. */
  readonly term: Term
  readonly vote: MemberId
  readonly leader: MemberId
  readonly endOffset: Offset
  readonly highWatermark: Offset
  readonly inSync: readonly MemberId[]
  readonly role: LeaderStart | { readonly verified: Offset, readonly isAsleep: boolean }
}
