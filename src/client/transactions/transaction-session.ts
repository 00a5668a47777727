/**
 * What a transactional producer asks coordinators: its identity, who takes part, offsets, and the end. The ways of both versions of transactions are
 * told apart here.
 *
 * ```
 *              version 1                                                   version 2
 *  begin       nothing                                                     nothing
 *  partition   AddPartitionsToTxn, then Produce                            Produce 12
 *  offsets     AddOffsetsToTxn, then TxnOffsetCommit                       TxnOffsetCommit 5
 *  end         EndTxn; the identity stays                                  EndTxn 5 gives the identity of the next transaction
 *  in doubt    InitProducerId with the identity: the next epoch, or word that another producer has taken over
 * ```
 */
import { systemClock } from '../../base/clock.ts'
import { ErrorCode, isRetriable } from '../../base/domain/error-code.ts'
import { transactionsTopic } from '../../base/domain/internal-topics.ts'
import { levelFeature } from '../../base/versions.ts'
import { addOffsetsToTxn } from '../../protocol/apis/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../protocol/apis/add-partitions-to-txn.ts'
import { apiVersions } from '../../protocol/apis/api-versions.ts'
import { endTxn } from '../../protocol/apis/end-txn.ts'
import { initProducerId } from '../../protocol/apis/init-producer-id.ts'
import { txnOffsetCommit } from '../../protocol/apis/txn-offset-commit.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import type { Cluster, ProducerIdentity } from '../cluster/cluster.ts'
import { retrying } from '../deadlines.ts'
import type { Connection } from '../cluster/connection.ts'
import { Coordinator } from '../cluster/coordinator.ts'
import { RingMQError } from '../errors/error.ts'
import { idsOf, InputDeletedError, type TopicIds, topicsOf } from '../cluster/topic-ids.ts'
import { unknownMsMax } from '../cluster/topic-router.ts'
import type { ProducerSequence } from '../producer/producer-sequence.ts'
import type { NextOffset } from '../consumer/consumed-message.ts'
import { byTopic, committedPartition } from '../cluster/by-topic.ts'

export interface TransactionIdentity extends ProducerIdentity {
  readonly version: 1 | 2
  /** By `TOPIC/PARTITION`. */
  readonly sequences: Map<string, ProducerSequence>
}

/** Who stores offsets: a member of the group, or somebody else. */
export interface OffsetsOwner {
  readonly group: string
  readonly memberId?: string | undefined
  readonly generation?: number | undefined
  readonly instanceId?: string | undefined
  /** The topics that a consumer of this SDK has read. */
  readonly topicIds?: TopicIds | undefined
}

export interface TransactionSessionOptions {
  readonly transactionalId: string
  /** After that the coordinator aborts an open transaction. */
  readonly transactionMs: number
}

/** A new cluster raises its feature level a moment after its brokers are ready. One that is being upgraded can take days. */
const levelWaitMsMax = 10_000
/**
 * Coordinators forget an id that is unused for a week, or earlier when they need the room. After a pause this long the
 * identity is renewed before the work begins, which also finds out whether another producer has taken the id over.
 */
const idleMsMax = 10_000
const software = { clientSoftwareName: 'ringmq', clientSoftwareVersion: '1' }
const versionFeature = 'transaction.version'
const requestVersions = {
  1: { produce: 9, storeOffsets: 3, end: 3 },
  2: { produce: 12, storeOffsets: 5, end: 5 }
} as const
/** Another producer has taken over, or the coordinator has aborted the transaction because its time was up. */
const epochErrors: ReadonlySet<string> = new Set(['PRODUCER_FENCED', 'INVALID_PRODUCER_EPOCH'])
/** What else brokers say when the transaction cannot go on, and the next one can. */
const lostErrors: ReadonlySet<string> = new Set([
  ...epochErrors,
  'TRANSACTION_ABORTABLE',
  'INVALID_TXN_STATE',
  'INVALID_PRODUCER_ID_MAPPING',
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'UNKNOWN_PRODUCER_ID'
])

