/** Helpers for the common requests of tests at the protocol level. retries.ts says which errors they outwait. */
import { isControllerRefusal } from '../../src/protocol/domain/refusal-texts.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import type { ResponseToRead } from '../../src/protocol/api.ts'
import { createTopics } from '../../src/protocol/apis/create-topics.ts'
import { deleteTopics } from '../../src/protocol/apis/delete-topics.ts'
import { fetch } from '../../src/protocol/apis/fetch.ts'
import { listOffsets } from '../../src/protocol/apis/list-offsets.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import { produce } from '../../src/protocol/apis/produce.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchHeaderBytes,
  isControl,
  nextOffsetOf,
  recordCountOf
} from '../../src/protocol/record/record-batch.ts'
import { buildBatch, type BatchInput, readRecords } from '../../src/protocol/record/records.ts'
import { poll, until } from '../support/until.ts'
import type { RawClient } from '../support/raw-client.ts'
import { countRequest, createdTopics, fromLeader, topicKey, willPass } from './retries.ts'

export type ProducedPartition = ResponseToRead<typeof produce>['topics'][number]['partitions'][number]
export type FetchedPartition = ResponseToRead<typeof fetch>['topics'][number]['partitions'][number]
export type FetchResponse = ResponseToRead<typeof fetch>

/**
 * Repeats a change, because on a busy machine the controller may move at any time, or miss heartbeats and take brokers
 * for dead. `mayBeRepeated` says that an earlier attempt has an unknown outcome.
 */
async function fromController<Result extends { errorCode: number, errorMessage: string | null }> (
  send: () => Promise<Result>
): Promise<Result & { mayBeRepeated: boolean }> {
  let mayBeRepeated = false
  const result = await poll(send, ({ errorCode, errorMessage }) => {
    if (errorCode !== ErrorCode.NOT_CONTROLLER) return !/majority of their brokers/.test(errorMessage ?? '')
    mayBeRepeated ||= !isControllerRefusal(errorMessage)
    return false
  })
  return { ...result, mayBeRepeated }
}

/** @returns the topic's id */
export async function createTopic (
  client: RawClient,
  name: string,
  partitions = 1,
  config: Readonly<Record<string, string>> = {}
): Promise<string> {
  const configs = Object.entries(config).map(([name, value]) => ({ name, value }))
  const topics = [{ name, numPartitions: partitions, replicationFactor: -1, configs }]
  const { errorCode, errorMessage, topicId, mayBeRepeated } = await fromController(async () =>
    (await client.call(createTopics, 7, { topics, timeoutMs: 30_000 })).topics[0]!
  )
  if (errorCode === ErrorCode.TOPIC_ALREADY_EXISTS && mayBeRepeated) return await whenLed(client, name)
  if (errorCode !== 0) throw new Error(`topic ${name}: error ${errorCode} ${errorMessage ?? ''}`)
  createdTopics.add(topicKey(client, name))
  return topicId
}

/** The threads of a broker learn of a new topic one by one, and long polls and sessions are not retried. */
export async function createTopicFor (clients: readonly RawClient[], topic: string, partitions = 1): Promise<void> {
  await createTopic(clients[0]!, topic, partitions)
  for (const client of clients) {
    await until(async () => partitionsOf(await fetchFrom(client, [{ topic }])).get(`${topic}/0`)!.errorCode === 0)
  }
}

/** @returns the error code */
export async function deleteTopic (client: RawClient, name: string): Promise<number> {
  createdTopics.delete(topicKey(client, name))
  const { errorCode, mayBeRepeated } = await fromController(async () =>
    (await client.call(deleteTopics, 6, { topics: [{ name }], timeoutMs: 30_000 })).topics[0]!
  )
  return errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && mayBeRepeated ? ErrorCode.NONE : errorCode
}

/** One date keeps equal batches equal. */
export const batchTimestampMs = Date.now()

/** A batch of these values, or of what `more` says. */
export function batchOf (values: readonly string[], more: Partial<BatchInput> = {}): Uint8Array {
  return buildBatch({ records: values.map(value => ({ value })), timestamp: batchTimestampMs, ...more })
}

export interface ProduceOptions {
  readonly version?: number
  readonly acks?: number
  readonly topicId?: string
}

/**
 * Repeats a connection's first batch for a partition once, when the broker has begun to serve that. Later errors reach
 * the test, which may be about them. A deposed leader may have stored a batch that it refuses, so the log must lack its
 * records. No other batch may have followed, so the order stays.
 */
