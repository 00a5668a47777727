/**
 * The log entries of a partition of `__transactions`. They record the owner of each transactional id and the progress
 * of its newest transaction.
 *
 * Entries are plain data stored as MessagePack, and the format must stay readable forever. Each entry states absolute
 * values, so replaying it twice changes nothing. Topics are named by id, and times are milliseconds since 1970.
 *
 * ```
 *   producer ──▶ joined ──▶ joined ──▶ ending ──▶ (markers in all participants) ──▶ ended, or the next joined
 * ```
 */
import type { TopicId } from '../../../base/ids.ts'

/** Identifies a producer. The epoch distinguishes it from earlier holders of the same producer id. */
export interface Identity {
  readonly producerId: number
  readonly epoch: number
}

/** The partitions that a transaction writes to, in user topics and in `__consumer_offsets`. */
export type Participants = ReadonlyArray<readonly [topic: TopicId, partitions: readonly number[]]>

/** Makes this producer id and epoch the owner of the transactional id, with no transaction open. */
export interface ProducerInitialized extends Identity {
  readonly kind: 'producer'
  readonly id: string
  /**
   * The producer id and epoch that are being replaced, or null if no earlier pair is accepted any more. A producer that
   * still uses this pair may have missed the response, so it is sent the new pair again.
   */
  readonly previous: Identity | null
  /** How long a transaction may stay open. */
  readonly timeoutMs: number
  readonly at: number
}

/**
 * Adds partitions to a transaction. A `number` above the id's last one begins a new transaction, and implies that the
 * previous one has ended in all its partitions. The same `number` extends the open transaction.
 */
export interface PartitionsJoined {
  readonly kind: 'joined'
  readonly id: string
  readonly number: number
  readonly topics: Participants
  readonly at: number
}

/** Why a transaction ends. */
export type EndCause =
  /** The producer requested it. */
  'asked' |
  /** The transaction timed out. */
  'timeout' |
  /** A producer initialized the transactional id (InitProducerId) while the transaction was open. */
  'replaced'

/** Records the decision to commit or abort a transaction, which is then written to each of its partitions. */
export interface TransactionEnding {
  readonly kind: 'ending'
  readonly id: string
  readonly number: number
  readonly isCommit: boolean
  readonly cause: EndCause
  /**
   * The producer epoch (version number) to put in the commit or abort records. A partition that has such a record
   * rejects lower epochs. The records carry the transaction's own producer id, even if `next` has another.
   */
  readonly markerEpoch: number
  /**
   * The producer id and epoch (the id's version number) that own the transactional id from now on. Null if the epoch
   * has reached its maximum, in which case the next requester gets a new producer id.
   */
  readonly next: Identity | null
  /** The producer id and epoch before `next`, kept to recognize retries. Null if no earlier one is accepted. */
  readonly previous: Identity | null
  readonly at: number
}

/**
 * Records that every partition of the transaction has stored its commit or abort. It is not written if the
 * transactional id gets a `joined` or `producer` log entry first, because either one implies that the transaction
 * ended.
 */
export interface TransactionEnded {
  readonly kind: 'ended'
  readonly id: string
  readonly number: number
  readonly at: number
}

/** Removes a transactional id that has been unused for a long time. */
export interface ProducerGone {
  readonly kind: 'gone'
  readonly id: string
  /** The time of last use that the expiry check saw. If the id has been used again since, it is not removed. */
  readonly at: number
}

export type TransactionEntry =
  ProducerInitialized |
  PartitionsJoined |
  TransactionEnding |
  TransactionEnded |
  ProducerGone
