/**
 * The messages between the members of a Raft group. Any message may be lost, duplicated, delayed or reordered, so the
 * receiver judges it by `term` and by its own log. Offsets are Raft indexes, and ends are exclusive.
 *
 * A late or duplicate message is safe for these reasons:
 * - `pre-vote` changes no term or vote. `pre-voted` counts only in its round, so a delayed yes deposes no leader.
 * - `vote` gets the same response again, because the one vote of a term is on disk. `voted` counts once per member.
 * - `append-entries` is compared with the entries that exist, and commits nothing beyond what was compared.
 * - `entries-appended` only raises the acknowledged offset. A stale rejection costs at most one probe.
 * - `heartbeat` repeats facts, and a follower with a different log ignores its request to sleep.
 * - `heartbeat-response` at worst causes a probe, and confirms no read that began after its heartbeat.
 * - `reset-log` is only acknowledged by a follower that has the offset, below which everything is committed.
 * - `timeout-now` starts an ordinary election, and is void in a later term. Its seal stays true for the whole term.
 */
import type { MemberId, Offset, Term } from '../../base/ids.ts'

interface Between {
  readonly from: MemberId
  readonly to: MemberId
  /** The sender's term. In `pre-vote` and in a granted `pre-voted`, the term that the election would start. */
  readonly term: Term
}

/** Asks whether the receiver would vote for the sender. Changes no term or vote. The response is {@link PreVoted}. */
export interface PreVote extends Between {
  readonly kind: 'pre-vote'
  /** Numbers the sender's attempts, from 1 to 65535 and then from 1 again; 0 if it only looks for a leader. */
  readonly round: number
  readonly lastTerm: Term
  readonly endOffset: Offset
}

export interface PreVoted extends Between {
  readonly kind: 'pre-voted'
  /** The `round` of the {@link PreVote} that this message answers. */
  readonly round: number
  readonly granted: boolean
}

/** Requests a vote. The response is {@link Voted}, sent once the vote is durable. */
export interface Vote extends Between {
  readonly kind: 'vote'
  readonly lastTerm: Term
  readonly endOffset: Offset
  /** Whether the leader asked for this election. If so, even a member that has just heard from the leader votes. */
  readonly transfer: boolean
}

export interface Voted extends Between {
  readonly kind: 'voted'
  readonly granted: boolean
}

/**
 * Identifies one version of the old part of a compacted log, in which tombstones may have been removed. A follower must
 * copy that whole part from one version, or it could get a value and miss the tombstone that deletes it.
 */
export interface CompactionGeneration {
  /** Compaction may have removed tombstones (records that delete a key) before this offset. Never 0. */
  readonly purgeTo: Offset
  /** Identifies this version of the compacted log. A follower may mix two leaders' batches only if their ids match. */
  readonly id: number
}

/**
 * Carries batches from `offset` on. The response is {@link EntriesAppended}, sent once they are durable, or at once if
 * the logs do not match.
 */
export interface AppendEntries extends Between {
  readonly kind: 'append-entries'
  /** The offset of the first batch. */
  readonly offset: Offset
  /** The term of the entry before `offset`; 0 at offset 0. */
  readonly previousTerm: Term
  /** The offset after the last batch. Equals `offset` in a probe, which carries no batches. */
  readonly endOffset: Offset
  /** The term of all the batches, since a message never spans terms; 0 in a probe. */
  readonly entryTerm: Term
  readonly highWatermark: Offset
  /** Consecutive whole batches, stamped with offset and term. The bytes are valid only while the message is handled. */
  readonly batches: readonly Uint8Array[]
  /**
   * The version of the leader's compacted log. Set only if the batches begin where tombstones may have been removed.
   */
  readonly edition?: CompactionGeneration
  /** Says that `highWatermark` covers all earlier commits, although the leader has committed nothing in its term. */
  readonly isEstablished?: true
}

export interface EntriesAppended extends Between {
  readonly kind: 'entries-appended'
  readonly rejected: boolean
  /**
   * How far the follower's log is durable and matches the leader's (exclusive). In a rejection, this field instead says
   * where the term `hintTerm` ends in the follower's log.
   */
  readonly endOffset: Offset
  /**
   * The follower's log matches the leader's below this offset, durable or not. In a rejection, the `offset` of the
   * rejected message.
   */
  readonly offset: Offset
  /**
   * In a rejection, the newest term in the follower's log that is at most the request's `previousTerm`; 0 if there is
   * none.
   */
  readonly hintTerm: Term
  /**
   * True if the follower cannot vote, or could not after a restart, because it may have lost acknowledged log entries.
   * Always false in a rejection.
   */
  readonly amnesia: boolean
}

/** Tells a follower that the leader is alive. The response is {@link HeartbeatResponse}. */
export interface Heartbeat extends Between {
  readonly kind: 'heartbeat'
  /** The leader's high watermark, capped at the offset that the follower has acknowledged. */
  readonly highWatermark: Offset
  /** How far the leader has sent its log to this follower. If the follower has less by now, messages were lost. */
  readonly sentEnd: Offset
  /** The number of the leader's latest check that a majority still follows it (Raft's ReadIndex); 0 if none. */
  readonly readRound: number
  /**
   * Whether the follower may stop its election timer, because the group is idle and the leader stops its heartbeats.
   */
  readonly quiesce: boolean
}

export interface HeartbeatResponse extends Between {
  readonly kind: 'heartbeat-response'
  readonly sentEnd: Offset
  readonly endOffset: Offset
  readonly readRound: number
}

/**
 * Tells a follower whose log ends before the leader's log starts to discard its log and continue at `offset`, like
 * Raft's InstallSnapshot. The response is {@link EntriesAppended} for that offset.
 */
export interface ResetLog extends Between {
  readonly kind: 'reset-log'
  readonly offset: Offset
  /** The term of the entry before `offset`. */
  readonly previousTerm: Term
  readonly highWatermark: Offset
  /** The snapshot of the state that results from the log below `offset`. Raft does not interpret these bytes. */
  readonly state: Uint8Array
}

/** Tells the target of a leadership transfer to start an election at once. */
export interface TimeoutNow extends Between {
  readonly kind: 'timeout-now'
  /** Says that the leader's log is committed up to this offset, and ends here for the rest of its term. */
  readonly sealedEnd?: Offset
}

export type RaftMessage =
  PreVote |
  PreVoted |
  Vote |
  Voted |
  AppendEntries |
  EntriesAppended |
  Heartbeat |
  HeartbeatResponse |
  ResetLog |
  TimeoutNow
