/** What a partition understands and answers. Offsets are safe integers; error codes are Kafka's numbers (0: none). */
import { undeliverable, type Message, type Reply, type Request } from '../../runtime/actor.ts'
import type { LogConfig, ReadPlan } from '../../log/log.ts'
import type { TimestampPlan } from '../../log/timestamp-search.ts'
import type { DelayProblem } from '../../base/domain/delay-problem.ts'
import type { ActorId } from '../../base/domain/ids.ts'
import type { DedupConfig } from './deduplication.ts'
import type { HalfPoll, HalfPollEnd, PendingRequest } from './pending-messages.ts'

export type * from './pending-messages.ts'

/** Appends one record batch. Answered with {@link Appended} once the batch is committed (`acks` -1), on the leader's own disk (1), or at once (0). */
export interface Append extends Request {
  readonly kind: 'append'
  /** -1 all, 1 leader, 0 nobody waits: the answer then only gives the credit back. */
  readonly acks: number
  /** One record batch as it came; the leader may write its largest timestamp anew. Borrowed: valid only inside `receive`. */
  readonly records: Uint8Array
  /** Headers delay their messages, whatever the topic's settings say. Only with `acks` -1. */
  readonly delays?: boolean
  /** Its messages are half messages, see `pending/half-terms.ts`. Only with `acks` -1. */
  readonly prepares?: boolean
  /** Under which transactional id the producer writes; left out: it has none, and a batch of a transaction is refused. Such a batch is answered as with `acks` -1. */
  readonly transaction?: {
    readonly id: string
    /** The partition need not take part yet: its first batch makes it. */
    readonly adds: boolean
  } | undefined
}

export interface Appended extends Reply {
  readonly kind: 'appended'
  readonly errorCode: number
  /** What was wrong with a delayed message; left out or 0: nothing. */
  readonly problem?: DelayProblem
  /** With a problem: which message has it, by its place in the batch; -1 or left out: no single one. Clients send the others again. */
  readonly badRecord?: number
  /** -1 with an error. */
  readonly baseOffset: number
  /** Messages of the batch that deduplication has left out. */
  readonly duplicateCount?: number
  /** -1 unless the topic's timestamps are the broker's. */
  readonly logAppendTimeMs: number
  readonly logStartOffset: number
}

/**
 * Asks where the bytes from `offset` on lie. Answered once with {@link Fetched}: as soon as something that clients may read ends
 * above `beyond`, or at once with an error; an {@link Unwatch} forgets it unanswered.
 */
export interface Fetch extends Request {
  readonly kind: 'fetch'
  readonly offset: number
  readonly bytesMax: number
  /** The leader epoch the client believes in, -1 for none. */
  readonly leaderEpoch: number
  /** -1: answer at once, with whatever there is. */
  readonly beyond: number
  /** A follower may answer, with what lies below the high watermark that it knows. Left out: the leader alone. */
  readonly replicaOk?: boolean
  /** The epoch of the last record that the client has; -1 or left out: it does not say. */
  readonly lastFetchedEpoch?: number
  /** The client wants nothing of transactions that were aborted, or may still be. */
  readonly committedOnly?: boolean
}

export interface Fetched extends Reply {
  readonly kind: 'fetched'
  readonly errorCode: number
  readonly highWatermark: number
  /** Exclusive: the outcome of all transactions below is certain. Who reads with `committedOnly` is shown no more. */
  readonly lastStableOffset: number
  readonly logStartOffset: number
  /** Where to read, null for nothing. Its `memory`, when there, is borrowed: valid only inside `receive`. */
  readonly plan: ReadPlan | null
  /** The client's log left this one: the largest epoch up to its `lastFetchedEpoch` that there is here, and where it ends. There is no plan then. */
  readonly diverging?: { readonly epoch: number, readonly endOffset: number } | null
}

/** Forgets a fetch that waits. Not answered; one that was answered already is no harm. */
export interface Unwatch extends Message {
  readonly kind: 'unwatch'
  readonly replyTo: ActorId
  readonly correlation: number
}

/** Special values of {@link ListOffset.timestamp}, as on the wire. */
export const offsetQuery = { latest: -1, earliest: -2, maxTimestamp: -3, earliestLocal: -4, latestTiered: -5 } as const

export interface ListOffset extends Request {
  readonly kind: 'list-offset'
  /** Milliseconds since 1970, or one of {@link offsetQuery}. */
  readonly timestamp: number
  readonly leaderEpoch: number
  /** As {@link Fetch.committedOnly}. */
  readonly committedOnly?: boolean
}

export interface ListedOffset extends Reply {
  readonly kind: 'listed-offset'
  readonly errorCode: number
  /** -1 when no record is that young. */
  readonly offset: number
  readonly leaderEpoch: number
  /** When set, the answer lies in the files: the asker's thread searches them. */
  readonly plan: TimestampPlan | null
}

/** Asks where the epoch ended. Answered with {@link EpochEnded}. */
export interface EpochEnd extends Request {
  readonly kind: 'epoch-end'
  readonly leaderEpoch: number
  readonly currentLeaderEpoch: number
}

export interface EpochEnded extends Reply {
  readonly kind: 'epoch-ended'
  readonly errorCode: number
  readonly leaderEpoch: number
  readonly endOffset: number
}

/** Deletes everything below `offset` (exclusive end). -1: up to the high watermark. */
export interface DeleteRecords extends Request {
  readonly kind: 'delete-records'
  readonly offset: number
}

export interface RecordsDeleted extends Reply {
  readonly kind: 'records-deleted'
  readonly errorCode: number
  readonly logStartOffset: number
}

