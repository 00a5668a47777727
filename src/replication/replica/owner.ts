/** What a replica and the actor that owns it exchange. */
import type { MemberId, Offset } from '../../base/ids.ts'
import type { LogMessage } from '../../storage/log/log.ts'
import type { TurnEnd, Undeliverable } from '../../runtime/actor.ts'
import type { LogLossMessage } from './log-loss.ts'
import type { CreditGranted } from './catch-up/catch-up.ts'
import type { EntriesLoaded } from './catch-up/follower-reads.ts'
import type { LingerDue } from './linger.ts'
import type { PeerStatus, RaftIn } from './link-messages.ts'
import type { RaftTick } from './pacing/ticker.ts'
import type { VoteRead, VoteSaved } from './vote-messages.ts'
import type { VotesAgain } from './vote-requests.ts'

/**
 * The messages that the replica handles. Its owner passes every message that it does not know to
 * {@link Replica.receive}.
 */
export type ReplicaMessage =
  LogMessage |
  VoteRead |
  VoteSaved |
  TurnEnd |
  Undeliverable |
  RaftIn |
  PeerStatus |
  RaftTick |
  LingerDue |
  VotesAgain |
  EntriesLoaded |
  CreditGranted |
  LogLossMessage

/**
 * The listener for a replica's replicated batches and truncations. A leader's own appends are not reported, since the
 * owner makes them.
 */
export interface ReplicaOwner {
  /**
   * Called when a follower has appended a batch from the leader. The bytes are borrowed, and the batch may still be
   * truncated.
   */
  appended(batch: Uint8Array): void
  /** Called when the log was truncated or reset, and now ends at `end`. */
  truncated(end: Offset): void
}

export interface MemberProgress {
  readonly member: MemberId
  /** The exclusive end of the member's durable log. */
  readonly endOffset: Offset
  readonly inSync: boolean
}
