/**
 * Writes delayed messages and half messages (which are delivered only once committed) to any topic. It batches them by
 * partition, and uses sequence numbers so that a retry stores no duplicates.
 */
import { bytesOrNull } from '../../base/buffers.ts'
import { systemClock } from '../../base/clock.ts'
import type { delayedProduce } from '../../protocol/apis/delayed-produce.ts'
import type { halfPrepare } from '../../protocol/apis/half-prepare.ts'
import { Codec } from '../../record/compression.ts'
import type { Admission } from '../admission.ts'
import type { RawMessage } from '../arguments.ts'
import { BatchBuilder, type MarkBatch } from '../producer/batch-builder.ts'
import { type BrokerError, topicError } from '../errors/broker-error.ts'
import type { ProducerIdentity } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { brokerTimeoutMs, inTimeFor, type Outage } from '../deadlines.ts'
import { tooLargeFor } from '../errors/message-too-large.ts'
import { HeaderBlock } from '../producer/header-block.ts'
import { SerialAccumulator, Accumulators, type QueuedBatch } from '../producer/accumulator.ts'
import { addConditions, type Delay, partitionKeyOf } from './delay-conditions.ts'
import { messageIdPrefix } from './message-id.ts'
import { delivery, namedPartition, namedTimestamp, noSuchPartition } from '../producer/message-to-send.ts'
import { mayBeStored, unconfirmed } from '../producer/open-batch.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import { PartitionChoice } from '../producer/partitioner.ts'
import type { Partitioner } from '../producer/producer-options.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'
import { traceSend, tracesSends } from '../tracing/tracing.ts'
import { isForgotten, isRejected, ProducerSequence } from '../producer/producer-sequence.ts'
import { SharedRequests } from '../producer/shared-requests.ts'
import type { PartitionResponse } from '../cluster/partition-request.ts'
import { copyMessage } from '../producer/copy-message.ts'

interface Batch {
  readonly builder: BatchBuilder
  ownIds: number
  /** The OUTCOME_UNKNOWN error, if the batch has failed after an attempt that may have stored it. */
  unconfirmed?: Error
}
interface Sent {
  readonly idPrefix: string
  readonly baseOffset: number
  /** Set if the broker rejected the whole batch because of the message at index `badRecord`. */
  readonly rejection: BrokerError | undefined
  readonly badRecord: number
}

interface Stored extends Pick<Sent, 'idPrefix' | 'baseOffset'> {
  /** Set if the broker rejected some messages. It holds each message's error, or else its index in the stored batch. */
  readonly results?: ReadonlyArray<BrokerError | number>
}

/** The maximum size of a batch. Larger batches would not improve throughput. */
const batchBytesMax = 1_000_000
/**
 * The maximum number of idempotency keys in a batch. One duplicate key causes the rest of the batch to be resent, and
 * this bound keeps that cheap.
 */
const ownIdsMax = 500
/** The maximum number of times that a batch is sent. Each resend leaves out one message that the broker rejected. */
const roundsMax = 2 * ownIdsMax

