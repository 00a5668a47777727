/** Sends the messages of one transaction in order, batched by partition, and stops at the first failure. */
import { isDelayHeader } from '../../protocol/domain/delay-headers.ts'
import { copyArgument } from '../../base/copy-argument.ts'
import { timeoutSignal } from '../../base/host/real-timers.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { zeroUuid } from '../../protocol/schema.ts'
import type { Admission } from '../admission.ts'
import { BatchBuilder, codecFor } from '../producer/batch-builder.ts'
import { check, checkTopic } from '../errors/broker-error.ts'
import { brokerTimeoutMs } from '../deadlines.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { SerialAccumulator, Accumulators } from '../producer/accumulator.ts'
import { condition, type MessageToSend, type RawSend, type SentMessage } from '../producer/message-to-send.ts'
import { MessageWriter } from '../producer/message-writer.ts'
import type { GroupMemberName, OffsetToCommit, Transaction } from './transaction.ts'
import type { BatchSettings } from '../producer/producer-options.ts'
import { type AnySerializers, serialized } from '../producer/serializers.ts'
import { endOf, messagesIn, readBatches } from '../reader/topic-reader.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'
import type { TopicIds } from '../cluster/topic-ids.ts'
import { traceCommit } from '../tracing/tracing.ts'
import { produceVersion, type TransactionIdentity, type TransactionSession } from './transaction-session.ts'
import type { NextOffset } from '../consumer/consumed-message.ts'
import { produceBatches, type ProduceResult } from '../cluster/wire.ts'
import { SharedRequests } from '../producer/shared-requests.ts'
import { isRejected, ProducerSequence } from '../producer/producer-sequence.ts'
import { checkedInTransaction } from '../producer/outgoing-message.ts'
import { requireKnownOptions, requirePositionFields, requireTopic } from '../arguments.ts'
import { isPlainObject } from '../../base/host/realms.ts'
import { refuseSurplus } from '../surplus-arguments.ts'
import { DelayedInTransaction } from './delayed-in-transaction.ts'
import type { AssignedPartition } from '../consumer/assignment.ts'

const allReplicas = -1

export class OpenTransaction implements Transaction {
  readonly signal: AbortSignal
  readonly #router: TopicRouter
  readonly #session: TransactionSession
  readonly #identity: TransactionIdentity
  /** Collects the messages of each partition into batches. Sending a batch resolves to its base offset. */
  readonly #accumulators = new Accumulators<BatchBuilder, number>()
  readonly #joins: SerialAccumulator<AssignedPartition[], void>
  readonly #requests: SharedRequests<ProduceResult>
  readonly #settings: BatchSettings
  readonly #writer: MessageWriter
  readonly #open = new Set<Promise<unknown>>()
  /** Created for the first message that is delayed or cancels one. */
  #delayed: DelayedInTransaction | undefined
  #isBegun = false
  /** One acknowledged message. {@link isCommitted} tries to read it to learn whether the transaction committed. */
  #stored: SentMessage | undefined
  /** Whether the program has set a delay header itself, so that a stored message may be hidden. */
  #hasDelayHeaders = false
  /** Whether a failed batch may have been stored after all, which makes the next sequence number uncertain. */
  #hasLostBatch = false
  #failure: { readonly error: unknown } | undefined
  /** Whether the commit has begun. */
  #isOver = false