/** From brokers without transactions. */
const missingFeatureErrors: ReadonlySet<string> = new Set(['INVALID_REQUEST', 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'])

/** Nobody is told that of a transaction that is committed. */
const undecidedErrors: ReadonlySet<string> = new Set(['TRANSACTION_ABORTABLE', 'INVALID_TXN_STATE'])

const isOneOf = (codes: ReadonlySet<string>, error: unknown): boolean =>
  error instanceof BrokerError && codes.has(error.code)
export const isEpochError = (error: unknown): boolean => isOneOf(epochErrors, error)
export const produceVersion = ({ version }: TransactionIdentity): number => requestVersions[version].produce

export class TransactionSession {
  readonly #cluster: Cluster
  readonly #options: TransactionSessionOptions
  readonly #coordinator: Coordinator
  #identity: TransactionIdentity | undefined
  /** What the last transaction left behind is not known: the next one needs another epoch. */
  #needsNewEpoch = false
  /** When the coordinator last confirmed the identity, by the wall clock, which goes on while the machine sleeps. */
  #confirmedAtMs = 0
  #fenced: RingMQError | undefined

  constructor (cluster: Cluster, options: TransactionSessionOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#coordinator = new Coordinator(cluster, 'transaction', options.transactionalId)
  }

  get transactionalId (): string {
    return this.#options.transactionalId
  }

  /** The identity for the next transaction. @throws RingMQError  PRODUCER_FENCED */
  async identity (): Promise<TransactionIdentity> {
    if (this.#fenced !== undefined) throw this.#fenced
    if (systemClock.wallMs() - this.#confirmedAtMs > idleMsMax) this.#needsNewEpoch = true
    if (this.#identity === undefined || this.#needsNewEpoch) await this.#renew()
    return this.#identity!
  }

  async #renew (): Promise<void> {
    let mayCome = false
    try {
      this.#identity = await retrying(
        Math.min(this.#cluster.timeoutMs, levelWaitMsMax),
        async () =>
          await this.#requestIdentity().catch(async error => {
            mayCome = isOneOf(missingFeatureErrors, error) && await this.#supportsTransactions()
            throw error
          }),
        () => mayCome
      )
      this.#needsNewEpoch = false
      this.#confirmedAtMs = systemClock.wallMs()
    } catch (error) {
      throw this.#explain(error)
    }
  }

  async #requestIdentity (): Promise<TransactionIdentity> {
    const { transactionalId, transactionMs: transactionTimeoutMs } = this.#options
    const { producerId = -1, epoch: producerEpoch = -1 } = this.#identity ?? {}
    return await this.#coordinator.request(async connection => {
      const { finalizedFeatures } = await connection.request(apiVersions, 3, software)
      const isSecond = finalizedFeatures.some(({ name, maxVersionLevel }) =>
        name === versionFeature && maxVersionLevel >= 2
      )
      const response = await connection.request(initProducerId, 4, {
        transactionalId,
        transactionTimeoutMs,
        producerId,
        producerEpoch
      })
      check(response.errorCode)
      return {
        producerId: response.producerId,
        epoch: response.producerEpoch,
        version: isSecond ? 2 : 1,
        sequences: new Map()
      }
    })
  }

  /** Whether a broker can work at the level of transactions. The present level says nothing: it may have risen since the refusal. */
  async #supportsTransactions (): Promise<boolean> {
    try {
      const { supportedFeatures } = await (await this.#cluster.any()).request(apiVersions, 3, software)
      return supportedFeatures.some(({ name, maxVersion }) =>
        name === levelFeature && maxVersion >= transactionsTopic.level
      )
    } catch {
      return false // the refusal tells more than this failure
    }
  }

  #explain (error: unknown): unknown {
    const { transactionalId, transactionMs } = this.#options
    if (isEpochError(error)) {
      this.#fenced = new RingMQError(
        'PRODUCER_FENCED',
        `another producer with the transactional id ${
          JSON.stringify(transactionalId)
        } has started since, and this one cannot go on; ` +
          'producers that run at the same time need an id each',
        { cause: error }
      )
      return this.#fenced
    }
    const code = error instanceof BrokerError ? error.code : undefined
    if (code === 'INVALID_TRANSACTION_TIMEOUT') {
      return new RingMQError(
        code,
        `timeout: the brokers allow no transactions of ${transactionMs} ms; their limit is 15 minutes by default`,
        { cause: error }
      )
    }
    if (code !== undefined && missingFeatureErrors.has(code)) {
      return new RingMQError(
        'UNSUPPORTED_VERSION',
        'the cluster has no transactions: one of its brokers is of an earlier version or has never started, or `ringmq cluster upgrade` is still to be run',
        { cause: error }
      )
    }
    return error
  }

  /** Makes partitions take part, which version 1 needs. */
  async join (
    { producerId, epoch: producerEpoch }: TransactionIdentity,
    partitions: ReadonlyArray<{ readonly topic: string, readonly partition: number }>
  ): Promise<void> {
    const { transactionalId } = this.#options
    const topics = byTopic(partitions, ({ partition }) => partition)
    await this.#coordinator.request(async connection => {
      const response = await connection.request(addPartitionsToTxn, 3, {
        transactionalId,
        producerId,
        producerEpoch,
        topics
      })
      const codes = response.topics.flatMap(({ partitions }) => partitions).map(({ errorCode }) => errorCode).filter(
        code => code !== ErrorCode.NONE
      )
      // If one cannot take part the others are not asked.
      check(codes.find(code => code !== ErrorCode.OPERATION_NOT_ATTEMPTED) ?? ErrorCode.NONE)
    })
  }

  /** Stores offsets that count once the transaction is committed. */
  async storeOffsets (
    identity: TransactionIdentity,
    { group: groupId, memberId = '', generation = -1, instanceId, topicIds }: OffsetsOwner,
    offsets: readonly NextOffset[]
  ): Promise<void> {
    const { transactionalId } = this.#options
    const { producerId, epoch: producerEpoch, version } = identity
    if (version === 1) {
      await this.#coordinator.request(async connection =>
        check(
          (await connection.request(addOffsetsToTxn, 3, { transactionalId, producerId, producerEpoch, groupId }))
            .errorCode
        )
      )
    }
    const topics = byTopic(offsets, committedPartition)
    const request = {
      transactionalId,
      groupId,
      producerId,
      producerEpoch,
      generationIdOrMemberEpoch: generation,
      memberId,
      groupInstanceId: instanceId ?? null,
      topics
    }
    let unknownSinceMs: number | undefined
    await new Coordinator(this.#cluster, 'group', groupId).request(async connection => {
      const response = await connection.request(txnOffsetCommit, requestVersions[version].storeOffsets, request)
      const codes = response.topics.flatMap(({ partitions }) => partitions).map(({ errorCode }) => errorCode)
      if (topicIds !== undefined) await this.#checkInput(connection, offsets, topicIds)
      else if (codes.includes(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) {
        // Brokers also say this where they mean "ask again": only the metadata tell whether something is missing.
        unknownSinceMs ??= systemClock.monotonicMs()
        await this.#checkPartitions(offsets, systemClock.monotonicMs() - unknownSinceMs < unknownMsMax)
      }
      for (const code of codes) check(code)
    })
  }

  /** @param mayBeNew  what is missing may have been made a moment ago */
  async #checkPartitions (offsets: readonly NextOffset[], mayBeNew: boolean): Promise<void> {
    const counts = new Map(
      (await this.#cluster.existingTopics(topicsOf(offsets))).map(({ name, partitions }) => [name, partitions.length])
    )
    const missing = offsets.find(({ topic, partition }) => partition >= (counts.get(topic) ?? 0))
    if (missing === undefined) return
    const { topic, partition } = missing
    throw new BrokerError(
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      counts.has(topic) ? `topic ${topic} has no partition ${partition}` : `there is no topic ${topic}`,
      mayBeNew
    )
  }

  /**
   * The request has only names. If they still mean the same topics to the broker that has answered it, they did so then.
   * To leave the offsets out is not enough: only with them does the group refuse the results of a member that has lost its partitions.
   */
  async #checkInput (connection: Connection, offsets: readonly NextOffset[], topicIds: TopicIds): Promise<void> {
    const names = topicsOf(offsets)
    const present = idsOf(await this.#cluster.existingTopics(names, connection))
    const deleted = names.find(name => present.get(name) !== topicIds.get(name))
    if (deleted !== undefined) throw new InputDeletedError(deleted, present.has(deleted))
  }

  /**
   * Resolves when the transaction is committed for certain.
   * @throws RingMQError  OUTCOME_UNKNOWN: it may be committed; if the cause {@link isEpochError}, it has ended one way or the other. Anything else: it is not
   */
  async commit (identity: TransactionIdentity): Promise<void> {
    const uncertainAttempts = { count: 0 }
    try {
      await this.#end(identity, true, uncertainAttempts)
    } catch (error) {
      this.#needsNewEpoch = true
      if (uncertainAttempts.count === 0 || isOneOf(undecidedErrors, error)) throw error
      throw new RingMQError(
        'OUTCOME_UNKNOWN',
        `the coordinator did not answer: the transaction of ${
          JSON.stringify(this.transactionalId)
        } may be committed or not`,
        { cause: error }
      )
    }
  }

  /**
   * Aborts what was begun. If the coordinator cannot be told now, the next transaction tells it, or its time-out ends this one.
   *
   * @param failure        why
   * @param hasLostBatches  some may be under way, or of an unknown fate
   * @returns what to tell the program
   */
  async abort (identity: TransactionIdentity, failure: unknown, hasLostBatches: boolean): Promise<unknown> {
    const isLost = isOneOf(lostErrors, failure)
    // From version 2 on the next transaction has an epoch of its own, so what comes late is refused.
    if (identity.version === 1 && (isLost || hasLostBatches)) this.#needsNewEpoch = true
    try {
      await this.#end(identity, false)
    } catch (error) {
      this.#needsNewEpoch = true
      // Only the answer to a new identity tells a producer that was replaced from one whose transaction took too long.
      if (isEpochError(error)) await this.#renew().catch(() => {})
    }
    if (!isLost) return failure
    const { code } = failure as BrokerError
    const causes = code === 'INVALID_PRODUCER_ID_MAPPING'
      ? 'they had forgotten its transactional id, which was unused for too long'
      : 'possible causes: it was open for too long, an operator aborted it, ' +
        'or one of its topics was deleted and made anew'
    const message = `the brokers have aborted the transaction (${code}); ${causes}`
    return this.#fenced ?? new RingMQError('TRANSACTION_ABORTED', message, { canRetry: true, cause: failure })
  }

  /** @param uncertainAttempts  counts attempts that may have done it although they failed */
  async #end (identity: TransactionIdentity, committed: boolean, uncertainAttempts = { count: 0 }): Promise<void> {
    const { producerId, epoch: producerEpoch, version } = identity
    const { transactionalId } = this.#options
    const response = await this.#coordinator.request(async connection => {
      uncertainAttempts.count++
      const reply = await connection.request(endTxn, requestVersions[version].end, {
        transactionalId,
        producerId,
        producerEpoch,
        committed
      })
      // A final refusal says that this attempt did nothing.
      if (reply.errorCode !== ErrorCode.NONE && !isRetriable(reply.errorCode)) uncertainAttempts.count--
      check(reply.errorCode)
      return reply
    })
    this.#confirmedAtMs = systemClock.wallMs()
    if (version === 1) return
    this.#needsNewEpoch = false
    this.#identity = { producerId: response.producerId, epoch: response.producerEpoch, version, sequences: new Map() }
  }
}
