/**
 * Sends the heartbeats of the consumer protocol (KIP-848), one at a time. A response names the partitions that the
 * member should have, and the member frees the others by omitting them from a later request.
 */
import { systemClock } from '../../../base/clock.ts'
import type { ResponseToRead } from '../../../protocol/api.ts'
import { consumerGroupHeartbeat } from '../../../protocol/apis/consumer-group-heartbeat.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Connection } from '../../cluster/connection.ts'
import { idsOf, type TopicIds } from '../../cluster/topic-ids.ts'
import { isShutOut } from '../../errors/access-error.ts'
import { BrokerError, check } from '../../errors/broker-error.ts'
import { sleep, startTimer, untilAborted } from '../../timers.ts'
import { partitionsOf } from '../assignment.ts'
import { Changes } from './changes.ts'
import { Generation } from './generation.ts'
import { heartbeatsASession, Session, type SessionOptions } from './session.ts'
import type { Subscription } from './subscription.ts'

type Response = ResponseToRead<typeof consumerGroupHeartbeat>
type PartitionsById = NonNullable<Response['assignment']>['topicPartitions']

interface Exchange {
  readonly sentAtMs: number
  readonly response: Response
}

export interface Joined extends Exchange {
  readonly memberId: string
  /** The ids of the subscribed topics just before the join. */
  readonly topicIds: TopicIds
}

export const heartbeatVersion = 1
/** A member learns only from a heartbeat that it has to take over the partitions of one that has left. */
const intervalMsMax = 1000

/** Returns the fields that a heartbeat may omit while the coordinator is known to have them. */
export const profileOf = ({ rebalanceMs, assignor }: SessionOptions, topics: readonly string[]) => ({
  rebalanceTimeoutMs: rebalanceMs,
  subscribedTopicNames: topics,
  serverAssignor: assignor ?? null
})

export class IncrementalSession extends Session {
  readonly generation: Generation
  /** The consumer's other connections. Topics are looked up there, so that all its parts agree on ids. */
  readonly #shared: Cluster
  readonly #subscription: Subscription
  readonly #urges = new Changes()
  #nextHeartbeat = Promise.withResolvers<void>()
  #granted: PartitionsById = []
  /** The subscription in the last heartbeat, if that succeeded. */
  #confirmedTopics: readonly string[] | undefined
  #lacksNames = false
  #isNaming = false
  #intervalMs = 0
  /** When the last successful heartbeat was sent. */
  #heardAtMs: number
  /** A time before the coordinator began to wait for the current revocation. */
  #settledAtMs: number
  #failure: unknown
  #cancelTimeout = (): void => {}

  constructor (cluster: Cluster, options: SessionOptions, subscription: Subscription, joined: Joined) {
    super(cluster, options)
    const { group, instanceId } = options
    const name = { group, memberId: joined.memberId, instanceId: instanceId ?? undefined, generation: 0 }
    this.generation = new Generation(name, this)
    this.#shared = cluster
    this.#subscription = subscription
    this.#heardAtMs = this.#settledAtMs = joined.sentAtMs
    this.#apply(joined, joined.topicIds)
    this.#beat()
  }

