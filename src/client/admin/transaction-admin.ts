/**
 * The requests behind the `transactions` commands. Coordinators report which transactions exist, and partition leaders
 * report how far each transaction holds back read-committed consumers.
 */
import { askEach, topicsAtOnce } from '../cluster/shared-lookups.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import { describeProducers } from '../../protocol/apis/describe-producers.ts'
import { describeTransactions } from '../../protocol/apis/describe-transactions.ts'
import { initProducerId } from '../../protocol/apis/init-producer-id.ts'
import { listTransactions } from '../../protocol/apis/list-transactions.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import type { BrokerInfo, Cluster } from '../cluster/cluster.ts'
import { mayRead } from '../cluster/topic-rights.ts'
import { retrying } from '../deadlines.ts'
import { Coordinator } from '../cluster/coordinator.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import type { AssignedTopic } from '../consumer/assignment.ts'

export interface TransactionInfo {
  readonly id: string
  /**
   * Kafka's name for the state: Ongoing, PrepareCommit or PrepareAbort while a transaction is open, and otherwise
   * Empty, CompleteCommit or CompleteAbort.
   */
  readonly state: string
  readonly producerId: number
  readonly producerEpoch: number
  readonly timeoutMs: number
  /** The start of the open transaction in milliseconds since 1970, or null if none is open. */
  readonly startedMs: number | null
  /** The partitions in which the open transaction has written messages or offsets and has not ended yet. */
  readonly topics: readonly AssignedTopic[]
  readonly coordinator: BrokerInfo
}

/** A partition in which an open transaction holds back read-committed consumers. */
export interface HeldPartition {
  readonly topic: string
  readonly partition: number
  /** The transaction's first offset, or null if it has written nothing here, or the client may not read the topic. */
  readonly firstOffset: number | null
  /** The last stable offset, where read-committed consumers stop. It is null while the partition has no leader. */
  readonly stableEnd: number | null
  readonly end: number | null
}

export const openStates = ['Ongoing', 'PrepareCommit', 'PrepareAbort']
export const isOpen = ({ state }: Pick<TransactionInfo, 'state'>): boolean => openStates.includes(state)

/** The maximum number of transactional ids in one DescribeTransactions request. */
const idsAtOnce = 500
const topicIdPattern = /^[0-9a-f]{32}$/

export class TransactionAdmin {
  readonly #cluster: Cluster