  constructor (
    router: TopicRouter,
    admission: Admission,
    settings: BatchSettings,
    session: TransactionSession,
    identity: TransactionIdentity,
    signal: AbortSignal
  ) {
    this.#router = router
    this.#settings = settings
    const accumulatorOf = (topic: KnownTopic, partition: number): SerialAccumulator<BatchBuilder, number> => {
      if (this.#failure !== undefined) throw this.#failure.error
      return this.#accumulators.get(topic.name, partition) ??
        this.#accumulators.add(topic.name, partition, this.#openAccumulator(topic, partition))
    }
    const write = (message: RawSend): Promise<SentMessage> => this.#writer.sendUntraced(message, true)
    const delayed = (): DelayedInTransaction => {
      this.#delayed ??= new DelayedInTransaction(router, admission, identity.isRingMQ, write)
      return this.#delayed
    }
    this.#writer = new MessageWriter(router, admission, {
      settings,
      accumulatorOf,
      isPart: true,
      sendDelayed: message => delayed().send(message),
      complete: (own, stored) => delayed().complete(own, stored)
    })
    this.#session = session
    this.#identity = identity
    this.signal = signal
    this.#requests = new SharedRequests(router.sizes, (connection, topics) =>
      produceBatches(connection, {
        acks: allReplicas,
        timeoutMs: brokerTimeoutMs(router.cluster.responseTimeoutMs),
        transactionalId: session.transactionalId,
        version: produceVersion(identity)
      }, topics), session.transactionalId)
    this.#joins = new SerialAccumulator<AssignedPartition[], void>(
      () => [],
      async partitions => await session.join(identity, partitions)
    )
  }

  /** Whether the brokers may know of this transaction. */
  get isBegun (): boolean {
    return this.#isBegun
  }

  /** Whether a batch may still arrive at a broker, or may have been stored without an acknowledgement. */
  get hasLostBatches (): boolean {
    return this.#hasLostBatch || this.#open.size > 0
  }

  /** The operation that has waited longest for the brokers, if any. */
  get oldestOperation (): object | undefined {
    return this.#open.values().next().value
  }

  /** Fails the transaction. Everything that has not been sent yet fails with the first such error. */
  fail (error: unknown): void {
    this.#failure ??= { error }
  }

  /** Resolves when everything sent so far is stored. @throws the first error of the transaction */
  async settle (): Promise<void> {
    while (this.#open.size > 0) await Promise.allSettled(this.#open)
    if (this.#failure !== undefined) throw this.#failure.error
    this.#isOver = true
  }

  /** Resolves when calls by name see what the committed transaction has done to delayed messages. */
  untilVisible (): Promise<void> | undefined {
    return this.#delayed?.untilVisible()
  }

  /**
   * Determines the outcome of an ended transaction by checking whether a read-committed fetch returns one of its
   * messages. It returns undefined if the outcome cannot be determined.
   */
  async isCommitted (): Promise<boolean | undefined> {
    if (this.#stored === undefined) return undefined
    const { topic, partition, offset } = this.#stored
    const { cluster } = this.#router
    for await (const batches of readBatches(
      cluster,
      topic,
      [{ partition, offset, end: offset + 1 }],
      timeoutSignal(cluster.timeoutMs),
      { isolation: 'read-committed' }
    )) {
      if (messagesIn(batches).next().done === false) return true
      if (endOf(batches.bytes, offset) > offset) return false
    }
    return undefined
  }

  send (given: MessageToSend<unknown, unknown>, surplus?: unknown, serializers?: AnySerializers): Promise<SentMessage> {
    return this.#track(async () => {
      refuseSurplus('send', surplus)
      const message = checkedInTransaction(serialized<RawSend>(given, serializers), this.#settings.partitioner)
      for (const name in message.headers) this.#hasDelayHeaders ||= isDelayHeader(name)
      if (message[condition] !== undefined) {
        message[condition].waits = this.#delayed?.hasUsed(message[condition]) === true
      }
      return await this.#writer.send(message)
    })
  }

  sendOffsets (group: string | GroupMemberName, offsets: readonly OffsetToCommit[], surplus?: unknown): Promise<void> {
    return this.#track(async () => {
      refuseSurplus('sendOffsets', surplus)
      const owner = typeof group === 'string' ? { group } : copyArgument(group)
      if (typeof owner?.group !== 'string' || owner.group === '') {
        throw invalidArgument('group', group, 'the name of a consumer group, or { group, memberId, generation }')
      }
      if (isPlainObject(owner)) requireKnownOptions(owner, ['group', 'memberId', 'generation', 'instanceId'])
      if (!Array.isArray(offsets)) {
        throw invalidArgument('offsets', offsets, "a list such as [{ topic: 'orders', partition: 0, offset: 17 }]")
      }
      const next = offsets.map(checkedOffset)
      for (const offset of offsets) requirePositionFields(offset, ['topicId', 'metadata', 'unfinished'])
      const topicIds = namedIds(offsets)
      if (next.length === 0) return
      this.#isBegun = true
      await traceCommit(
        owner.group,
        next,
        async () => await this.#session.storeOffsets(this.#identity, owner, next, topicIds),
        this.#router.cluster
      )
    })
  }

  /** Runs one operation of the transaction. Its failure fails the whole transaction, even if it is not awaited. */
  #track<T> (run: () => Promise<T>): Promise<T> {
    if (this.#isOver) {
      return Promise.reject(
        new RingMQError(
          'TRANSACTION_ENDED',
          'the transaction has ended: its callback must await everything that uses it'
        )
      )
    }
    const part = this.#failure === undefined ? run() : Promise.reject(this.#failure.error)
    const settled = part.then(() => {}, error => this.fail(error)).finally(() => this.#open.delete(settled))
    this.#open.add(settled)
    return part
  }

  #openAccumulator ({ name: topic, bytesMax }: KnownTopic, partition: number): SerialAccumulator<BatchBuilder, number> {
    this.#isBegun = true
    let joined: Promise<void> | undefined
    if (this.#identity.version === 1) {
      const { batch, response } = this.#joins.filling
      batch.push({ topic, partition })
      joined = response
    }
    return new SerialAccumulator(() => new BatchBuilder(Math.min(bytesMax, this.#settings.batchBytes)), async batch => {
      await joined
      // A batch that follows a failed one would be out of order.
      if (this.#failure !== undefined) throw this.#failure.error
      return await this.#store(topic, partition, batch)
    })
  }

  async #store (topic: string, partition: number, batch: BatchBuilder): Promise<number> {
    const { sequences } = this.#identity
    const name = `${topic}/${partition}`
    const sequence = sequences.get(name) ?? new ProducerSequence(this.#identity)
    sequences.set(name, sequence)
    const baseSequence = sequence.next
    const records = sequence.stamp(batch, codecFor(batch, this.#settings), true)
    let attempts = 0
    try {
      const baseOffset = await this.#router.requestLeader(topic, partition, true, async connection => {
        const sharedBytesMax = attempts++ === 0 ? batch.targetBytes : 0
        const { signals } = batch
        const delays = this.#delayed?.asksForHeaders(topic) === true
        const ready = { topic, topicId: zeroUuid, index: partition, records, signals, delays, sharedBytesMax }
        const { errorCode, errorMessage, baseOffset, matches } = (await this.#requests.request(connection, ready))!
        if (errorCode === ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED) check(errorCode, null, this.#session.needs)
        checkTopic(topic, errorCode, errorMessage, 'Write', this.#router.cluster.username)
        for (const condition of signals ?? []) condition.match = matches?.[condition.index]
        return baseOffset
      })
      const mayBeHidden = this.#hasDelayHeaders || this.#delayed?.asksForHeaders(topic) === true
      if (!mayBeHidden) this.#stored ??= { topic, partition, offset: baseOffset }
      sequence.advance(batch.count, baseSequence)
      return baseOffset
    } catch (error) {
      this.fail(error)
      if (!isRejected(error) || attempts > 1) this.#hasLostBatch = true
      throw error
    }
  }
}

function namedIds (offsets: readonly OffsetToCommit[]): TopicIds {
  const ids = new Map<string, string>()
  for (const { topic, topicId } of offsets) {
    if (topicId === undefined) continue
    const id = String(topicId).replaceAll('-', '').toLowerCase()
    if (!/^[\da-f]{32}$/.test(id) || (ids.get(topic) ?? id) !== id) {
      throw invalidArgument('topicId', topicId, "the topic's UUID, the same for all its offsets")
    }
    ids.set(topic, id)
  }
  return ids
}

function checkedOffset (
  { topic, partition, offset, metadata }: OffsetToCommit & Pick<NextOffset, 'metadata'>
): NextOffset {
  const next = Number(offset)
  requireTopic(topic)
  if (!Number.isInteger(partition) || partition < 0) {
    throw invalidArgument('partition', partition, 'the number of a partition')
  }
  if (typeof offset === 'string' || !Number.isSafeInteger(next) || next < 0) {
    throw invalidArgument('offset', offset, 'the offset of the next message to read, as a number')
  }
  return { topic, partition, offset: next, metadata: typeof metadata === 'string' ? metadata : undefined }
}