  async renew (): Promise<void> {
    this.#urges.announce()
    await untilAborted(this.#nextHeartbeat.promise, this.ended)
  }

  override end (): void {
    super.end()
    this.#cancelTimeout()
    this.#urges.announce()
  }

  async #beat (): Promise<void> {
    while (!this.ended.aborted) {
      const [urged, heartbeat] = [this.#urges.next, this.#nextHeartbeat]
      this.#nextHeartbeat = Promise.withResolvers()
      const isSettled = this.generation.revoked.length === 0
      try {
        // The response is applied out here, because an attempt that was given up may still get one.
        const { topics, ...exchange } = await this.coordinator.request(this.#send, this.cluster.responseTimeoutMs)
        if (this.ended.aborted) return
        if (isSettled) this.#settledAtMs = this.#heardAtMs
        this.#confirmedTopics = topics
        this.#apply(exchange)
      } catch (error) {
        if (isShutOut(error) || (error instanceof BrokerError && !error.canRetry)) return this.lose(error)
        this.#failure = error
      }
      heartbeat.resolve()
      await sleep(this.#intervalMs, urged)
    }
  }

  readonly #send = async (connection: Connection): Promise<Exchange & { topics: readonly string[] }> => {
    const { group: groupId, memberId, instanceId = null, generation: memberEpoch } = this.generation
    const topics = this.#subscription.names
    // A complete request makes the coordinator repeat the assignment, which a lost response may have carried.
    const profile = topics === this.#confirmedTopics ? {} : profileOf(this.options, topics)
    this.#confirmedTopics = undefined
    const request = { groupId, memberId, instanceId, memberEpoch, topicPartitions: this.#held(), ...profile }
    const sentAtMs = systemClock.monotonicMs()
    const response = await connection.request(consumerGroupHeartbeat, heartbeatVersion, request)
    check(response.errorCode, response.errorMessage, { group: ['Read', groupId], user: this.cluster.username })
    return { topics, sentAtMs, response }
  }

  /** Includes the partitions that are only granted, because the consumer may take them while the request travels. */
  #held (): PartitionsById {
    const { owned, topicIds } = this.generation
    const held = new Map(this.#granted.map(({ topicId, partitions }) => [topicId, new Set(partitions)]))
    for (const { topic, partition } of owned) {
      const id = topicIds.get(topic)!
      held.set(id, (held.get(id) ?? new Set<number>()).add(partition))
    }
    return Array.from(held, ([topicId, partitions]) => ({ topicId, partitions: [...partitions] }))
  }

  #apply (
    { sentAtMs, response: { memberEpoch, heartbeatIntervalMs, assignment } }: Exchange,
    found: TopicIds = new Map()
  ): void {
    const { sessionMs, rebalanceMs } = this.options
    const ownIntervalMs = Math.min(sessionMs, rebalanceMs) / heartbeatsASession
    this.#intervalMs = Math.min(heartbeatIntervalMs, ownIntervalMs, intervalMsMax)
    this.#heardAtMs = sentAtMs
    this.#failure = undefined
    this.generation.generation = memberEpoch
    if (assignment !== null) {
      this.#granted = assignment.topicPartitions.filter(({ partitions }) => partitions.length > 0)
      this.#assign(found)
    }
    if (this.#lacksNames && !this.#isNaming) this.#findNames()
    this.#restartTimeout()
  }

  /** Stops the consumer before the coordinator can evict it, since an eviction also moves the partitions it keeps. */
  #restartTimeout (): void {
    const { group, sessionMs, rebalanceMs } = this.options
    const silentAtMs = this.#heardAtMs + sessionMs
    const overdueAtMs = this.generation.revoked.length === 0 ? Infinity : this.#settledAtMs + rebalanceMs
    this.#cancelTimeout()
    this.#cancelTimeout = startTimer(Math.min(silentAtMs, overdueAtMs) - systemClock.monotonicMs(), () => {
      if (silentAtMs <= overdueAtMs) this.timeOutSilent(this.#failure)
      else this.timeOut(`a handler has kept group ${group} waiting for the rebalanceTimeout (${rebalanceMs} ms)`)
    })
  }

  /** Passes the granted partitions to the consumer, as far as the names of their topics are known. */
  #assign (found: TopicIds): void {
    const { topicIds } = this.generation
    const names = new Map([...topicIds, ...found].map(([topic, id]) => [id, topic]))
    const named = this.#granted.flatMap(one => names.has(one.topicId) ? { ...one, topic: names.get(one.topicId)! } : [])
      // A recreated topic waits until the consumer has dropped the old one of that name.
      .filter(({ topic, topicId }) => (topicIds.get(topic) ?? topicId) === topicId)
    this.#lacksNames = named.length < this.#granted.length
    this.generation.assign(partitionsOf(named), new Map(named.map(({ topic, topicId }) => [topic, topicId])))
  }

  /** Runs beside the heartbeats. If it fails or the broker's metadata lags, the next response starts it again. */
  async #findNames (): Promise<void> {
    this.#isNaming = true
    const topics = await this.#shared.existingTopics(this.#subscription.names).catch(error => {
      if (isShutOut(error)) this.lose(error)
      return []
    })
    this.#isNaming = false
    this.#assign(idsOf(topics))
  }
}
