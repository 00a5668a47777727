/** The interfaces that Raft needs from its host: a view of the log, and a way to send messages and write to disk. */
import type { MemberId, Offset, Term } from '../../base/ids.ts'
import type { Configuration } from './configuration.ts'
import type { CompactionGeneration, RaftMessage } from './messages.ts'

/** Whole batches from one term. They point into the log's memory, so use them only in the call that requested them. */
export interface Entries {
  readonly pieces: readonly Uint8Array[]
  readonly bytes: number
  readonly endOffset: Offset
}

/** The in-memory view of the log. An appended entry is visible immediately, before it is durable. */
export interface RaftLog {
  readonly startOffset: Offset
  readonly endOffset: Offset
  /** The log is durable below this offset. */
  readonly durableEnd: Offset
  /** The term of the entry before `endOffset`; 0 if the log was never written. */
  readonly lastTerm: Term
  /** Whether the log accepts appends. It does not during a truncation or while the disk is full. */
  readonly writable: boolean
  /** Whether a full disk prevents appends. The log is intact, so the member can still read it and be the leader. */
  readonly full: boolean
  /** Whether the log is full, but accepts a truncation or a reset now. */
  readonly canShrink?: boolean
  /** Whether such a log can afford a snapshot of this size; by default it can. */
  canReset?(snapshotBytes: number): boolean
  /** Returns the term at `offset`. Also works for `startOffset - 1`; other offsets outside the log give undefined. */
  termAt(offset: Offset): Term | undefined
  /**
   * Finds the log's latest term up to and including `term`, and returns it with the offset where it ends. Returns
   * undefined if all known terms are newer.
   */
  epochEnd(term: Term): { readonly term: Term, readonly endOffset: Offset } | undefined
  /**
   * Returns batches from `[offset, endOffset)`: about `bytesMax` bytes, but at least one batch. Returns undefined if
   * they are not in memory.
   */
  entries(offset: Offset, endOffset: Offset, bytesMax: number): Entries | undefined
}

export interface LogSnapshot {
  /** A committed offset at or above the log's start. */
  readonly offset: Offset
  /** The encoded state that replaces the log entries below `offset`. */
  readonly state: Uint8Array
}

/** The links between brokers, which watch liveness once for all groups. Safety depends on nothing here. */
export interface RaftLinks {
  /** The members that are reported down. Raft reads them at its start, and then follows {@link Raft.peerStatus}. */
  readonly down: ReadonlySet<MemberId>
  /** Whether a leader may send fewer heartbeats, because all its followers rely on the links. */
  readonly allRely: boolean
  /** Whether consumers may read from followers, which then need each high watermark soon. */
  readonly hasFollowerReads: boolean
  /** Takes one retry from the link's budget, or returns false if that is spent for now. */
  mayRetry(to: MemberId): boolean
  windowTo?(member: MemberId): LargeAppends
  /** Takes a place in the queue of campaigns, and returns the ticks to wait for it. */
  queueCampaign(): number
}

/** The capacity of one link for large appends, which all groups share. */
export interface LargeAppends {
  hasCapacity(): boolean
  /** Called before `sender` counts the append. Returns the time, for {@link acknowledged}. */
  sending(sender: InflightLoad): number
  acknowledged(bytes: number, sentAt: number): void
}

/** A live view of what a leader has in flight to one follower. */
export interface InflightLoad {
  readonly bytes: number
  readonly hasLarge: boolean
}

export interface RaftIo {
  /** Undefined for a group that watches liveness with its own heartbeats and timers while it is awake. */
  readonly links?: RaftLinks | undefined
  /** Sends a message, which may be lost. Its bytes are valid only within the call. */
  send(message: RaftMessage): void
  /**
   * Makes term and vote durable, then calls {@link Raft.persisted}. Raft may call this again before the save completes,
   * and the newer values then supersede these.
   */
  persist(term: Term, vote: MemberId): void
  /**
   * Identifies which compacted version of the leader's log holds the batches from `offset` on, so that a follower does
   * not mix versions. Returns undefined if compaction cannot have removed tombstones there.
   */
  compactionGeneration(offset: Offset): CompactionGeneration | undefined
  /**
   * Whether the follower may append batches from this version of a compacted log. If not, it drops them as if they had
   * been lost.
   */
  accepts(generation: CompactionGeneration | undefined): boolean
  /**
   * Appends the batches, skipping offsets below `from`, which is the log end. `from` can fall inside a batch only if
   * that batch is a placeholder for offsets that compaction removed.
   */
  append(batches: readonly Uint8Array[], from: Offset): void
  /** Appends one of Raft's own control batches in the current term, and returns its offset. */
  appendLeaderChange(): Offset
  appendConfiguration(configuration: Configuration): Offset
  /** Reports that the leader has another log entry at `offset`, although this member considers its own committed. */
  diverged(offset: Offset): void
  /** Truncates the log at `end`. The log is not writable until the truncation completes. */
  truncate(end: Offset): void
  /** Whether replication to this follower is throttled for now. The leader asks again after each response. */
  isThrottled?(to: MemberId): boolean
  /**
   * Whether a follower that keeps up should get its new batches later, together with others. The host then has the
   * leader replicate again. Unlike a throttle, this does not count as the follower's lag.
   */
  holds?(to: MemberId): boolean
  /** Whether the member is about to close, and may not return. Its followers must then keep their timers running. */
  isClosing?(): boolean
  /**
   * Returns how many bytes the next message to a follower may have. After 0, the host has the leader replicate again.
   * @param memoryBytes  the size of the batches that are due, or undefined if they must be read from disk
   */
  admit?(to: MemberId, memoryBytes: number | undefined): number
  /**
   * Reads batches for a follower from disk, then calls {@link Raft.loaded}. There is one read at a time per follower
   * and term. A read from an earlier term may still complete, so the follower checks that the batches have the term
   * that the message claims.
   */
  load(to: MemberId, offset: Offset, endOffset: Offset, bytesMax: number): void
  /** Returns the snapshot to send in `reset-log` when a follower needs log entries that have been deleted here. */
  snapshot(): LogSnapshot
  /** Replaces the log with an empty one that starts at `offset`. The log is not writable until the reset completes. */
  reset(offset: Offset, previousTerm: Term, state: Uint8Array): void
  /**
   * Whether a marker file still says that this member may have lost log entries. While that file exists, a restart
   * would stop the member from voting, even if the member has caught up by now.
   */
  isLogLossMarked(): boolean
  /** Whether the leader may now begin to remove itself from the voters. If not, it asks again at each heartbeat. */
  mayLeave?(): boolean
  /** Whether a transfer may seal the log. A member obeys a seal even without this. */
  readonly maySeal?: boolean | undefined
  /** Whether a member's broker should lead only if no other can. This is a hint, and safety does not depend on it. */
  readonly isUnfit?: ((member: MemberId) => boolean) | undefined
  /** Whether this member should lead only if no other can, for a reason that the others do not know. */
  avoidsLeadership?(): boolean
  /** Returns a uniformly distributed number in [0, 1). */
  random(): number
}
