/**
 * Combines a writer's batches for the same broker into one request. Each batch gets its own result, so sequence
 * numbers, retries and deadlines are still handled separately for each partition.
 *
 * | event | what happens |
 * |---|---|
 * | a second batch of a partition is ready | it starts the next request, because Kafka takes one for each partition |
 * | the request would exceed a batch's `sharedBytesMax` or the broker's limit | that batch starts the next request |
 * | a batch alone exceeds the broker's limit | it fails unsent; a large or repeated one waits to learn the limit |
 * | one topic is named and another has an id | they take separate requests, whose versions differ |
 * | the response has another order | results are matched by topic and partition |
 * | the response omits a partition | only that batch gets no result |
 * | one partition has an error or a new leader | only its writer retries |
 * | the connection breaks, or a quota holds the request too long | every batch fails, as it would have alone |
 * | a partition stalls | the others get their results at the broker's timeout, and it retries on another connection |
 *
 * Requests leave in the order in which they were started, so the batches of a partition keep their order.
 *
 * The size limit is that of a full batch, so a shared request asks no more of the link than a busy partition does.
 */
import { realTimers } from '../../base/host/real-timers.ts'
import type { AttachedCondition } from '../../protocol/domain/conditions.ts'
import type { HashedOver } from '../../protocol/domain/key-partitions.ts'
import { zeroUuid } from '../../protocol/schema.ts'
import type { Connection } from '../cluster/connection.ts'
import type { RequestSizes } from '../cluster/request-sizes.ts'
import type { TopicPart } from '../cluster/wire.ts'

export interface ReadyBatch extends HashedOver {
  /** The topic's name. It is ignored unless `topicId` is the zero UUID. */
  readonly topic: string
  readonly topicId: string
  /** The number of the partition. */
  readonly index: number
  readonly records: Uint8Array
  /** The size limit for a request that combines this batch with others. With 0 it is sent alone and at once. */
  readonly sharedBytesMax: number
  /** The fields of these names in Produce. */
  readonly signals?: readonly AttachedCondition[] | undefined
  readonly delays?: boolean
}

/** A batch and its result callbacks. Exactly one is called, never from within `add`, and it must not throw. */
interface Entry<Result> extends ReadyBatch {
  /** Receives undefined if there is no response, or if it omits the partition. */
  readonly resolve: (result: Result | undefined) => void
  readonly reject: (error: unknown) => void
}

/** Sends one request. It resolves with undefined if the request gets no response. */
type Send<Result> = (
  connection: Connection,
  topics: ReadonlyArray<TopicPart<ReadyBatch>>
) => Promise<{ readonly topics: ReadonlyArray<TopicPart<Result>> } | undefined>

interface OpenRequest<Result> {
  readonly isById: boolean
  /** The batches by topic name or id, and by partition. */
  readonly topics: Map<string, Map<number, Entry<Result>>>
  count: number
  bytes: number
  bytesMax: number
}

/** The maximum number of batches per request, since a broker handles them all in one turn of its event loop. */
const batchesMax = 1000
/** The maximum size of a request that combines batches. Larger requests would not improve throughput. */
const requestBytesMax = 1_000_000
/** The most bytes that the protocol adds per request, topic and batch, not counting names, ids and records. */
const [requestOverhead, topicOverhead, batchOverhead] = [20, 5, 10]

export class SharedRequests<Result extends { readonly index: number }> {
  readonly #sizes: RequestSizes
  readonly #send: Send<Result>
  readonly #overhead: number
  readonly #open = new Map<Connection, OpenRequest<Result>>()
  /** The requests that wait for a broker to name its limit. The writers count their batches as in flight. */
  readonly #held = new Map<Connection, Array<OpenRequest<Result>>>()
  /** The callbacks to run at the end of this event loop turn, or undefined if no send is scheduled for then. */
  #steps: Array<() => void> | undefined

  constructor (sizes: RequestSizes, send: Send<Result>, transactionalId = '') {
    this.#sizes = sizes
    this.#send = send
    this.#overhead = requestOverhead + Buffer.byteLength(transactionalId)
  }

  /** Calls `step` at the end of this turn of the event loop, just before the open requests are sent. */
  beforeSending (step: () => void): void {
    this.#schedule().push(step)
  }

