/**
 * What the coordinator of a transaction is asked, what it asks the transaction's participants, and the timers it sets for itself. Only plain
 * data, as it also goes to other threads and brokers.
 *
 * `errorCode` is a number of `ErrorCode`, 0 for none. The coordinator answers with the newest error that fits; who speaks with the client
 * turns it into one that the client's version knows.
 */
import type { Message, Reply, Request } from '../../runtime/actor.ts'
import type { Identity, Participants } from './transaction-entry.ts'

export type { Identity, Participants } from './transaction-entry.ts'

export type TransactionState =
  'Empty' |
  'Ongoing' |
  'PrepareCommit' |
  'PrepareAbort' |
  'CompleteCommit' |
  'CompleteAbort'

/** What every request of a producer says. */
interface FromProducer extends Request, Identity {
  readonly transactionalId: string
  /**
   * When the client's connection was opened, in monotonic milliseconds. What comes over an older one than the id's newest is late, and must not
   * touch the transaction that is open by now. 0: a partition asks for a batch, and has its own ways to tell.
   */
  readonly connection: number
}

/** Asks for an identity; an open transaction is aborted first. Answered with {@link ProducerReady}. */
export interface InitProducer extends FromProducer {
  readonly kind: 'init-producer'
  /** With `producerId` -1 a new instance asks, which fences the others; else one that has this identity. */
  readonly timeoutMs: number
}
export interface ProducerReady extends Reply, Identity {
  readonly kind: 'producer-ready'
  readonly errorCode: number
}

/** Answered with {@link TransactionJoined} when all these partitions are participants, or when it is known which are not. */
export interface JoinTransaction extends FromProducer {
  readonly kind: 'join-transaction'
  readonly topics: Participants
  /** False: they must be participants already. */
  readonly adds: boolean
  /** How long it may wait for the end of the last transaction, and for other requests of the same id. */
  readonly waitMs: number
}
export interface TransactionJoined extends Reply {
  readonly kind: 'transaction-joined'
  readonly errorCode: number
  /** Of the transaction. */
  readonly number: number
  /** These are no participants, and were not made any: that is no error. */
  readonly missing: Participants
}

/** Commits or aborts. Answered with {@link TransactionDecided} when that is certain; the participants get their markers after that. */
export interface EndTransaction extends FromProducer {
  readonly kind: 'end-transaction'
  readonly isCommit: boolean
  /** Its producer goes on with a new epoch, which the answer names. */
  readonly raisesEpoch: boolean
}
export interface TransactionDecided extends Reply, Identity {
  readonly kind: 'transaction-decided'
  readonly errorCode: number
}

/**
 * From the leader of a partition that has an open transaction, of which it cannot tell whether it has ended: asked of all coordinators.
 * Answered with {@link OutcomeKnown} once others have confirmed that the coordinator leads.
 */
export interface FindOutcome extends Request, Identity {
  readonly kind: 'find-outcome'
}
export interface OutcomeKnown extends Reply {
  readonly kind: 'outcome-known'
  readonly errorCode: number
  /** `unknown`: this coordinator has no such producer. */
  readonly outcome: 'unknown' | 'open' | 'committed' | 'aborted'
  /** Of the transaction; 0 where it is unknown. */
  readonly number: number
  /** Of its markers, if it has ended. */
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
  /** -1: none is open. */
  readonly startedAt: number
  readonly topics: Participants
}

/** An empty filter lets everything pass. */
export interface ListTransactions extends Request {
  readonly kind: 'list-transactions'
  readonly states: readonly string[]
  readonly producerIds: readonly number[]
  /** Only those that have been open for longer; -1: all. */
  readonly openForMs: number
}
export interface TransactionsListed extends Reply {
  readonly kind: 'transactions-listed'
  readonly errorCode: number
  readonly transactions: ReadonlyArray<
    { readonly transactionalId: string, readonly producerId: number, readonly state: TransactionState }
  >
}

/** To the leader of a participant. Answered with {@link MarkersWritten}. Doubled and late ones do no harm: a marker counts once for its number. */
export interface WriteMarkers extends Request {
  readonly kind: 'write-markers'
  readonly markers: readonly TransactionMarker[]
}
export interface TransactionMarker extends Identity {
  /** Counts the transactions of an id. */
  readonly number: number
  readonly isCommit: boolean
  /** The term in which the coordinator leads. */
  readonly coordinatorTerm: number
}
/** Of each marker in the order of the question: 0 when it, or one with a higher number, is committed. */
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
export type TransactionMessage = TransactionRequest | TransactionTimer

const kinds: { readonly [Kind in TransactionMessage['kind']]: true } = {
  'init-producer': true,
  'join-transaction': true,
  'end-transaction': true,
  'find-outcome': true,
  'describe-transactions': true,
  'list-transactions': true,
  'transaction-timer': true
}

export function isTransactionMessage (message: Message): message is TransactionMessage {
  return Object.hasOwn(kinds, message.kind)
}