export class DelayedWriter {
  readonly #router: TopicRouter
  readonly #admission: Admission
  readonly #requests: SharedRequests<PartitionResponse<typeof delayedProduce>>
  readonly #accumulators = new Accumulators<Batch, Stored>(() => {
    this.#producer = undefined
  })
  readonly #headers = new HeaderBlock()
  /** The producer id. It is reset to undefined when the client no longer knows which sequence numbers are used. */
  #producer: Promise<ProducerIdentity> | undefined
  readonly #partitioner: Partitioner
  readonly #choice: PartitionChoice
  readonly #mark: MarkBatch | undefined

  constructor (
    router: TopicRouter,
    admission: Admission,
    api: typeof delayedProduce | typeof halfPrepare,
    partitioner: Partitioner = 'key',
    mark?: MarkBatch
  ) {
    this.#mark = mark
    this.#partitioner = partitioner
    this.#choice = new PartitionChoice(partitioner)
    const timeoutMs = brokerTimeoutMs(router.cluster.responseTimeoutMs)
    this.#requests = new SharedRequests(
      router.sizes,
      (connection, topics) => requestExtension(connection, api, { timeoutMs, topics })
    )
    this.#router = router
    this.#admission = admission
  }

  /**
   * Resolves when the message is stored. Very many calls may be waiting, so each keeps as little state as possible.
   * @throws RingMQError
   */
  put (message: RawMessage, delay: Delay, isPart = false): Promise<{ id: string }> {
    if (!tracesSends()) return this.putUntraced(message, delay, isPart)
    return traceSend(
      this.#router.cluster,
      [message],
      false,
      async ([message]) => await this.putUntraced(message!, delay, isPart)
    )
  }

  /** Like {@link put}, for a caller that has its own tracing span. @param isPart  see {@link Admission.enter} */
  async putUntraced (message: RawMessage, delay: Delay, isPart: boolean): Promise<{ id: string }> {
    const bytes = (message.key?.length ?? 0) + (message.value?.length ?? 0)
    this.#admission.enter(bytes, isPart)
    let queued: QueuedBatch<Batch, Stored> | undefined
    try {
      // An idempotency key overrides the requested partition, because duplicate checks, lookups, cancels and releases
      // search only the partition that the key hashes to.
      const named = partitionKeyOf(delay) === undefined ? namedPartition(message, this.#partitioner) : undefined
      let topic = this.#router.get(message.topic)
      // Refresh the metadata if it lacks the requested partition, which may have been added since it was cached.
      if (topic === undefined || (named ?? 0) >= topic.partitions.length) {
        message = copyMessage(message)
        topic = await this.#router.findFor('Write', message.topic, true)
      }
      if ((named ?? 0) >= topic.partitions.length) throw noSuchPartition(message, topic.partitions.length)
      const { batch, response } = queued = this.#add(topic, named, message, delay)
      const index = batch.builder.count - 1
      const { idPrefix, baseOffset, results } = await response
      const result = results?.[index] ?? index
      if (typeof result !== 'number') throw result
      return { id: idPrefix + (baseOffset + result) }
    } catch (error) {
      // If the message may have been stored despite the error, `send` reports OUTCOME_UNKNOWN. The other methods throw
      // the underlying error, because their callers expect its code.
      throw delivery in message ? queued?.batch.unconfirmed ?? error : error
    } finally {
      this.#admission.leave(bytes)
    }
  }

  /** Appends a message to the open batch of its partition, and returns that batch. */
  #add (topic: KnownTopic, named: number | undefined, message: RawMessage, delay: Delay): QueuedBatch<Batch, Stored> {
    const { header, value: when, ownId } = delay
    const [key, value] = [bytesOrNull(message.key), bytesOrNull(message.value)]
    const headers = this.#headers.fill(message)
    headers.add(header, String(when))
    addConditions(headers, delay)
    const bytes = (key?.length ?? 0) + (value?.length ?? 0) + headers.length
    if (bytes > topic.bytesMax) throw tooLargeFor(topic, bytes)

    const partitionKey = partitionKeyOf(delay)
    const partition = named ?? this.#choice.choose(topic, partitionKey === undefined ? key : Buffer.from(partitionKey))
    const accumulator = this.#accumulators.get(topic.name, partition) ??
      this.#accumulators.add(topic.name, partition, this.#open(topic.name, partition))
    const nowMs = namedTimestamp(message, this.#partitioner) ?? systemClock.wallMs()
    let queued = accumulator.filling
    if (
      (ownId !== undefined && queued.batch.ownIds === ownIdsMax) ||
      !queued.batch.builder.append(key, value, nowMs, headers)
    ) {
      queued = accumulator.next()
      queued.batch.builder.append(key, value, nowMs, headers)
    }
    if (ownId !== undefined) queued.batch.ownIds++
    return queued
  }

  #open (topic: string, partition: number): SerialAccumulator<Batch, Stored> {
    const begin = (): Batch => ({
      builder: new BatchBuilder(Math.min(this.#router.get(topic)?.bytesMax ?? batchBytesMax, batchBytesMax)),
      ownIds: 0
    })
    let sequence = new ProducerSequence()
    let topicId = ''
    const store = async (batch: Batch, builder: BatchBuilder, outage?: Outage, mayBegin = true): Promise<Sent> => {
      const identityRequest = this.#producer ??= this.#router.cluster.producerIdentity(topic)
      let attempts = 0
      let refusals = 0
      let hasIdentity = false
      try {
        const identity = await inTimeFor(outage)(identityRequest)
        hasIdentity = true
        if (sequence.producer !== identity) sequence = new ProducerSequence(identity)
        let records = sequence.stamp(builder, Codec.none)
        const stored = await this.#router.requestLeader(topic, partition, true, async (connection, { id }) => {
          attempts++
          // A recreated topic has seen no batch of this producer, so the sequence restarts at 0.
          if (id !== topicId && sequence.next > 0) {
            sequence.next = 0
            records = sequence.stamp(builder, Codec.none)
          }
          topicId = id
          this.#mark?.(topic, records)
          return await this.#store(connection, topic, id, partition, records, attempts === 1 ? builder.targetBytes : 0)
            .catch(error => {
              if (!mayBeStored(error)) refusals++
              throw error
            })
        }, outage)
        if (stored.rejection === undefined) sequence.advance(builder.count)
        return stored
      } catch (error) {
        if (attempts > refusals) batch.unconfirmed = unconfirmed({ topic, partition }, error)
        else if (isRejected(error) && !isForgotten(error) && attempts <= 1 && hasIdentity) throw error
        // Either no producer id was obtained, or it is now unclear which sequence number the partition expects. Discard
        // the id, so that the next batch starts afresh with a new one.
        if (this.#producer === identityRequest) this.#producer = undefined
        if (!isRejected(error) || attempts !== 1 || attempts > refusals || !mayBegin) throw error
      }
      return await store(batch, builder, outage, false)
    }
    const storeAll = async (batch: Batch, outage: Outage | undefined): Promise<Stored> => {
      const sent = await store(batch, batch.builder, outage)
      return sent.rejection === undefined
        ? sent
        : await resend(batch.builder, sent, async rest => await store(batch, rest))
    }
    return new SerialAccumulator(begin, storeAll, this.#router.cluster.timeoutMs)
  }

  async #store (
    connection: Connection,
    topic: string,
    topicId: string,
    partition: number,
    records: Uint8Array,
    sharedBytesMax: number
  ): Promise<Sent> {
    const ready = { topic, topicId: topicId.replaceAll('-', ''), index: partition, records, sharedBytesMax }
    const { errorCode, errorMessage, badRecord, baseOffset } = (await this.#requests.request(connection, ready))!
    const rejection = errorCode === 0
      ? undefined
      : topicError(topic, errorCode, errorMessage, 'Write', this.#router.cluster.username)
    if (rejection !== undefined && badRecord < 0) throw rejection
    return { idPrefix: messageIdPrefix(topicId, partition), baseOffset, rejection, badRecord }
  }
}

/**
 * Resends a rejected batch without its bad messages. The partition's next batch waits for this, because otherwise an
 * older message with `replace` could arrive after a newer one and replace it.
 */
async function resend (
  rejected: BatchBuilder,
  first: Sent,
  store: (builder: BatchBuilder) => Promise<Sent>
): Promise<Stored> {
  const results: Array<BrokerError | number> = []
  const left = Array.from({ length: rejected.count }, (_, index) => index)
  let [builder, sent] = [rejected, first]
  for (let round = 1; sent.rejection !== undefined && round < roundsMax && left.length > 1; round++) {
    results[left.splice(sent.badRecord, 1)[0]!] = sent.rejection
    builder = builder.without(sent.badRecord)
    sent = await store(builder)
  }
  for (const [position, index] of left.entries()) results[index] = sent.rejection ?? position
  return { ...sent, results }
}
