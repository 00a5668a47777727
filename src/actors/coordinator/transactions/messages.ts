/**
 * The messages of a transaction coordinator: its requests and replies, its requests to participants, and its timer.
 * They are plain data, because they also travel to other threads and brokers.
 *
 * `errorCode` is a value of `ErrorCode`, or 0 for none. The coordinator replies with the newest error code that fits,
 * and the protocol layer translates it into one that the client's version knows.
 */
import type { Message, Reply, Request } from '../../../runtime/actor.ts'
import type { MeasureQuotas } from '../../common/quota-messages.ts'
import type { Identity, Participants } from './transaction-entry.ts'

export type { Identity, Participants } from './transaction-entry.ts'

export type TransactionState =
  'Empty' |
  'Ongoing' |
  'PrepareCommit' |
  'PrepareAbort' |
  'CompleteCommit' |
  'CompleteAbort'

interface FromProducer extends Request, Identity {
  readonly transactionalId: string
  /**
   * The monotonic time in milliseconds when the client's connection was opened. If the producer has since used a newer
   * connection, the request is a delayed one, and must not affect the transaction that is open now. The value is 0 when
   * a partition sends the request on behalf of a produced batch, because the partition detects delayed batches itself.
   */
  readonly connection: number
}

/**
 * Requests a producer id and epoch (the id's version number), like Kafka's InitProducerId. Any open transaction is
 * aborted first. The reply is {@link ProducerReady}.
 *
 * A new producer instance sends a `producerId` of -1, which locks out all other instances. An existing instance sends
 * its current `producerId` and `epoch`.
 */
export interface InitProducer extends FromProducer {
  readonly kind: 'init-producer'
  /** How long the producer's transactions may stay open. */
  readonly timeoutMs: number
  /**
   * Whether the client is known to still use this connection. If so, the check for delayed requests from old
   * connections applies to this request only while a transaction is open.
   */
  readonly isConnectionLive?: boolean
}
export interface ProducerReady extends Reply, Identity {
  readonly kind: 'producer-ready'
  readonly errorCode: number
}

/**
 * Adds partitions to the transaction, or only verifies that they are in it. The reply, {@link TransactionJoined}, is
 * sent when all of them are in the transaction, or when it is known which are not.
 */
export interface JoinTransaction extends FromProducer {
  readonly kind: 'join-transaction'
  readonly topics: Participants
  /** Whether to add the partitions. If false, the request only verifies that they are participants. */
  readonly adds: boolean
  /** How long the request may wait for the end of the last transaction, and for other requests of the same id. */
  readonly waitMs: number
}
export interface TransactionJoined extends Reply {
  readonly kind: 'transaction-joined'
  readonly errorCode: number
  /** The transaction's sequence number within its transactional id. */
  readonly number: number
  /** The requested partitions that are not in the transaction and were not added to it. This is not an error. */
  readonly missing: Participants
}

/**
 * Commits or aborts a transaction. The reply, {@link TransactionDecided}, is sent once the decision is committed. The
 * commit or abort records are written to the transaction's partitions afterwards.
 */
export interface EndTransaction extends FromProducer {
  readonly kind: 'end-transaction'
  readonly isCommit: boolean
  /** Whether the producer gets a new epoch (its id's version number) for the next transaction. The reply has it. */
  readonly raisesEpoch: boolean
}
export interface TransactionDecided extends Reply, Identity {
  readonly kind: 'transaction-decided'
  readonly errorCode: number
}

/**
 * Sent to all coordinators by a partition leader that cannot tell whether one of its open transactions has ended. The
 * reply, {@link OutcomeKnown}, is sent once a majority has confirmed the coordinator's leadership.
 */
export interface FindOutcome extends Request, Identity {
  readonly kind: 'find-outcome'
}
export interface OutcomeKnown extends Reply {
  readonly kind: 'outcome-known'
  readonly errorCode: number
  /** `unknown` means that this coordinator has no such producer. */
  readonly outcome: 'unknown' | 'open' | 'committed' | 'aborted'
  /** The transaction's sequence number within its transactional id, or 0 if the outcome is `unknown`. */
  readonly number: number
  /** If the transaction has ended, the producer epoch to write into its commit or abort record. */
  readonly markerEpoch: number
}

export interface DescribeTransactions extends Request {
  readonly kind: 'describe-transactions'
  readonly transactionalIds: readonly string[]
}
export interface TransactionsDescribed extends Reply {
  readonly kind: 'transactions-described'
  readonly transactions: readonly DescribedTransaction[]
}
export interface DescribedTransaction extends Identity {
  readonly transactionalId: string
  readonly errorCode: number
  readonly state: TransactionState
  readonly timeoutMs: number
  /** When the transaction began, in milliseconds since 1970, or -1 if none is open, committing or aborting. */
  readonly startedAt: number
  readonly topics: Participants
}

/** Lists the transactions that match the filters. An empty filter matches all. */
export interface ListTransactions extends Request {
  readonly kind: 'list-transactions'
  readonly states: readonly string[]
  /** Matches only transactions that have been open for longer than this; -1 matches all. */
  readonly openForMs: number
}
export interface TransactionsListed extends Reply {
  readonly kind: 'transactions-listed'
  readonly errorCode: number
  readonly transactions: ReadonlyArray<
    { readonly transactionalId: string, readonly producerId: number, readonly state: TransactionState }
  >
}

/**
 * Asks a partition's leader to write the commit or abort records (markers) that end transactions. The reply is
 * {@link MarkersWritten}. Each marker is written only once, so duplicate and late requests are harmless.
 */
export interface WriteMarkers extends Request {
  readonly kind: 'write-markers'
  readonly markers: readonly TransactionMarker[]
}
export interface TransactionMarker extends Identity {
  /** The transaction's sequence number within its transactional id. */
  readonly number: number
  readonly isCommit: boolean
  /** The term in which the coordinator leads. */
  readonly coordinatorTerm: number
}
/**
 * The reply to {@link WriteMarkers}, with one error code per commit or abort marker, in request order. The code is 0
 * when that marker, or that of a later transaction of the same producer, is committed.
 */
export interface MarkersWritten extends Reply {
  readonly kind: 'markers-written'
  readonly errorCodes: readonly number[]
}

/** The coordinator's own timer, for its earliest deadline. */
export interface TransactionTimer extends Message {
  readonly kind: 'transaction-timer'
}

export type TransactionRequest =
  InitProducer |
  JoinTransaction |
  EndTransaction |
  FindOutcome |
  DescribeTransactions |
  ListTransactions
export type TransactionReply =
  ProducerReady |
  TransactionJoined |
  TransactionDecided |
  OutcomeKnown |
  TransactionsDescribed |
  TransactionsListed
export type TransactionMessage = TransactionRequest | MeasureQuotas | TransactionTimer

const kinds: { readonly [Kind in TransactionMessage['kind']]: true } = {
  'init-producer': true,
  'join-transaction': true,
  'end-transaction': true,
  'find-outcome': true,
  'describe-transactions': true,
  'list-transactions': true,
  'measure-quotas': true,
  'transaction-timer': true
}

export function isTransactionMessage (message: Message): message is TransactionMessage {
  return Object.hasOwn(kinds, message.kind)
}
