/** ListOffsets, OffsetForLeaderEpoch, DeleteRecords and DescribeProducers: the offsets and producers of partitions. */
import { type DamageSeen, offsetQuery } from '../../../../actors/partition/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { ResponseOf } from '../../../../protocol/api.ts'
import type { describeProducers } from '../../../../protocol/apis/describe-producers.ts'
import type { Handler } from '../../request-context.ts'
import { askPartitions } from '../ask-partitions.ts'

/** The first ListOffsets version that supports each special timestamp. */
const firstVersion: Readonly<Record<number, number>> = {
  [offsetQuery.latest]: 0,
  [offsetQuery.earliest]: 0,
  [offsetQuery.maxTimestamp]: 7,
  [offsetQuery.earliestLocal]: 8,
  [offsetQuery.latestTiered]: 9,
  [offsetQuery.earliestPendingUpload]: 11
}

/** The timestamp codes that ask for a partition's start or end. They yield 0 if it never had records. */
const boundaries: readonly number[] = [offsetQuery.latest, offsetQuery.earliest, offsetQuery.earliestLocal]

/** Returns the offset of a timestamp, of the start or of the end in each partition. */
export const handleListOffsets: Handler<'listOffsets'> = (
  exchange,
  { topics, isolationLevel, confirmsLeader, acceptsStale },
  context
) => {
  askPartitions(exchange, context, {
    topics,
    problem: ({ timestamp }) =>
      timestamp >= 0 || exchange.version >= (firstVersion[timestamp] ?? Infinity)
        ? ErrorCode.NONE
        : ErrorCode.UNSUPPORTED_VERSION,
    request: ({ timestamp, currentLeaderEpoch, datedOffset, countsFrom, countsTo }) => ({
      kind: 'list-offset',
      timestamp,
      leaderEpoch: currentLeaderEpoch,
      committedOnly: isolationLevel === 1,
      confirmsLeader,
      acceptsStale,
      datedOffset,
      countsFrom,
      countsTo
    }),
    emptyResult: ({ index }) => ({
      index,
      errorCode: ErrorCode.NONE as number,
      timestamp: -1,
      offset: -1,
      leaderEpoch: -1
    }),
    ofEmpty: ({ timestamp }, result) => {
      if (boundaries.includes(timestamp)) result.offset = 0
    },
    onReply: ({ errorCode, offset, leaderEpoch, plan, timestamp = -1, messages, bytesRead }, result, done, actor) => {
      // Before version 5, clients give up on OFFSET_NOT_AVAILABLE, so they get another error on which they retry.
      result.errorCode = errorCode === ErrorCode.OFFSET_NOT_AVAILABLE && exchange.version < 5
        ? ErrorCode.LEADER_NOT_AVAILABLE
        : errorCode
      result.leaderEpoch = leaderEpoch
      result.offset = offset
      result.timestamp = timestamp
      if (messages !== undefined) Object.assign(result, { messages, bytesRead })
      if (plan === null) return done()
      context.reader.findTimestamp(plan, (error, found, damagedAt) => {
        if (damagedAt !== undefined) context.gateway.tell<DamageSeen>(actor, { kind: 'damage-seen', offset: damagedAt })
        if (error !== undefined) result.errorCode = ErrorCode.KAFKA_STORAGE_ERROR
        if (found !== undefined) {
          result.offset = found.offset
          result.timestamp = found.timestamp
          result.leaderEpoch = found.leaderEpoch
        }
        done()
      })
    }
  })
  return true
}

/** Returns the offset at which a leader's term (epoch) ended. Consumers use it to detect a truncated log. */
export const handleOffsetForLeaderEpoch: Handler<'offsetForLeaderEpoch'> = (exchange, { topics }, context) => {
  askPartitions(exchange, context, {
    topics,
    request: ({ leaderEpoch, currentLeaderEpoch }) => ({ kind: 'epoch-end', leaderEpoch, currentLeaderEpoch }),
    emptyResult: ({ index }) => ({ index, errorCode: ErrorCode.NONE as number, leaderEpoch: -1, endOffset: -1 }),
    onReply: ({ errorCode, leaderEpoch, endOffset }, result, done) => {
      Object.assign(result, { errorCode, leaderEpoch, endOffset })
      done()
    }
  })
  return true
}

/** Returns the idempotent producers that each partition remembers, and their open transactions. */
export const handleDescribeProducers: Handler<'describeProducers'> = (exchange, request, context) => {
  type PartitionResult = ResponseOf<typeof describeProducers>['topics'][number]['partitions'][number]
  askPartitions(exchange, context, {
    topics: request.topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map(index => ({ index }))
    })),
    request: () => ({ kind: 'describe-producers' }),
    emptyResult: ({ index }): { -readonly [K in keyof PartitionResult]: PartitionResult[K] } => ({
      index,
      errorCode: ErrorCode.NONE,
      activeProducers: []
    }),
    // Kafka's tool for hanging transactions scans all topics, so internal ones return an empty list, not an error.
    ofEmpty: () => {},
    onReply: ({ errorCode, producers }, result, done) => {
      result.errorCode = errorCode
      result.activeProducers = producers.map(({ transactionStart, coordinatorTerm, ...producer }) => ({
        ...producer,
        coordinatorEpoch: coordinatorTerm,
        currentTxnStartOffset: transactionStart
      }))
      done()
    }
  })
  return true
}

/** Deletes the records below an offset. */
export const handleDeleteRecords: Handler<'deleteRecords'> = (exchange, { topics, onlyFreesSpace }, context) => {
  askPartitions(exchange, context, {
    topics,
    request: ({ offset }) => ({ kind: 'delete-records', offset, onlyFreesSpace }),
    emptyResult: ({ index }) => ({ index, errorCode: ErrorCode.NONE as number, lowWatermark: -1 }),
    onReply: ({ errorCode, logStartOffset }, result, done) => {
      result.errorCode = errorCode
      result.lowWatermark = logStartOffset
      done()
    }
  })
  return true
}
