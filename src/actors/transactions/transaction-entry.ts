/**
 * What the log of a partition of `__transactions` holds: who may write under a transactional id, and how far its newest transaction is.
 * Plain data, stored as MessagePack; the format is for ever. Every entry says what holds from then on, so that replaying one twice changes
 * nothing. Topics are named by id, moments are milliseconds since 1970.
 *
 * ```
 *   producer ──▶ joined ──▶ joined ──▶ ending ──▶ (markers in all participants) ──▶ ended, or the next joined
 * ```
 */
import type { TopicId } from '../../base/domain/ids.ts'

/** Who writes: the epoch tells a producer from those that had its id before. */
export interface Identity {
  readonly producerId: number
  readonly epoch: number
}

/** Partitions that a transaction writes to, of topics and of `__consumer_offsets`. */
export type Participants = ReadonlyArray<readonly [topic: TopicId, partitions: readonly number[]]>

/** This identity counts from now on. There is no transaction. */
export interface ProducerInitialized extends Identity {
  readonly kind: 'producer'
  readonly id: string
  /** Whoever asks with this one gets the present one again: it may not have heard of it. Null: all earlier ones are fenced. */
  readonly previous: Identity | null
  /** How long a transaction may stay open. */
  readonly timeoutMs: number
  readonly at: number
}

/** With a number above the last one a new transaction begins, and the last one has ended everywhere; with the same one, the transaction gets more participants. */
export interface PartitionsJoined {
  readonly kind: 'joined'
  readonly id: string
  readonly number: number
  readonly topics: Participants
  readonly at: number
}

/** Why a transaction ends. */
export type EndCause =
  /** Its producer said so. */
  'asked' |
  /** It was open for too long. */
  'timeout' |
  /** Somebody asked for an identity. */
  'replaced'

/** The outcome stands. All participants get a marker. */
export interface TransactionEnding {
  readonly kind: 'ending'
  readonly id: string
  readonly number: number
  readonly isCommit: boolean
  readonly cause: EndCause
  /** What the markers carry, with the producer id that counted before. */
  readonly markerEpoch: number
  /** Counts from now on. Null: a new producer id is needed, which whoever asks for an identity next gets. */
  readonly next: Identity | null
  /** As in {@link ProducerInitialized}. */
  readonly previous: Identity | null
  readonly at: number
}

/** All participants have their marker. The next `joined` or `producer` says the same, so this is written only when none of them comes. */
export interface TransactionEnded {
  readonly kind: 'ended'
  readonly id: string
  readonly number: number
  readonly at: number
}

/** Nobody has used the id for long. */
export interface ProducerGone {
  readonly kind: 'gone'
  readonly id: string
  /** The last sign of life that the expiry judged by: an id that has shown another one since stays. */
  readonly at: number
}

export type TransactionEntry =
  ProducerInitialized |
  PartitionsJoined |
  TransactionEnding |
  TransactionEnded |
  ProducerGone
