/**
 * Produce and Fetch requests, with record batches as opaque bytes. Readers that keep fetching use a session instead;
 * see `reader/fetch-session.ts`.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import { fetch } from '../../protocol/apis/fetch.ts'
import { produce } from '../../protocol/apis/produce.ts'
import { zeroUuid } from '../../protocol/schema.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import type { Connection } from './connection.ts'
import { type Isolation, isolationLevels } from './isolation.ts'

const produceVersions = { byName: 9, byId: 13 }
export const fetchVersions = { byName: 12, byId: 13 }

/** One topic of a request or response. The API's version decides whether the name or the id identifies it. */
export interface TopicPart<Partition> {
  readonly name: string
  readonly topicId: string
  readonly partitions: readonly Partition[]
}

export interface ProduceResult {
  /** The number of the partition. */
  readonly index: number
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly baseOffset: number
  /** The number of messages that the topic's deduplication dropped; 0 unless the request asked for the count. */
  readonly duplicateCount?: number
  /** What the batch's `signals` have found, by the index of their record. */
  readonly matches?: readonly number[] | null
  /** The messages that caused the error, by their index in the batch. */
  readonly recordErrors: ReadonlyArray<{ readonly batchIndex: number }>
}

export interface ProduceOptions {
  readonly acks: number
  readonly timeoutMs: number
  readonly transactionalId?: string | undefined
  /** The Produce version. From version 12 on, a partition joins the transaction implicitly with its first batch. */
  readonly version?: number
  readonly countsDuplicates?: boolean
}

/**
 * Sends at most one batch to each partition. With acks=0 there is no response, and the result is undefined.
 * @param topics  either all or none have a topic id. With ids, the broker rejects batches for a recreated topic.
 */
export function produceBatches (
  connection: Connection,
  options: ProduceOptions,
  topics: ReadonlyArray<TopicPart<{ readonly index: number, readonly records: Uint8Array }>>
): Promise<{ readonly topics: ReadonlyArray<TopicPart<ProduceResult>> } | undefined> {
  const { acks, timeoutMs, transactionalId = null, countsDuplicates = false } = options
  const { version = topics[0]!.topicId === zeroUuid ? produceVersions.byName : produceVersions.byId } = options
  const request = { transactionalId, acks, timeoutMs, countsDuplicates, topics }
  if (acks === 0) return connection.tell(produce, version, request) as Promise<undefined>
  return connection.request(produce, version, request, acks === -1)
}

/** Like {@link produceBatches}, for one batch. */
export async function produceBatch (
  connection: Connection,
  options: ProduceOptions & { readonly topic: string, readonly partition: number },
  records: Uint8Array
): Promise<ProduceResult | undefined> {
  const topics = [{ name: options.topic, topicId: zeroUuid, partitions: [{ index: options.partition, records }] }]
  return (await produceBatches(connection, options, topics))?.topics[0]?.partitions[0]
}

export interface FetchPosition {
  readonly partition: number
  readonly offset: number
  /** The leader epoch of the batch before `offset`, so that the broker can tell that it has lost that batch. */
  readonly epoch?: number
}

export interface FetchedPartition {
  readonly topic: string
  readonly partition: number
  readonly errorCode: number
  /** Record batches. The first may begin below the requested offset, and the last may be truncated. */
  readonly records: Uint8Array
  /** How far the client may read. For a read-committed fetch, this offset stops at the first open transaction. */
  readonly readableEnd: number
  /** The follower to which the leader redirects the client, or -1. */
  readonly readReplica: number
  /** If the log contradicts the fetch's leader epoch, the end of the last epoch that both may share. Otherwise -1. */
  readonly sharedEnd: number
  /** With CORRUPT_MESSAGE, the offset after the damaged batch, or -1. */
  readonly damagedEnd: number
}

export interface FetchLimits {
  readonly maxWaitMs: number
  readonly maxBytes: number
  readonly partitionMaxBytes: number
  /** `read-uncommitted` by default. */
  readonly isolation?: Isolation | undefined
  /** The client's rack. If it is set, a follower may serve the fetch, and the leader may redirect to one. */
  readonly rackId?: string
}

export const noRecords = new Uint8Array(0)

/**
 * Fetches from one partition, without a fetch session.
 * @throws BrokerError  also THROTTLING_QUOTA_EXCEEDED, for the empty response to a client that is over its quota
 */
export async function fetchPartition (
  connection: Connection,
  topic: string,
  position: FetchPosition,
  limits: FetchLimits
): Promise<FetchedPartition> {
  const { errorCode, partitions: [fetched] } = await fetchBatches(connection, topic, [position], limits)
  check(errorCode)
  if (fetched !== undefined) return fetched
  throw new BrokerError(ErrorCode.THROTTLING_QUOTA_EXCEEDED, 'the client has exceeded its consumer_byte_rate')
}

/**
 * Fetches from partitions of one topic, without a fetch session. The first partition that has data returns at least one
 * batch, even if that batch exceeds the size limits.
 */
export async function fetchBatches (
  connection: Connection,
  topic: string,
  positions: readonly FetchPosition[],
  limits: FetchLimits
): Promise<{ errorCode: number, partitions: FetchedPartition[] }> {
  const { partitionMaxBytes, isolation } = limits
  const requested = positions.map(({ partition, offset, epoch = -1 }) => ({
    index: partition,
    fetchOffset: offset,
    lastFetchedEpoch: epoch,
    partitionMaxBytes
  }))
  const { errorCode, topics } = await connection.request(fetch, fetchVersions.byName, {
    ...fetchFields(limits),
    topics: [{ name: topic, partitions: requested }]
  })
  const partitions = topics.flatMap(({ partitions }) => partitions.map(one => fetchedPartition(topic, one, isolation)))
  return { errorCode, partitions }
}

/** Returns the fields of a Fetch request that concern all its partitions. */
export const fetchFields = ({ maxWaitMs, maxBytes, isolation = 'read-uncommitted', rackId = '' }: FetchLimits) => ({
  maxWaitMs,
  minBytes: 1,
  maxBytes,
  isolationLevel: isolationLevels[isolation],
  rackId
})

/** Reads one partition of a Fetch response. */
export function fetchedPartition (
  topic: string,
  fetched: ResponseToRead<typeof fetch>['topics'][number]['partitions'][number],
  isolation: Isolation | undefined
): FetchedPartition {
  const { index: partition, errorCode, records, abortedTransactions, highWatermark, lastStableOffset } = fetched
  if ((abortedTransactions?.length ?? 0) > 0) {
    throw new BrokerError(
      ErrorCode.UNSUPPORTED_VERSION,
      'the broker is not RingMQ: its fetch response includes aborted messages, which this client cannot filter'
    )
  }
  const sharedEnd = fetched.divergingEpoch?.endOffset ?? -1
  return {
    topic,
    partition,
    // The log lacks the batch that the client has read last, so the offset no longer means the same place.
    errorCode: sharedEnd >= 0 ? ErrorCode.OFFSET_OUT_OF_RANGE : errorCode,
    records: records ?? noRecords,
    readableEnd: isolation === 'read-committed' ? lastStableOffset : highWatermark,
    readReplica: fetched.preferredReadReplica,
    sharedEnd,
    damagedEnd: fetched.damagedEnd
  }
}
