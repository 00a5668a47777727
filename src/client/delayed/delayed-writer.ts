/**
 * Writes delayed messages and half messages (which are delivered only once committed) to any topic. It batches them by
 * partition, and uses sequence numbers so that a retry stores no duplicates.
 */
import { bytesOrNull } from '../../base/buffers.ts'
import { systemClock } from '../../base/clock.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { delayedProduce } from '../../protocol/apis/delayed-produce.ts'
import type { halfPrepare } from '../../protocol/apis/half-prepare.ts'
import { Codec } from '../../protocol/record/compression.ts'
import type { Admission } from '../admission.ts'
import type { RawMessage } from '../arguments.ts'
import { BatchBuilder, type BuiltRecord, type MarkBatch } from '../producer/batch-builder.ts'
import { BrokerError, topicError, withLaterRetry } from '../errors/broker-error.ts'
import type { ProducerIdentity } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { brokerTimeoutMs, hasTimeToRetry, inTimeFor, type Outage } from '../deadlines.ts'
import { tooLargeFor } from '../errors/message-too-large.ts'
import { HeaderBlock } from '../producer/header-block.ts'
import { SerialAccumulator, Accumulators, type QueuedBatch } from '../producer/accumulator.ts'
import { addConditions, type Delay, partitionKeyOf } from './delay-conditions.ts'
import type { SentDelayed } from './delayed-message.ts'
import { DelayedMessages } from './delayed-messages.ts'
import { KeyRoute, mayWaitElsewhere, namePartition } from './key-routes.ts'
import { messageIdPrefix } from './message-id.ts'
import {
  delivery,
  namedPartition,
  namedTimestamp,
  noSuchPartition,
  type SentMessage
} from '../producer/message-to-send.ts'
import { mayBeStored, unconfirmed } from '../producer/open-batch.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import { PartitionChoice } from '../producer/partitioner.ts'
import type { AnyPartitioner } from '../producer/producer-options.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'
import { traceSend, tracesSends } from '../tracing/tracing.ts'
import { isForgotten, isRejected, ProducerSequence } from '../producer/producer-sequence.ts'
import { type ReadyBatch, SharedRequests } from '../producer/shared-requests.ts'
import type { PartitionResponse } from '../cluster/partition-request.ts'
import { copyMessage } from '../producer/copy-message.ts'

interface Batch {
  readonly builder: BatchBuilder
  readonly partition: number
  nameCount: number
  /** The decoded messages, if the batch was refused because their keys select other partitions now. */
  refused?: readonly BuiltRecord[]
  /** The OUTCOME_UNKNOWN error, if the batch has failed after an attempt that may have stored it. */
  unconfirmed?: Error
}
/** A message in a batch. */
interface Placed {
  readonly queued: QueuedBatch<Batch, Stored>
  readonly index: number
}
interface Sent {
  readonly idPrefix: string
  readonly baseOffset: number
  /** Set if the broker rejected the whole batch because of the message at index `badRecord`. */
  readonly rejection: BrokerError | undefined
  readonly badRecord: number
  /** What the conditions of each stored record have found. */
  readonly matches: readonly number[] | null
}

interface Stored extends Pick<Sent, 'idPrefix' | 'baseOffset' | 'matches'> {
  /** Set if the broker rejected some messages. It holds each message's error, or else its index in the stored batch. */
  readonly results?: ReadonlyArray<BrokerError | number>
}

/** The maximum size of a batch. Larger batches would not improve throughput. */
const batchBytesMax = 1_000_000
/**
 * The maximum number of names in a batch. One duplicate name causes the rest of the batch to be resent, and
 * this bound keeps that cheap.
 */
const namesMax = 500
/** The maximum number of times that a batch is sent. Each resend leaves out one message that the broker rejected. */
const roundsMax = 2 * namesMax

const asId = (id: string): SentDelayed => ({ id })
const asMessage = (id: string, topic: string, partition: number): SentMessage => ({ topic, partition, offset: -1, id })