  constructor (cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Returns the transactional ids of all coordinators, sorted by name.
   * @param states  the states to include; an empty list means all
   */
  async list (states: readonly string[]): Promise<TransactionInfo[]> {
    return await this.#retrying(async () => {
      // Two brokers may both report an id whose coordinator changes during the listing.
      const found = new Map<string, TransactionInfo>()
      for (const coordinator of await this.#cluster.brokers()) {
        const connection = await this.#cluster.to(coordinator.id)
        const { errorCode, transactions } = await connection.request(listTransactions, 1, {
          statesFilter: states,
          producerIdsFilter: []
        })
        check(errorCode)
        const ids = transactions.map(({ transactionalId }) => transactionalId)
        for (let at = 0; at < ids.length; at += idsAtOnce) {
          const described =
            (await connection.request(describeTransactions, 0, { transactionalIds: ids.slice(at, at + idsAtOnce) }))
              .transactions
          for (const entry of described) {
            if (entry.errorCode === ErrorCode.NONE) found.set(entry.transactionalId, infoOf(entry, coordinator))
          }
        }
      }
      return [...found.values()].sort((a, b) => a.id < b.id ? -1 : 1)
    })
  }

  /** Returns undefined if there is no such id. */
  async find (id: string): Promise<TransactionInfo | undefined> {
    return await new Coordinator(this.#cluster, 'transaction', id, 'Describe').request(
      async (connection, coordinator) => {
        const [entry] = (await connection.request(describeTransactions, 0, { transactionalIds: [id] })).transactions
        if (entry === undefined || entry.errorCode === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) return undefined
        check(entry.errorCode, null, { transactionalId: ['Describe', id] })
        return infoOf(entry, coordinator)
      }
    )
  }

  /**
   * Returns the ids of the deleted topics in these transactions. Brokers report a deleted topic by its id in place of
   * its name, but an existing topic may also have a name that looks like an id.
   */
  async deletedTopics (transactions: readonly TransactionInfo[]): Promise<Set<string>> {
    const names = new Set(
      transactions.flatMap(({ topics }) => topics.map(({ topic }) => topic)).filter(name => topicIdPattern.test(name))
    )
    if (names.size > 0) {
      for (const { name } of await this.#retrying(async () => await this.#cluster.existingTopics([...names]))) {
        names.delete(name)
      }
    }
    return names
  }

  /** Returns, per partition, where the transaction starts, where read-committed consumers stop, and the log's end. */
  async held ({ topics, producerId }: TransactionInfo): Promise<HeldPartition[]> {
    return await this.#retrying(async () => {
      const known = new Map(
        (await this.#cluster.existingTopics(topics.map(({ topic }) => topic))).map(topic => [topic.name, topic])
      )
      return await askEach(topics, topicsAtOnce, async ({ topic: name, partitions }) => {
        const topic = known.get(name)
        // Query only partitions that have a leader. Skip internal topics, because no consumer reads them.
        const led = topic === undefined || topic.internal
          ? []
          : partitions.filter(index => (topic.partitions[index]?.leader ?? -1) >= 0)
        const first = new Map<number, number>()
        const readable = led.length > 0 && await mayRead(this.#cluster, name) ? led : []
        for (const [node, indexes] of Map.groupBy(readable, index => topic!.partitions[index]!.leader)) {
          const response = await (await this.#cluster.to(node)).request(describeProducers, 0, {
            topics: [{ name, partitionIndexes: indexes }]
          })
          for (const { index, errorCode, activeProducers } of response.topics.flatMap(({ partitions }) => partitions)) {
            // Only the first offset needs Read, so one topic without that right must not hide the others.
            if (errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED) check(errorCode)
            first.set(
              index,
              activeProducers.find(producer => producer.producerId === producerId)?.currentTxnStartOffset ?? -1
            )
          }
        }
        const ends = led.length === 0 ? undefined : await this.#cluster.offsetsAt(topic!, led, -1)
        const stableEnds = led.length === 0
          ? undefined
          : await this.#cluster.offsetsAt(topic!, led, -1, 'read-committed')
        return partitions.map(partition => {
          const firstOffset = first.get(partition) ?? -1
          return {
            topic: name,
            partition,
            firstOffset: firstOffset < 0 ? null : firstOffset,
            stableEnd: stableEnds?.get(partition) ?? null,
            end: ends?.get(partition) ?? null
          }
        })
      })
    })
  }

  /**
   * Aborts a transaction through its coordinator, so that all its partitions get the same outcome. The request carries
   * the producer id and epoch. Current producers use a new epoch for each transaction, so the request cannot abort a
   * later transaction of the same transactional id.
   *
   * @returns the transaction's state afterwards, with the partitions whose leaders have not learnt of the abort yet
   */
  async abort (
    { id: transactionalId, producerId, producerEpoch, timeoutMs: transactionTimeoutMs }: TransactionInfo
  ): Promise<TransactionInfo | undefined> {
    await new Coordinator(this.#cluster, 'transaction', transactionalId).request(async connection => {
      const { errorCode } = await connection.request(initProducerId, 4, {
        transactionalId,
        transactionTimeoutMs,
        producerId,
        producerEpoch
      })
      // CONCURRENT_TRANSACTIONS means that the abort is decided, but has not reached all partitions yet.
      if (errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS) check(errorCode)
    })
    return await this.find(transactionalId)
  }

  async #retrying<T> (attempt: () => Promise<T>): Promise<T> {
    // If no broker responds at all, fail at once without retries.
    await this.#cluster.brokers()
    return await retrying(
      this.#cluster.timeoutMs,
      attempt,
      error => error instanceof ConnectionError || (error instanceof BrokerError && error.canRetry)
    )
  }
}

export function infoOf (
  entry: ResponseToRead<typeof describeTransactions>['transactions'][number],
  coordinator: BrokerInfo
): TransactionInfo {
  const { transactionalId: id, state, producerId, producerEpoch, timeoutMs, startTimeMs, topics } = entry
  return {
    id,
    state,
    producerId,
    producerEpoch,
    timeoutMs,
    startedMs: startTimeMs < 0 ? null : startTimeMs,
    topics: topics.map(({ name: topic, partitions }) => ({ topic, partitions: [...partitions].sort((a, b) => a - b) }))
      .sort((a, b) => a.topic < b.topic ? -1 : 1),
    coordinator
  }
}

/**
 * Returns why the abort failed, or undefined if it succeeded. The coordinator reports success even if the producer had
 * already ended the transaction, so this checks the state afterwards. An abort raises the producer's epoch by one. If
 * the epoch has grown by more, the state may belong to a later transaction, and the outcome is unknown.
 */
export function abortProblem (before: TransactionInfo, after: TransactionInfo | undefined): string | undefined {
  const epochs = after?.producerId === before.producerId ? after.producerEpoch - before.producerEpoch : Infinity
  const state = epochs <= 1 ? after!.state : 'Empty'
  if (state.endsWith('Abort')) return undefined
  if (state.endsWith('Commit')) return 'was not aborted: its producer committed it first'
  if (state === 'Ongoing' && epochs === 0) return 'is still open: its coordinator was busy; try again'
  return 'has ended, but its coordinator no longer knows whether it was committed or aborted'
}
