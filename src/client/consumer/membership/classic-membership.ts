/**
 * Joins and leaves a group with the classic protocol, in which all members give up all partitions at each rebalance.
 *
 * ```
 *  JoinGroup (waits for the others) -> the leader assigns partitions -> SyncGroup -> heartbeats … -> rejoin
 * ```
 */
import { systemClock } from '../../../base/clock.ts'
import { realDelay } from '../../../base/host/real-timers.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { ResponseToRead } from '../../../protocol/api.ts'
import { apiVersions, ownSoftware } from '../../../protocol/apis/api-versions.ts'
import { joinGroup } from '../../../protocol/apis/join-group.ts'
import { leaveGroup } from '../../../protocol/apis/leave-group.ts'
import { syncGroup } from '../../../protocol/apis/sync-group.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Connection } from '../../cluster/connection.ts'
import { type Coordinator, coordinatorOf } from '../../cluster/coordinator.ts'
import { idsOf, topicsOf } from '../../cluster/topic-ids.ts'
import { isRetriable, retrying } from '../../deadlines.ts'
import { BrokerError, check } from '../../errors/broker-error.ts'
import { RingMQError } from '../../errors/error.ts'
import { endsWithin } from '../../timers.ts'
import { assignedTopics, assignmentBytes, subscribedTopics, subscriptionBytes } from '../assignment.ts'
import { assignors } from './assignors.ts'
import { ClassicSession, type Joined, type Watched } from './classic-session.ts'
import { isGenerationError } from './generation.ts'
import type { Membership, Session, SessionOptions } from './session.ts'
import type { Subscription } from './subscription.ts'

const protocolType = 'consumer'
/** How often a member that waits to join checks whether the coordinator has moved or is cut off. */
const checkMs = 5000
const rejoinPauseMs = 100

export class ClassicMembership implements Membership {
  readonly #cluster: Cluster
  readonly #options: SessionOptions
  readonly #subscription: Subscription
  readonly #coordinator: Coordinator
  #memberId = ''
  /** The connection of the latest join, and a promise that resolves once its JoinGroup has ended. */
  #joining: Connection | undefined
  #joinEnded: Promise<unknown> = Promise.resolve()

  constructor (cluster: Cluster, options: SessionOptions, subscription: Subscription, coordinator: Coordinator) {
    this.#cluster = cluster
    this.#options = options
    this.#subscription = subscription
    this.#coordinator = coordinator
  }