export async function append (...request: Parameters<typeof appendOnce>): Promise<ProducedPartition> {
  const [client, topic, partition, records] = request
  const isOnly = countRequest(client, `append ${topic}/${partition}`)
  const response = await appendOnce(...request)
  if (records === null || !isOnly() || !await willPass(client, topic, partition, response.errorCode)) return response
  const sent = Buffer.from(records.subarray(batchHeaderBytes))
  const stored = await batchesOf(client, topic, partition)
  const isMissing = stored?.every(batch => !sent.equals(batch.subarray(batchHeaderBytes))) === true
  return isMissing && isOnly() ? await appendOnce(...request) : response
}

/** For tests about the error of the first batch, and for loads that record every attempt. */
export async function appendOnce (
  client: RawClient,
  topic: string,
  partition: number,
  records: Uint8Array | null,
  { version = 9, acks = -1, topicId }: ProduceOptions = {}
): Promise<ProducedPartition> {
  const named = topicId === undefined ? { name: topic } : { topicId }
  const response = await client.call(produce, version, {
    acks,
    timeoutMs: 30_000,
    topics: [{ ...named, partitions: [{ index: partition, records }] }]
  })
  return response.topics[0]!.partitions[0]!
}

export interface FetchOptions {
  readonly version?: number
  readonly maxWaitMs?: number
  readonly minBytes?: number
  readonly maxBytes?: number
  readonly sessionId?: number
  readonly sessionEpoch?: number
  readonly forgotten?: ReadonlyArray<{ name: string, partitions: readonly number[] }>
  /** 1: committed messages only. */
  readonly isolationLevel?: number
  readonly rackId?: string
}

export interface FetchFrom {
  readonly topic?: string
  readonly topicId?: string
  readonly partition?: number
  readonly offset?: number
  readonly bytes?: number
  readonly leaderEpoch?: number
}

/**
 * Repeats a connection's first fetch of a single partition while its error will pass. Tests prove that later fetches,
 * long polls and sessions survive a move, so those are sent once.
 */
export async function fetchFrom (
  client: RawClient,
  from: readonly FetchFrom[],
  options: FetchOptions = {}
): Promise<FetchResponse> {
  const send = async (): Promise<FetchResponse> => await fetchOnce(client, from, options)
  const { topic, partition = 0 } = from[0] ?? {}
  if (topic === undefined || from.length > 1) return await send()
  const isOnly = countRequest(client, `fetch ${topic}/${partition}`)
  if (!isOnly() || (options.maxWaitMs ?? 0) > 0 || options.sessionEpoch !== undefined) return await send()
  return await poll(
    send,
    async ({ topics }) => !await willPass(client, topic, partition, topics[0]?.partitions[0]?.errorCode ?? 0)
  )
}

async function fetchOnce (
  client: RawClient,
  from: readonly FetchFrom[],
  options: FetchOptions
): Promise<FetchResponse> {
  const {
    version = 12,
    maxWaitMs = 0,
    minBytes = 1,
    maxBytes = 50 << 20,
    sessionId = 0,
    sessionEpoch = -1,
    forgotten = [],
    isolationLevel = 0,
    rackId = ''
  } = options
  return await client.call(fetch, version, {
    maxWaitMs,
    minBytes,
    maxBytes,
    isolationLevel,
    rackId,
    sessionId,
    sessionEpoch,
    topics: from.map(({ topic = '', topicId, partition = 0, offset = 0, bytes = 1 << 20, leaderEpoch = -1 }) => ({
      ...(topicId === undefined ? { name: topic } : { topicId }),
      partitions: [{ index: partition, fetchOffset: offset, partitionMaxBytes: bytes, currentLeaderEpoch: leaderEpoch }]
    })),
    forgottenTopics: forgotten
  })
}

/** All partitions of an answer, by topic's name or id and index. */
export function partitionsOf (response: FetchResponse): Map<string, FetchedPartition> {
  return new Map(
    response.topics.flatMap(({ name, topicId, partitions }) =>
      partitions.map(partition => [`${name === '' ? topicId : name}/${partition.index}`, partition] as const)
    )
  )
}

export interface ReadRecord {
  readonly offset: number
  readonly value: string
}

/** The records of whole uncompressed batches; what is cut short at the end is left out, as clients do. */
export function recordsIn (bytes: Uint8Array | null): ReadRecord[] {
  const records: ReadRecord[] = []
  if (bytes === null) return records
  for (
    let at = 0;
    at + batchHeaderBytes <= bytes.length && at + batchBytesOf(bytes, at) <= bytes.length;
    at += batchBytesOf(bytes, at)
  ) {
    const payload = bytes.subarray(at + batchHeaderBytes, at + batchBytesOf(bytes, at))
    for (const { offsetDelta, value } of readRecords(payload, recordCountOf(bytes, at))) {
      records.push({ offset: baseOffsetOf(bytes, at) + offsetDelta, value: Buffer.from(value ?? []).toString() })
    }
  }
  return records
}