  /** Sends a batch, at the latest at the end of this turn of the event loop. */
  add (connection: Connection, entry: Entry<Result>): void {
    const { index, records, sharedBytesMax } = entry
    const isById = entry.topicId !== zeroUuid
    const key = isById ? entry.topicId : entry.topic
    const request = this.#open.get(connection) ?? this.#begin(connection, isById)
    let partitions = request.topics.get(key)
    const added = records.length + batchOverhead + (partitions === undefined ? key.length + topicOverhead : 0)
    const bytesMax = Math.min(request.bytesMax, sharedBytesMax)
    const fits = request.isById === isById && request.bytes + added <= bytesMax && partitions?.has(index) !== true
    if (request.count > 0 && !(fits && this.#sizes.accepts(connection, this.#overhead + request.bytes + added))) {
      this.#dispatch(connection, request)
      return this.add(connection, entry)
    }
    if (partitions === undefined) request.topics.set(key, partitions = new Map())
    partitions.set(index, entry)
    request.bytes += added
    request.bytesMax = bytesMax
    // Send the request now if it has no room for another batch of this size. Otherwise wait for more batches.
    if (++request.count === batchesMax || request.bytes + added > bytesMax) this.#dispatch(connection, request)
    else this.#schedule()
  }

  /** Like {@link add}, with a promise of the result. */
  request (connection: Connection, batch: ReadyBatch): Promise<Result | undefined> {
    return new Promise((resolve, reject) => this.add(connection, { ...batch, resolve, reject }))
  }

  #begin (connection: Connection, isById: boolean): OpenRequest<Result> {
    const request = { isById, topics: new Map(), count: 0, bytes: 0, bytesMax: requestBytesMax }
    this.#open.set(connection, request)
    return request
  }

  #schedule (): Array<() => void> {
    if (this.#steps === undefined) realTimers.setImmediate(this.#endTurn)
    this.#steps ??= []
    return this.#steps
  }

  readonly #endTurn = (): void => {
    for (const step of this.#steps!) step()
    this.#steps = undefined
    this.#dispatchAll()
  }

  readonly #dispatchAll = (): void => {
    for (const [connection, request] of this.#open) this.#dispatch(connection, request)
  }

  #dispatch (connection: Connection, request: OpenRequest<Result>): void {
    this.#open.delete(connection)
    const { bytes, bytesMax } = request
    if (this.#held.has(connection)) this.#held.get(connection)!.push(request)
    else if ((bytes > requestBytesMax || bytesMax === 0) && this.#sizes.isUncertain(connection, bytes)) {
      const held = [request]
      this.#held.set(connection, held)
      this.#sizes.learn(connection).then(() => {
        this.#held.delete(connection)
        for (const each of held) this.#transmit(connection, each)
      })
    } else this.#transmit(connection, request)
  }

  #transmit (connection: Connection, request: OpenRequest<Result>): void {
    const topics: Array<TopicPart<Entry<Result>>> = []
    for (const entries of request.topics.values()) {
      const partitions = [...entries.values()]
      const { topic, topicId } = partitions[0]!
      topics.push({ name: request.isById ? '' : topic, topicId, partitions })
    }
    // `request.bytes` is an upper bound, by which a request that just fits would be refused.
    const refusal = this.#sizes.refusal(connection, topics[0]!.partitions[0]!.records.length + batchOverhead)
    const sent = refusal === undefined ? this.#send(connection, topics) : Promise.reject(refusal)
    sent.then(response => {
      // The results below let the partition writers queue more batches. This microtask sends those before the
      // application's code resumes, to keep the broker busy.
      Promise.resolve().then(this.#dispatchAll)
      if (request.count === 1) topics[0]!.partitions[0]!.resolve(response?.topics[0]?.partitions[0])
      else distribute(request, response?.topics ?? [])
    }, error => {
      for (const { partitions } of topics) for (const { reject } of partitions) reject(error)
    })
  }
}

function distribute<Result extends { readonly index: number }> (
  { isById, topics }: OpenRequest<Result>,
  results: ReadonlyArray<TopicPart<Result>>
): void {
  for (const { name, topicId, partitions } of results) {
    const entries = topics.get(isById ? topicId : name)
    for (const result of partitions) {
      entries?.get(result.index)?.resolve(result)
      entries?.delete(result.index)
    }
  }
  for (const omitted of topics.values()) for (const { resolve } of omitted.values()) resolve(undefined)
}