/** Asks which idempotent producers it remembers. Answered with {@link ProducersDescribed}. */
export interface DescribeProducers extends Request {
  readonly kind: 'describe-producers'
}

export interface ProducersDescribed extends Reply {
  readonly kind: 'producers-described'
  readonly errorCode: number
  readonly producers: readonly DescribedProducer[]
}

export interface DescribedProducer {
  readonly producerId: number
  readonly producerEpoch: number
  readonly lastSequence: number
  /** Of its newest batch or marker, milliseconds since 1970. */
  readonly lastTimestamp: number
  /** In which the coordinator of its last transaction led; -1: none has ended here. */
  readonly coordinatorTerm: number
  /** Where its open transaction begins; -1: it has none. */
  readonly transactionStart: number
}

/**
 * Aborts what the producer has open, if no coordinator knows that transaction any more. Answered with {@link TransactionAborted} when that is
 * committed, or with an error: the transaction is still open, it was committed, or a coordinator did not answer.
 */
export interface AbortTransaction extends Request {
  readonly kind: 'abort-transaction'
  readonly producerId: number
  readonly epoch: number
  /** The asker knows of markers up to this term of the coordinator. */
  readonly coordinatorTerm: number
}

export interface TransactionAborted extends Reply {
  readonly kind: 'transaction-aborted'
  readonly errorCode: number
}

/** Asks how large the replica is. Answered with {@link LogDescribed}. */
export interface DescribeLog extends Request {
  readonly kind: 'describe-log'
}

export interface LogDescribed extends Reply {
  readonly kind: 'log-described'
  readonly errorCode: number
  readonly bytes: number
  /** Offsets between the end of its log and the high watermark that it knows. */
  readonly lag: number
}

/** From the controller of this broker: the topic's settings have changed. */
export interface PartitionConfigured extends Message {
  readonly kind: 'partition-configured'
  readonly config: Readonly<Record<string, string>>
}

export interface PartitionConfig extends LogConfig {
  /** Bytes of the largest batch, `max.message.bytes`. */
  readonly batchBytesMax: number
  /** Voters that must hold a batch before acks=all is answered, `min.insync.replicas`. */
  readonly minInsyncReplicas: number
  /** How far a record's timestamp may lie ahead of the broker's clock and behind it, `message.timestamp.after.max.ms` and `before`. */
  readonly timestampAfterMaxMs: number
  readonly timestampBeforeMaxMs: number
  /** Whether what a client's batch holds is looked at. */
  readonly checkRecords: boolean
  /** Whether the headers of a message can delay it, `ringmq.delay`. True only where the cluster's feature level allows pending messages. */
  readonly delaysByHeaders: boolean
  /** Longest delay of a message, inclusive, `ringmq.delay.max`. */
  readonly delayMsMax: number
  /** Messages that may be pending in one partition, `ringmq.pending.max`. */
  readonly pendingRowsMax: number
  /** When the producers of a half message are asked first, `ringmq.half.timeout.ms`. */
  readonly halfTimeoutMs: number
  /** How long they are given for an answer, `ringmq.half.check.interval.ms`. */
  readonly halfCheckMs: number
  /** After so many checks an operator decides, `ringmq.half.check.max`. */
  readonly halfChecksMax: number
  /** Which messages are left out when they come again, `ringmq.dedup`; left out: none. Only where the cluster's feature level allows it. */
  readonly dedup?: DedupConfig | undefined
}

export type PartitionRequest =
  Append |
  Fetch |
  Unwatch |
  ListOffset |
  EpochEnd |
  DeleteRecords |
  DescribeProducers |
  AbortTransaction |
  DescribeLog |
  PendingRequest |
  HalfPoll |
  HalfPollEnd

/** What wants an answer, unlike the end of a wait. */
export type RequestWithReply = Exclude<PartitionRequest, Unwatch | HalfPollEnd>
export const expectsReply = (request: PartitionRequest): request is RequestWithReply =>
  request.kind !== 'unwatch' && request.kind !== 'half-poll-end'

/** What a request that is refused is answered with, besides the error. */
const rejections = {
  append: { kind: 'appended', baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1 },
  fetch: { kind: 'fetched', highWatermark: -1, lastStableOffset: -1, logStartOffset: -1, plan: null },
  'list-offset': { kind: 'listed-offset', offset: -1, leaderEpoch: -1, plan: null },
  'epoch-end': { kind: 'epoch-ended', leaderEpoch: -1, endOffset: -1 },
  'delete-records': { kind: 'records-deleted', logStartOffset: -1 },
  'describe-producers': { kind: 'producers-described', producers: [] },
  'abort-transaction': { kind: 'transaction-aborted' },
  'describe-log': { kind: 'log-described', bytes: 0, lag: 0 },
  'pending-command': { kind: 'pending-reply', messages: [] },
  'pending-list': {
    kind: 'pending-listed',
    pending: 0,
    pendingBytes: 0,
    delivered: 0,
    cancelled: 0,
    failed: 0,
    nextDueMs: -1,
    messages: []
  },
  'half-list': { kind: 'half-listed', prepared: 0, inDoubt: 0, messages: [] },
  'half-poll': { kind: 'half-polled', messages: [], records: new Uint8Array(0) }
}

/** Returns the answer of a partition that does not do what it is asked. What only partitions of internal topics are asked is undeliverable. */
export function rejection ({ kind, correlation }: RequestWithReply, errorCode: number): Reply {
  if (!(kind in rejections)) return undeliverable(correlation, 'restarting')
  const reply: Reply & { readonly errorCode: number } = { ...rejections[kind], correlation, errorCode }
  return reply
}
