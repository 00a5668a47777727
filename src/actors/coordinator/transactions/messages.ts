/**
 * The messages of a transaction coordinator: its requests and replies, its requests to participants, and its timer.
 * They are plain data, because they also travel to other threads and brokers.
 *
 * `errorCode` is a value of `ErrorCode`, or 0 for none. The coordinator replies with the newest error code that fits,
 * and the protocol layer translates it into one that the client's version knows.
 */
import {
  type Guarded,
  integerOf,
  isAmount,
  isBoolean,
  isCount,
  isText,
  listOf,
  oneOf,
  type Shape,
  shapeOf
} from '../../../base/encoding/guards.ts'
import { type Declared, isErrorCode, isTopicId, reply, request } from '../../../replication/replica/declared.ts'
import type { Message, Reply, ReplyTo, Request } from '../../../runtime/actor.ts'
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

/** Longer lists are rejected, because no broker ever sends this many elements. */
const listMax = 100_000
const isPartitions = listOf(integerOf(0, 2 ** 31 - 1), listMax)
const isParticipant = (value: unknown): value is Participants[number] =>
  Array.isArray(value) && value.length === 2 && isTopicId(value[0]) && isPartitions(value[1])
const isParticipants = listOf(isParticipant, listMax)

const identity = { producerId: isCount, epoch: integerOf(0, 2 ** 15 - 1) }

type FromProducer = Shape<typeof fromProducer>
const fromProducer = {
  ...identity,
  transactionalId: (value: unknown): value is string => isText(value) && value !== '',
  /**
   * The monotonic time in milliseconds when the client's connection was opened. If the producer has since used a newer
   * connection, the request is a delayed one, and must not affect the transaction that is open now. The value is 0 when
   * a partition sends the request on behalf of a produced batch, because the partition detects delayed batches itself.
   */
  connection: isCount
}

export type TransactionMarker = Guarded<typeof isMarker>
const isMarker = shapeOf({
  ...identity,
  /** The transaction's sequence number within its transactional id. */
  number: isCount,
  isCommit: isBoolean,
  /** The term in which the coordinator leads. */
  coordinatorTerm: integerOf(1)
})

const transactionJoined = reply('transaction-joined', {
  errorCode: isErrorCode,
  /** The transaction's sequence number within its transactional id. */
  number: isCount,
  /** The requested partitions that are not in the transaction and were not added to it. This is not an error. */
  missing: isParticipants
})
const outcomeKnown = reply('outcome-known', {
  errorCode: isErrorCode,
  /** `unknown` means that this coordinator has no such producer. */
  outcome: oneOf('unknown', 'open', 'committed', 'aborted'),
  /** The transaction's sequence number within its transactional id, or 0 if the outcome is `unknown`. */
  number: isCount,
  /** If the transaction has ended, the producer epoch to write into its commit or abort record. */
  markerEpoch: integerOf(-1, 2 ** 15 - 1)
})
const markersWritten = reply('markers-written', {
  /**
   * One error code per marker, in request order. The code is 0 when that marker, or that of a later transaction of the
   * same producer, is committed.
   */
  errorCodes: listOf(isErrorCode, listMax)
})

/** The requests between participants and coordinators, which may be on different brokers. */
export const remoteTransactionRequests = {
  /**
   * Adds partitions to the transaction, or only verifies that they are in it. The reply is sent when all of them are in
   * the transaction, or when it is known which are not.
   */
  'join-transaction': request(transactionJoined, {
    ...fromProducer,
    topics: isParticipants,
    /** Whether to add the partitions. If false, the request only verifies that they are participants. */
    adds: isBoolean,
    /** How long the request may wait for the end of the last transaction, and for other requests of the same id. */
    waitMs: isAmount
  }),
  /**
   * Sent to all coordinators by a partition leader that cannot tell whether one of its open transactions has ended. The
   * reply is sent once a majority has confirmed the coordinator's leadership.
   */
  'find-outcome': request(outcomeKnown, identity),
  /**
   * Asks a partition's leader to write the commit or abort records (markers) that end transactions. Each marker is
   * written only once, so duplicate and late requests are harmless.
   */
  'write-markers': request(markersWritten, { markers: listOf(isMarker, listMax) })
}

export type JoinTransaction = Declared<typeof remoteTransactionRequests, 'join-transaction'>
export type TransactionJoined = ReplyTo<JoinTransaction>
export type FindOutcome = Declared<typeof remoteTransactionRequests, 'find-outcome'>
export type OutcomeKnown = ReplyTo<FindOutcome>
export type WriteMarkers = Declared<typeof remoteTransactionRequests, 'write-markers'>
export type MarkersWritten = ReplyTo<WriteMarkers>

/**
 * Requests a producer id and epoch (the id's version number), like Kafka's InitProducerId. Any open transaction is
 * aborted first.
 *
 * A new producer instance sends a `producerId` of -1, which locks out all other instances. An existing instance sends
 * its current `producerId` and `epoch`.
 */
export interface InitProducer extends Request<ProducerReady>, FromProducer {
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
 * Commits or aborts a transaction. The reply, {@link TransactionDecided}, is sent once the decision is committed. The
 * commit or abort records are written to the transaction's partitions afterwards.
 */
export interface EndTransaction extends Request<TransactionDecided>, FromProducer {
  readonly kind: 'end-transaction'
  readonly isCommit: boolean
  /** Whether the producer gets a new epoch (its id's version number) for the next transaction. The reply has it. */
  readonly raisesEpoch: boolean
}
export interface TransactionDecided extends Reply, Identity {
  readonly kind: 'transaction-decided'
  readonly errorCode: number
}

export interface DescribeTransactions extends Request<TransactionsDescribed> {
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
export interface ListTransactions extends Request<TransactionsListed> {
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