export class DelayedWriter {
  readonly messages: DelayedMessages
  readonly #router: TopicRouter
  readonly #admission: Admission
  readonly #requests: SharedRequests<PartitionResponse<typeof delayedProduce>>
  readonly #accumulators = new Accumulators<Batch, Stored>(() => {
    this.#producer = undefined
  })
  readonly #headers = new HeaderBlock()
  /** The producer id. It is reset to undefined when the client no longer knows which sequence numbers are used. */
  #producer: Promise<ProducerIdentity> | undefined
  readonly #partitioner: AnyPartitioner
  readonly #choice: PartitionChoice
  readonly #mark: MarkBatch | undefined
  readonly #routes = new Map<string, KeyRoute>()
  /** For each topic, the latest call that searches before its message is placed. Later calls queue behind it. */
  readonly #searching = new Map<string, Promise<unknown>>()
  #count = 0

  constructor (
    router: TopicRouter,
    admission: Admission,
    api: typeof delayedProduce | typeof halfPrepare,
    partitioner: AnyPartitioner = 'key',
    mark?: MarkBatch
  ) {
    this.messages = new DelayedMessages(router, admission)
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
  put (message: RawMessage, delay: Delay, isPart = false): Promise<SentDelayed> {
    if (!tracesSends()) return this.#put(message, delay, isPart, asId)
    return traceSend(
      this.#router.cluster,
      [message],
      false,
      async ([message]) => await this.#put(message!, delay, isPart, asId)
    )
  }

  /** Like {@link put}, for a caller that has its own tracing span. @param isPart  see {@link Admission.enter} */
  send (message: RawMessage, delay: Delay, isPart: boolean): Promise<SentMessage> {
    return this.#put(message, delay, isPart, asMessage)
  }

  async #put<Result> (
    message: RawMessage,
    delay: Delay,
    isPart: boolean,
    resultOf: (id: string, topic: string, partition: number) => Result
  ): Promise<Result> {
    const bytes = (message.key?.length ?? 0) + (message.value?.length ?? 0)
    this.#admission.enter(bytes, isPart)
    const ordinal = this.#count++
    let route: KeyRoute | undefined
    let placed: Placed | undefined
    try {
      const named = namedPartition(message, this.#partitioner)
      let topic = this.#router.get(message.topic)
      // Refresh the metadata if it lacks the requested partition, which may have been added since it was cached.
      if (topic === undefined || (named ?? 0) >= topic.partitions.length) {
        message = copyMessage(message)
        topic = await this.#router.findFor('Write', message.topic, true)
      }
      if ((named ?? 0) >= topic.partitions.length) throw noSuchPartition(message, topic.partitions.length)
      // If the partitions change, such a message must be placed afresh.
      if (delay.keepsPartition === true) message = copyMessage(message)
      if (mayWaitElsewhere(topic, delay) || needsTarget(topic, delay) || this.#searching.has(topic.name)) {
        message = copyMessage(message)
        ;[topic, delay] = await this.#inOrder(topic.name, this.#locate(topic, delay))
      }
      route = this.#routes.get(topic.name) ?? this.#openRoute(topic)
      placed = route.enter(topic)
        ? this.#add(topic, message, delay)
        : await this.#addLater(route, ordinal, copyMessage(message), delay)
      let stored: Stored | undefined
      for (let deadlineMs; stored === undefined;) {
        try {
          stored = await placed.queued.response
        } catch (error) {
          deadlineMs ??= systemClock.monotonicMs() + this.#router.cluster.timeoutMs
          if (error !== route.refusal || !hasTimeToRetry(deadlineMs)) throw error
          placed = delay.keepsPartition === true
            ? await this.#addLater(route, ordinal, message, delay)
            : await this.#addAgain(route, ordinal, placed, delay)
        }
      }
      const result = stored.results?.[placed.index] ?? placed.index
      if (typeof result !== 'number') throw result
      const { partition } = placed.queued.batch
      const sent = resultOf(stored.idPrefix + (stored.baseOffset + result), topic.name, partition)
      const match = stored.matches?.[result]
      // The leader reports only on its own partition, and forwards the condition to the others.
      if (match === undefined || (delay.targetIn ?? partition) !== partition) return sent
      const matched = await this.messages.isMatch(topic, partition, match, delay.release !== undefined)
      return matched === undefined ? sent : { ...sent, matched }
    } catch (error) {
      // If the message may have been stored despite the error, `send` reports OUTCOME_UNKNOWN. The other methods throw
      // the underlying error, because their callers expect its code.
      throw withLaterRetry(delivery in message ? placed?.queued.batch.unconfirmed ?? error : error)
    } finally {
      route?.leave()
      this.#admission.leave(bytes)
    }
  }

  #openRoute (topic: KnownTopic): KeyRoute {
    const route = new KeyRoute(this.#router, topic, () => this.#routes.delete(topic.name))
    this.#routes.set(topic.name, route)
    return route
  }

  /** This is a separate method because a closure in `#put` would cost every call an allocation. */
  async #addLater (route: KeyRoute, ordinal: number, message: RawMessage, delay: Delay): Promise<Placed> {
    if (delay.keepsPartition === true) {
      const current = await this.#router.findFor('Write', message.topic, false)
      if (mayWaitElsewhere(current, delay)) [, delay] = await this.#search(current, delay)
    }
    return await route.later(ordinal, topic => this.#add(topic, message, delay))
  }

  #inOrder<T> (topic: string, search: Promise<T>): Promise<T> {
    const done: Promise<T> = Promise.allSettled([this.#searching.get(topic), search]).then(() => {
      if (this.#searching.get(topic) === done) this.#searching.delete(topic)
      return search
    })
    this.#searching.set(topic, done)
    return done
  }

  /** Looks for the messages that this one names. */
  async #locate (topic: KnownTopic, delay: Delay): Promise<[KnownTopic, Delay]> {
    if (mayWaitElsewhere(topic, delay)) [topic, delay] = await this.#search(topic, delay)
    if (!needsTarget(topic, delay)) return [topic, delay]
    const target = delay.release === undefined
      ? await this.messages.anywhere(topic, 'query', delay.cancel!)
      : await this.messages.requireHeld(topic, delay.release)
    return [topic, { ...delay, targetIn: target.partition }]
  }

  /** A message must go where its name waits already, to replace that one or be rejected as its duplicate. */
  async #search (known: KnownTopic, delay: Delay): Promise<[KnownTopic, Delay]> {
    const { topic, found: [foundIn] } = await this.messages.search.findOrFail(known, delay.delayName!)
    return [topic, { ...delay, foundIn }]
  }

  /** Moves a message out of a refused batch, which holds its only copy. */
  #addAgain (route: KeyRoute, ordinal: number, { queued: { batch }, index }: Placed, delay: Delay): Promise<Placed> {
    const { key, value, timestampMs, headers } = (batch.refused ??= batch.builder.records())[index]!
    return route.later(ordinal, topic => {
      this.#headers.fillFrom(headers)
      return this.#append(topic, namePartition(topic, delay) ?? batch.partition, key, value, timestampMs, delay)
    })
  }

  /** Appends a message to the open batch of its partition. */
  #add (topic: KnownTopic, message: RawMessage, delay: Delay): Placed {
    const { header, value: when } = delay
    const [key, value] = [bytesOrNull(message.key), bytesOrNull(message.value)]
    if (delay.keepsPartition === true) this.#routes.get(topic.name)!.hasNames = true
    else if (partitionKeyOf(delay) !== undefined) this.#routes.get(topic.name)!.hasKeys = true
    const partition = namePartition(topic, delay) ?? this.#choice.chosenByProgram(topic, message) ??
      this.#choice.choose(topic, key)
    const headers = this.#headers.fill(message)
    headers.add(header, String(when))
    addConditions(headers, delay)
    const bytes = (key?.length ?? 0) + (value?.length ?? 0) + headers.length
    if (bytes > topic.bytesMax) throw tooLargeFor(topic, bytes)
    const timestampMs = namedTimestamp(message, this.#partitioner) ?? systemClock.wallMs()
    return this.#append(topic, partition, key, value, timestampMs, delay)
  }

  /** Appends a record with the headers that are in `#headers`. */
  #append (
    topic: KnownTopic,
    partition: number,
    key: Uint8Array | null,
    value: Uint8Array | null,
    timestampMs: number,
    { delayName }: Delay
  ): Placed {
    const accumulator = this.#accumulators.get(topic.name, partition) ??
      this.#accumulators.add(topic.name, partition, this.#open(topic.name, partition))
    let queued = accumulator.filling
    if (
      (delayName !== undefined && queued.batch.nameCount === namesMax) ||
      !queued.batch.builder.append(key, value, timestampMs, this.#headers)
    ) {
      queued = accumulator.next()
      queued.batch.builder.append(key, value, timestampMs, this.#headers)
    }
    if (delayName !== undefined) queued.batch.nameCount++
    return { queued, index: queued.batch.builder.count - 1 }
  }

  #open (topic: string, partition: number): SerialAccumulator<Batch, Stored> {
    const begin = (): Batch => ({
      builder: new BatchBuilder(Math.min(this.#router.get(topic)?.bytesMax ?? batchBytesMax, batchBytesMax)),
      partition,
      nameCount: 0
    })
    let sequence = new ProducerSequence()
    let topicId = ''
    const store = async (batch: Batch, builder: BatchBuilder, outage?: Outage, mayBegin = true): Promise<Sent> => {
      const route = this.#routes.get(topic)!
      if (route.refusal !== undefined) throw route.refusal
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
          // Another cluster may have issued the same producer id, unless it was restored and so has the same topic.
          if (identity.clusterId !== this.#router.cluster.id && id !== topicId) return undefined
          // A batch that may be stored already must stay in its partition, where a duplicate is recognised.
          const keyPartitions = route.hasKeys && attempts === refusals ? route.keyPartitions : 0
          const partitionCount = route.hasNames && attempts === refusals ? route.partitionCount : 0
          attempts++
          // A recreated topic has seen no batch of this producer, so the sequence restarts at 0.
          if (id !== topicId && sequence.next > 0) {
            sequence.next = 0
            records = sequence.stamp(builder, Codec.none)
          }
          topicId = id
          this.#mark?.(topic, records)
          const sharedBytesMax = attempts === 1 ? builder.targetBytes : 0
          const ready = {
            topic,
            topicId: id.replaceAll('-', ''),
            index: partition,
            records,
            sharedBytesMax,
            keyPartitions,
            partitionCount
          }
          return await this.#store(connection, ready).catch(error => {
            if (!mayBeStored(error)) refusals++
            throw error
          })
        }, outage)
        if (stored === undefined) {
          if (this.#producer === identityRequest) this.#producer = undefined
          return store(batch, builder, outage, mayBegin) // not awaited, because it handles its own failure
        }
        if (stored.rejection === undefined) sequence.advance(builder.count)
        return stored
      } catch (error) {
        if (error instanceof BrokerError && error.code === 'INVALID_PARTITIONS') {
          throw (route.refusal ??= outdated(topic))
        }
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

  async #store (connection: Connection, ready: ReadyBatch): Promise<Sent> {
    const { topic, topicId, index: partition } = ready
    const { errorCode, errorMessage, badRecord, baseOffset, matches } =
      (await this.#requests.request(connection, ready))!
    const rejection = errorCode === 0
      ? undefined
      : topicError(topic, errorCode, errorMessage, 'Write', this.#router.cluster.username)
    if (rejection !== undefined && badRecord < 0) throw rejection
    return { idPrefix: messageIdPrefix(topicId, partition), baseOffset, rejection, badRecord, matches }
  }
}

/** Whether the target must be looked up, to refuse a release or to know whether a reported miss is true. */
const needsTarget = ({ partitions }: KnownTopic, { cancel, release }: Delay): boolean =>
  release !== undefined || (cancel !== undefined && partitions.length > 1)

const outdated = (topic: string): BrokerError =>
  new BrokerError(
    ErrorCode.INVALID_PARTITIONS,
    `the brokers do not yet agree on the partitions of topic ${topic}`,
    true
  )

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