  async join (stop: AbortSignal): Promise<Session> {
    // Otherwise each member would start a rebalance of its own when it finds a new topic.
    if (this.#memberId !== '') await this.#subscription.refresh(stop)
    for (;;) {
      try {
        const joined = await this.#joinAtCoordinator(stop)
        stop.throwIfAborted()
        return new ClassicSession(this.#cluster, this.#options, joined)
      } catch (error) {
        if (stop.aborted) throw error
        if (error instanceof BrokerError && error.code === 'MEMBER_ID_REQUIRED') continue
        if (!isGenerationError(error)) throw error
        if (error.code === 'UNKNOWN_MEMBER_ID') this.#memberId = ''
        await realDelay(rejoinPauseMs)
      }
    }
  }

  async leave (timeoutMs: number): Promise<void> {
    try {
      if (this.#memberId === '') await this.#awaitMemberId(timeoutMs)
    } finally {
      this.#joining?.close()
    }
    if (this.#memberId !== '') await this.#requestLeave(timeoutMs)
  }

  /**
   * Awaits a first JoinGroup in flight, because the coordinator keeps the member that only the response names. A static
   * member gets no response until the rebalance ends, so it leaves by its instance id, which may overtake the join.
   */
  async #awaitMemberId (timeoutMs: number): Promise<void> {
    const deadlineMs = systemClock.monotonicMs() + timeoutMs
    while (!await endsWithin(this.#joinEnded, rejoinPauseMs) && systemClock.monotonicMs() < deadlineMs) {
      if (this.#options.instanceId !== null) await this.#requestLeave(timeoutMs)
    }
  }

  async #requestLeave (timeoutMs: number): Promise<void> {
    const request = {
      groupId: this.#options.group,
      members: [{ memberId: this.#memberId, groupInstanceId: this.#options.instanceId }]
    }
    await this.#coordinator.request(
      async connection => check((await connection.request(leaveGroup, 4, request)).errorCode),
      timeoutMs
    )
  }

  /**
   * Finds the coordinator and joins the group. The retry deadline cuts short the lookups but not the join request,
   * because an abandoned join would keep running alongside the next attempt.
   */
  async #joinAtCoordinator (stop: AbortSignal): Promise<Joined> {
    const cluster = this.#cluster
    let attempts = 0
    return await retrying(cluster.timeoutMs, async inTime => {
      const { id } = await inTime(coordinatorOf(cluster, 'group', this.#options.group, 'Read', attempts++ > 0))
      return await this.#joinAt(id, stop)
    }, error => !stop.aborted && isRetriable(error))
  }

  /** Joins on a dedicated connection, because JoinGroup and SyncGroup block until the other members arrive. */
  async #joinAt (node: number, stop: AbortSignal): Promise<Joined> {
    const connection = await this.#cluster.openTo(node, this.#options.rebalanceMs + this.#cluster.responseTimeoutMs)
    const ended = new AbortController()
    this.#joining = connection
    try {
      stop.throwIfAborted()
      return await Promise.race([
        this.#joinOver(connection),
        this.#untilMoved(node, ended.signal),
        this.#untilCut(node, ended.signal)
      ])
    } finally {
      ended.abort()
      connection.close()
    }
  }

  /** Rejects when another broker has become the coordinator, for example because `node` is frozen. */
  async #untilMoved (node: number, signal: AbortSignal): Promise<never> {
    for (;;) {
      await realDelay(checkMs, { signal })
      const id = await coordinatorOf(this.#cluster, 'group', this.#options.group).then(({ id }) => id, () => node)
      if (id !== node) throw new BrokerError(ErrorCode.NOT_COORDINATOR)
    }
  }

  /**
   * Rejects when the shared connection to the coordinator fails. The join's own connection is silent anyway, so only
   * that one can show that a gateway has forgotten both.
   */
  async #untilCut (node: number, signal: AbortSignal): Promise<never> {
    const shared = await this.#cluster.to(node)
    for (;;) {
      await realDelay(checkMs, { signal })
      await shared.request(apiVersions, 3, ownSoftware)
    }
  }

  async #joinOver (connection: Connection): Promise<Joined> {
    const {
      group: groupId,
      instanceId: groupInstanceId,
      sessionMs: sessionTimeoutMs,
      rebalanceMs: rebalanceTimeoutMs
    } = this.#options
    const { names: topics, changes: { next: outdated } } = this.#subscription
    const joining = connection.request(joinGroup, 7, {
      groupId,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      memberId: this.#memberId,
      groupInstanceId,
      protocolType,
      protocols: Array.from(assignors.keys(), name => ({ name, metadata: subscriptionBytes(topics) }))
    })
    this.#joinEnded = Promise.allSettled([joining])
    const joined = await joining
    if (joined.memberId !== '') this.#memberId = joined.memberId
    if (joined.errorCode === ErrorCode.INVALID_SESSION_TIMEOUT) {
      const allowed = "by default they allow '6s' to '30m', and a bare number means milliseconds"
      throw new BrokerError(joined.errorCode, `sessionTimeout: the brokers reject ${sessionTimeoutMs} ms; ${allowed}`)
    }
    if (joined.errorCode === ErrorCode.INCONSISTENT_GROUP_PROTOCOL) {
      const offered = [...assignors.keys()].join(', ')
      throw new BrokerError(joined.errorCode, `the members of group ${groupId} share none of the assignors ${offered}`)
    }
    this.#check(joined.errorCode)
    const isLeader = joined.leader === joined.memberId
    const { assignments, watched } = isLeader
      ? await this.#assignPartitions(joined)
      : { assignments: [], watched: undefined }
    const { errorCode, assignment } = await connection.request(syncGroup, 5, {
      groupId,
      generationId: joined.generationId,
      memberId: this.#memberId,
      groupInstanceId,
      protocolType,
      protocolName: joined.protocolName,
      assignments
    })
    this.#check(errorCode)
    const assigned = (assignedTopics(assignment) ?? []).filter(({ topic }) => this.#isSubscribed(topic, topics))
    return {
      name: {
        group: groupId,
        memberId: this.#memberId,
        instanceId: groupInstanceId ?? undefined,
        generation: joined.generationId
      },
      topics: assigned,
      topicIds: idsOf(await this.#cluster.existingTopics(topicsOf(assigned))),
      watched,
      outdated
    }
  }

  /** Whether we subscribe to the topic; reports if not. A kafkajs group leader may assign topics we never asked for. */
  #isSubscribed (topic: string, topics: readonly string[]): boolean {
    const { group, onError } = this.#options
    if (topics.includes(topic)) return true
    const message = `the leader of group ${group} assigned partitions of ${topic} to a consumer that does not read ` +
      'this topic, so their messages wait: give all members the same topics'
    onError(new RingMQError('INCONSISTENT_GROUP_PROTOCOL', message))
    return false
  }

  async #assignPartitions (
    { members, protocolName }: ResponseToRead<typeof joinGroup>
  ): Promise<{ assignments: Array<{ memberId: string, assignment: Uint8Array }>, watched: Watched }> {
    const subscribers = members.map(({ memberId: id, groupInstanceId: instanceId, metadata }) => ({
      id,
      instanceId,
      topics: subscribedTopics(metadata) ?? []
    }))
    const names = [...new Set(subscribers.flatMap(({ topics }) => topics))]
    const topics = await this.#cluster.existingTopics(names)
    const assign = assignors.get(protocolName!)!
    const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length]))
    const assigned = assign(subscribers, counts, this.#subscription.hasPatterns ? this.#options.group : undefined)
    return {
      assignments: Array.from(assigned, ([memberId, topics]) => ({ memberId, assignment: assignmentBytes(topics) })),
      watched: { names, topics }
    }
  }

  #check (errorCode: number): void {
    check(errorCode, null, { group: ['Read', this.#options.group] })
  }
}
