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
import type { TopicId } from '../../base/ids.ts'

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
   * The producer id and epoch before this entry. A producer that still uses them may have missed the response, so it is
   * sent the new ones again. Null if no earlier ones are accepted any more.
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
   * The producer epoch (version number) for the commit or abort records, after which partitions reject lower epochs.
   * Those records carry the producer id from before this entry, not that of `next`.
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
 * Records that every partition of the transaction has stored its commit or abort. This entry is left out if a `joined`
 * or `producer` entry for the same transactional id follows, because those imply the same.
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
  /** The id's last activity when it was found to be expired. If it has been used since then, it is not removed. */
  readonly at: number
}

export type TransactionEntry =
  ProducerInitialized |
  PartitionsJoined |
  TransactionEnding |
  TransactionEnded |
  ProducerGone
