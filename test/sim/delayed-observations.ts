/** What clients of a topic with delayed messages were told, as the invariants hear of it. */
import type { PendingStatus } from '../../src/protocol/domain/pending-status.ts'

/**
 * One message; no two of a run have the same number. It is told when it is sent, and changes with what its producer is
 * answered.
 */
export interface DelayedMessage {
  readonly number: number
  /** Cluster and partition. */
  readonly place: string
  /** It has a header that delays it. */
  readonly isDelayed: boolean
  /** '': it has none. */
  readonly ownId: string
  /** Undefined: nobody knows whether the broker has it. */
  isStored: boolean | undefined
  /** Since when that is known. */
  storedMs: number
  /** In its id; -1: its producer was not told. */
  offset: number
}

/** What a batch of an idempotent producer was answered with; it may be sent and answered again. */
export interface PutResponse {
  readonly place: string
  readonly producerId: number
  readonly baseSequence: number
  readonly baseOffset: number
}

/** The state of a message that is no client's guess: it was asked for. */
export interface DelayedResponse {
  readonly message: DelayedMessage
  readonly state: PendingStatus
  readonly sentMs: number
  readonly respondedMs: number
  /** See {@link HalfDecided.mayBeForgotten}. */
  readonly mayBeForgotten: boolean
}

/** When all is over. */
export interface DelayedEnd {
  readonly message: DelayedMessage
  /** How often a reader of the whole partition got it. */
  readonly reads: number
  /** It was pending after the last client had asked for anything, and before the reader came to its end. */
  readonly isListed: boolean
  /** Retention was faster than the reader, who did not get all that was delivered. */
  readonly mayBeExpired: boolean
}

/** One half message; no two of a partition have the same number. It changes with what its producer is answered. */
export interface HalfMessage {
  readonly number: number
  /** Cluster and partition. */
  readonly place: string
  /** In its id; -1: its producer was not told. */
  offset: number
}

/** The answer to a commit or a rollback. */
export interface HalfDecided {
  readonly half: HalfMessage
  readonly state: PendingStatus
  readonly deliveredOffset: number
  /**
   * It was named by its transaction, which is forgotten with its slot; or old files are removed, by retention or a
   * deletion of records, and a replica that had to begin its log anew knows nothing of what ended before.
   */
  readonly mayBeForgotten: boolean
}

/** When all is over. */
export interface HalfEnd {
  readonly half: HalfMessage
  /** How often a reader of the whole partition got it. */
  readonly reads: number
  /** See {@link DelayedEnd.mayBeExpired}. */
  readonly mayBeExpired: boolean
}