async function fetchAt (
  client: RawClient,
  topic: string,
  partition: number,
  offset: number
): Promise<FetchedPartition> {
  const send = async (): Promise<FetchedPartition> =>
    (await fetchOnce(client, [{ topic, partition, offset }], {})).topics[0]!.partitions[0]!
  return await fromLeader(client, topic, partition, send)
}

/** Everything in a partition from `offset` to its high watermark. */
export async function readAll (client: RawClient, topic: string, partition = 0, offset = 0): Promise<ReadRecord[]> {
  const records: ReadRecord[] = []
  for (;;) {
    const fetched = await fetchAt(client, topic, partition, offset)
    if (fetched.errorCode !== 0) {
      throw new Error(`fetch of ${topic}/${partition} at ${offset}: error ${fetched.errorCode}`)
    }
    const more = recordsIn(fetched.records).filter(record => record.offset >= offset)
    if (more.length === 0) {
      if (offset < fetched.highWatermark) {
        throw new Error(
          `nothing at ${offset} of ${topic}/${partition}, though the high watermark is ${fetched.highWatermark}`
        )
      }
      return records
    }
    records.push(...more)
    offset = more[more.length - 1]!.offset + 1
  }
}

/** Returns all batches of a partition, or undefined after an error. */
async function batchesOf (client: RawClient, topic: string, partition: number): Promise<Uint8Array[] | undefined> {
  const batches: Uint8Array[] = []
  for (let { offset } = await offsetAt(client, topic, -2, { partition });;) {
    const { errorCode, records, highWatermark } = await fetchAt(client, topic, partition, offset)
    if (errorCode !== 0) return undefined
    if (records === null || records.length === 0) return batches
    for (let at = 0; at < records.length; at += batchBytesOf(records, at)) {
      batches.push(records.subarray(at, at + batchBytesOf(records, at)))
      offset = Math.max(offset, nextOffsetOf(records, at))
    }
    if (offset >= highWatermark) return batches
  }
}

/** The messages of a partition, as clients see them: without control batches. By offset. */
export async function messagesOf (client: RawClient, topic: string, partition = 0): Promise<Array<[number, string]>> {
  const batches = await batchesOf(client, topic, partition) ?? []
  return batches.filter(batch => !isControl(batch, 0)).flatMap(recordsIn).map(({ offset, value }) => [offset, value])
}

/** Asks for one partition's offset. -1 latest, -2 earliest, … */
export async function offsetAt (
  client: RawClient,
  topic: string,
  timestamp: number,
  options: { partition?: number, version?: number, leaderEpoch?: number } = {}
): Promise<{ errorCode: number, offset: number, timestamp: number, leaderEpoch: number }> {
  const { partition = 0, version = 9, leaderEpoch = -1 } = options
  const topics = [{ name: topic, partitions: [{ index: partition, timestamp, currentLeaderEpoch: leaderEpoch }] }]
  const send = async () => (await client.call(listOffsets, version, { topics })).topics[0]!.partitions[0]!
  const { index: _index, messages: _messages, bytesRead: _bytesRead, ...reply } = await fromLeader(
    client,
    topic,
    partition,
    send
  )
  return reply
}

/** Returns a topic's id once every partition has a leader: right after a start, clients are told to try again. */
export async function whenLed (client: RawClient, topic: string): Promise<string> {
  let id = ''
  await until(async () => {
    const { topics } = await client.call(metadata, 12, { topics: [{ name: topic }], allowAutoTopicCreation: false })
    const { errorCode, partitions, topicId } = topics[0]!
    id = topicId
    return errorCode === 0 && partitions.every(partition => partition.errorCode === 0)
  }, `all partitions of ${topic} have leaders`)
  return id
}

/** Opens a fetch session, and returns the function that sends its next fetch. */
export async function openFetchSession (
  client: RawClient,
  from: readonly FetchFrom[]
): Promise<(changed?: readonly FetchFrom[], options?: FetchOptions) => Promise<FetchedPartition[]>> {
  const { sessionId } = await fetchFrom(client, from, { sessionEpoch: 0 })
  let epoch = 0
  return async (changed = [], options = {}) => {
    const response = await fetchFrom(client, changed, { ...options, sessionId, sessionEpoch: ++epoch })
    if (response.errorCode !== 0) throw new Error(`fetch session: error ${response.errorCode}`)
    return [...partitionsOf(response).values()]
  }
}
