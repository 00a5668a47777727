/**
 * Serves the transaction checks of a producer group. It long-polls the leaders of the group's topics for half messages
 * whose decision is overdue, asks the program for the outcome of each transaction, and sends the decision to the
 * broker.
 *
 * ```
 *  round:  find the leaders -> at each: poll -> messages -> program -> commit, rollback or nothing -> poll …
 *          the round's time is up, or a leader has changed -> next round
 * ```
 */
import { inspect } from 'node:util'
import { systemClock } from '../../base/clock.ts'
import { realDelay } from '../../base/host/real-timers.ts'
import { isError } from '../../base/host/realms.ts'
import type { RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { halfCheck } from '../../protocol/apis/half-check.ts'
import { isShutOut } from '../errors/access-error.ts'
import { brokerError } from '../errors/broker-error.ts'
import { guarded } from '../callbacks.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { ClosedError } from '../errors/connection-error.ts'
import { retryDelayMs } from '../deadlines.ts'
import { RingMQError } from '../errors/error.ts'
import { messageOf } from '../reader/message-feed.ts'
import { messageIdPrefix } from '../delayed/message-id.ts'
import type { Handlers } from '../runs.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import { messagesIn } from '../reader/topic-reader.ts'
import { corruptBatch, damageIn } from '../reader/intact-batches.ts'
import type { CheckedMessage, Decision, TransactionState } from './transaction-state.ts'
import { byTopic } from '../cluster/by-topic.ts'

export interface CheckOptions {
  readonly group: string
  readonly topics: readonly string[]
  /** Asks the program for the outcome of a transaction. */
  readonly check: (transactionId: string, messageId: string, message: CheckedMessage) => Promise<TransactionState>
  readonly decide: (messageId: string, decision: Decision) => Promise<unknown>
  readonly onError?: ((error: unknown) => void) | undefined
}

type CheckRequest = RequestToWrite<typeof halfCheck>['topics']
type CheckResult = ResponseToRead<typeof halfCheck>['topics'][number]['partitions'][number]

/** The leaders and partitions are looked up again after polling for this fraction of the response timeout. */
const waitShare = 0.5
/**
 * The most messages awaiting a commit or rollback that one poll returns per partition. It is small because the program
 * decides them one after another, and the broker asks again if it gets no decision in time.
 */
const messagesMax = 100
/** The retry delay after a login or permission failure. Giving up would let the broker roll back undecided messages. */
const shutOutPauseMs = 5000

export class TransactionChecks {
  readonly #cluster: Cluster
  readonly #handlers: Handlers
  readonly #options: CheckOptions
  readonly #roundMs: number
  /** A dedicated connection to each leader, because a long poll blocks all later responses on its connection. */
  readonly #connections = new Map<number, Connection>()
  #problem = ''
  /** Whether the current round of polls failed because of the client's credentials or permissions. */
  #isShutOut = false

  constructor (cluster: Cluster, handlers: Handlers, options: CheckOptions) {
    this.#handlers = handlers
    this.#cluster = cluster
    this.#options = options
    this.#roundMs = cluster.responseTimeoutMs * waitShare
  }

  /** Resolves when the client begins to close and the running checks have ended. */
  async run (): Promise<void> {
    const { draining } = this.#handlers
    // Closing the connections makes the brokers send their checks to other producers of the group.
    draining.addEventListener('abort', () => {
      for (const connection of this.#connections.values()) connection.close()
    })
    for (let failures = 0; !draining.aborted;) {
      this.#isShutOut = false
      try {
        const topics = await this.#cluster.existingTopics(this.#options.topics)
        const endMs = systemClock.monotonicMs() + this.#roundMs
        const rounds = [...requestsOf(topics)].map(async ([node, request]) =>
          await this.#pollBroker(node, request, new Map(topics.map(topic => [topic.name, topic])), endMs)
        )
        const isGood = (await Promise.all(rounds)).every(good => good)
        if (isGood && rounds.length > 0) {
          failures = 0
          continue
        }
        for (const { name } of topics) this.#cluster.distrustLeaders(name)
      } catch (error) {
        if (error instanceof ClosedError || draining.aborted) return
        this.#report(error)
      }
      // The back-off timer must not keep an otherwise idle process alive.
      await realDelay(this.#isShutOut ? shutOutPauseMs : retryDelayMs(++failures), { ref: false })
    }
  }

  /**
   * Polls one broker for overdue half messages until `endMs`, and asks the program to decide each of them.
   * @returns false if a request failed or a partition returned an error, for example after a leader change
   */
  async #pollBroker (
    node: number,
    topics: CheckRequest,
    known: ReadonlyMap<string, TopicInfo>,
    endMs: number
  ): Promise<boolean> {
    const { group: groupId } = this.#options
    try {
      for (let leftMs = endMs - systemClock.monotonicMs(); leftMs > 0; leftMs = endMs - systemClock.monotonicMs()) {
        const connection = await this.#connection(node)
        const response = await requestExtension(connection, halfCheck, {
          groupId,
          maxWaitMs: Math.ceil(leftMs),
          limit: messagesMax,
          topics
        })
        const partitions = response.topics.flatMap(({ name, partitions }) =>
          partitions.map(partition => ({ topic: known.get(name)!, partition }))
        )
        await this.#handlers.track(async () => {
          await Promise.all(partitions.map(async ({ topic, partition }) => await this.#decideAll(topic, partition)))
        })
        const rejected = partitions.find(({ partition }) => partition.errorCode !== 0)
        if (rejected === undefined) {
          this.#problem = ''
          continue
        }
        const error = brokerError(rejected.partition.errorCode, rejected.partition.errorMessage, {
          topic: ['Write', rejected.topic.name],
          transactionalId: ['Write', groupId]
        })
        if (!error.canRetry) this.#report(error)
        return false
      }
      return true
    } catch (error) {
      if (!this.#handlers.draining.aborted) this.#report(error)
      return false
    }
  }

  async #connection (node: number): Promise<Connection> {
    const open = this.#connections.get(node)
    if (open?.isOpen === true) return open
    const { draining } = this.#handlers
    draining.throwIfAborted()
    const connection = await this.#cluster.openTo(node)
    if (draining.aborted) connection.close()
    this.#connections.set(node, connection)
    return connection
  }

  async #decideAll (topic: TopicInfo, { index: partition, messages, records }: CheckResult): Promise<void> {
    if (records === null) return
    const { check, decide } = this.#options
    const damage = damageIn(records)
    if (damage !== undefined) {
      const offsets = { first: messages[0]!.offset, last: messages.at(-1)!.offset }
      return this.#report(corruptBatch({ topic: topic.name, partition }, { ...damage, ...offsets }))
    }
    const received = [...messagesIn({ partition, offset: 0, end: Infinity, bytes: records })]
    // The commits and rollbacks are awaited together after the loop, so that they can be batched into one request.
    const decisions: Array<Promise<void>> = []
    for (const [i, { offset, ownId, attempts: checks }] of messages.entries()) {
      // Stop if the client is closing. The broker will ask about the remaining messages again.
      if (this.#handlers.draining.aborted) break
      const { offset: _, timestamp: __, ...content } = messageOf({ topic: topic.name, partition }, received[i]!)
      const messageId = messageIdPrefix(topic.id, partition) + offset
      const transactionId = ownId!.slice(ownId!.indexOf('/') + 1)
      const message = { ...content, checks }
      await this.#attempt(async () => {
        const state = await check(transactionId, messageId, message)
        if (state !== 'unknown') decisions.push(this.#attempt(async () => await decide(messageId, state)))
      })
    }
    await Promise.all(decisions)
  }

  /** Runs `work`, and reports a failure instead of throwing. No retry is needed, because the broker will ask again. */
  async #attempt (work: () => Promise<unknown>): Promise<void> {
    try {
      await work()
    } catch (error) {
      if (!(error instanceof ClosedError)) this.#report(error)
    }
  }

  /** Reports an error, unless it is the same as the previous one. */
  #report (error: unknown): void {
    this.#isShutOut ||= isShutOut(error)
    const text = isError(error) ? String(error) : inspect(error)
    const problem = error instanceof RingMQError ? error.code : text
    if (problem === this.#problem) return
    this.#problem = problem
    const { group, onError } = this.#options
    if (onError != null) guarded(onError)(error)
    else {
      process.emitWarning(
        `the half messages of group ${group} cannot be checked (will retry): ${text}`,
        'RingMQWarning'
      )
    }
  }
}

/** Builds the request for each leader, which covers all partitions that it leads. */
function requestsOf (topics: readonly TopicInfo[]): Map<number, CheckRequest> {
  const led = topics.flatMap(({ name: topic, partitions }) =>
    partitions.filter(({ leader }) => leader >= 0).map(({ index, leader }) => ({ topic, index, leader }))
  )
  const byLeader = Map.groupBy(led, ({ leader }) => leader)
  return new Map(Array.from(byLeader, ([leader, own]) => [leader, byTopic(own, ({ index }) => ({ index }))]))
}
