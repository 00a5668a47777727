/**
 * A member of a consumer group. It joins, owns its partitions until the next rebalance (for one *generation*), and
 * sends heartbeats.
 *
 * ```
 *  JoinGroup (waits for the others) -> the leader assigns partitions -> SyncGroup -> heartbeats … -> rejoin
 * ```
 *
 * Heartbeats continue after a generation has ended, until the member rejoins or leaves, because its handlers may still
 * be running.
 */
import { realDelay, timeoutSignal } from '../../base/host/real-timers.ts'
import { ErrorCode } from '../../domain/error-code.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { joinGroup } from '../../protocol/apis/join-group.ts'
import { leaveGroup } from '../../protocol/apis/leave-group.ts'
import { offsetCommit } from '../../protocol/apis/offset-commit.ts'
import { offsetFetch } from '../../protocol/apis/offset-fetch.ts'
import { syncGroup } from '../../protocol/apis/sync-group.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import {
  type AssignedTopic,
  assignedTopics,
  assignmentBytes,
  subscribedTopics,
  subscriptionBytes
} from './assignment.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { Coordinator, coordinatorOf } from '../cluster/coordinator.ts'
import { isRetriable, retrying } from '../deadlines.ts'
import { GroupSession, type MemberName, type SessionOptions, type Watched } from './group-session.ts'
import { assignors } from './assignors.ts'
import { withFirstCounts } from './first-partitions.ts'
import { warnOnce } from '../warnings.ts'
import { untilAborted } from '../timers.ts'
import { deletedTopics, idsOf, type TopicIds, topicsOf } from '../cluster/topic-ids.ts'
import { traceCommit } from '../tracing/tracing.ts'
import type { NextOffset } from './consumed-message.ts'
import { byTopic, committedPartition } from '../cluster/by-topic.ts'

export interface GroupMemberOptions extends SessionOptions {
  readonly group: string
  readonly topics: readonly string[]
  /** The static member id, or null. A member that joins with the same id immediately replaces this one. */
  readonly instanceId: string | null
}

export interface Generation extends MemberName {
  readonly topics: readonly AssignedTopic[]
  /** The topics' ids as of the last rebalance. Offsets refer to these ids, even if a topic is recreated since. */
  readonly topicIds: TopicIds
  /** Each topic's partition count when the group began to read it. Commits store it; see `first-partitions.ts`. */
  readonly firstCounts: Map<string, number>
  /** Aborted as soon as the member has to rejoin. */
  readonly over: AbortSignal
  /** Aborted when the group has moved on without this member, and so rejects its commits. */
  readonly lost: AbortSignal
}

interface Joined {
  readonly generation: number
  readonly topics: readonly AssignedTopic[]
  readonly topicIds: TopicIds
  /** The topics that the group's leader watches, so it can rejoin and assign new partitions. Unset on other members. */
  readonly watched: Watched | undefined
}

const protocolType = 'consumer'
/** How often a member that waits to join checks whether the coordinator has moved. */
const moveCheckMs = 5000
/** The longest wait for LeaveGroup. If the request fails, the session expires by itself. */
const leaveMsMax = 5000
const rejoinPauseMs = 100
const commitVersions = { byName: 8, byId: 10 }
/** The errors which mean that the member has lost its partitions, or is about to. */
const generationErrors: ReadonlySet<string> = new Set([
  'REBALANCE_IN_PROGRESS',
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID'
])

export const isGenerationError = (error: unknown): error is BrokerError =>
  error instanceof BrokerError && generationErrors.has(error.code)

export class GroupMember {
  readonly #cluster: Cluster
  readonly #options: GroupMemberOptions
  readonly #coordinator: Coordinator
  #memberId = ''
  #session: GroupSession | undefined
  /** Whether the broker of each connection accepts commits by topic id. */
  readonly #takesIds = new WeakMap<Connection, boolean>()

  constructor (cluster: Cluster, options: GroupMemberOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#coordinator = new Coordinator(cluster, 'group', options.group)
  }

  /**
   * Joins the group. This can take a long time, because other members finish their running handlers before they rejoin.
   * @returns the new generation, or undefined if the signal is aborted
   */
  async join (stop: AbortSignal): Promise<Generation | undefined> {
    this.#session?.end()
    while (!stop.aborted) {
      try {
        const joined = await untilAborted(this.#joinAtCoordinator(stop), stop)
        if (joined === undefined) break
        const { group, instanceId } = this.#options
        const { generation, topics, topicIds, watched } = joined
        const name = { group, memberId: this.#memberId, instanceId: instanceId ?? undefined, generation }
        const { over, lost } = this.#session = new GroupSession(this.#cluster, name, watched, this.#options)
        return { ...name, topics, topicIds, firstCounts: new Map(), over, lost }
      } catch (error) {
        if (stop.aborted) break
        if (
          !(error instanceof BrokerError) || !(generationErrors.has(error.code) || error.code === 'MEMBER_ID_REQUIRED')
        ) throw error
        if (error.code === 'UNKNOWN_MEMBER_ID') this.#memberId = ''
        if (error.code !== 'MEMBER_ID_REQUIRED') await realDelay(rejoinPauseMs)
      }
    }
    return undefined
  }

  /** Gives up the current partition assignment, after a broker's error showed that it is no longer valid. */
  lose (rejection: BrokerError): void {
    this.#session?.lose(rejection)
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
    const moved = new AbortController()
    const close = (): void => connection.close()
    stop.addEventListener('abort', close, { once: true })
    try {
      stop.throwIfAborted()
      return await Promise.race([this.#joinOver(connection), this.#untilMoved(node, moved.signal)])
    } finally {
      stop.removeEventListener('abort', close)
      moved.abort()
      close()
    }
  }

  /** Rejects when another broker has become the coordinator, for example because `node` is frozen. */
  async #untilMoved (node: number, signal: AbortSignal): Promise<never> {
    for (;;) {
      await realDelay(moveCheckMs, { signal })
      const id = await coordinatorOf(this.#cluster, 'group', this.#options.group).then(({ id }) => id, () => node)
      if (id !== node) throw new BrokerError(ErrorCode.NOT_COORDINATOR)
    }
  }

  async #joinOver (connection: Connection): Promise<Joined> {
    const {
      group: groupId,
      instanceId: groupInstanceId,
      topics,
      sessionMs: sessionTimeoutMs,
      rebalanceMs: rebalanceTimeoutMs
    } = this.#options
    const joined = await connection.request(joinGroup, 7, {
      groupId,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      memberId: this.#memberId,
      groupInstanceId,
      protocolType,
      protocols: Array.from(assignors.keys(), name => ({ name, metadata: subscriptionBytes(topics) }))
    })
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
    const assigned = (assignedTopics(assignment) ?? []).filter(({ topic }) => this.#isSubscribed(topic))
    return {
      generation: joined.generationId,
      topics: assigned,
      topicIds: idsOf(await this.#cluster.existingTopics(topicsOf(assigned))),
      watched
    }
  }

  /** Whether we subscribe to the topic; warns if not. A kafkajs group leader may assign topics we never asked for. */
  #isSubscribed (topic: string): boolean {
    const { group, topics } = this.#options
    if (topics.includes(topic)) return true
    warnOnce(
      `the leader of group ${group} assigned partitions of ${topic} to a consumer that does not read this topic, ` +
        'so their messages wait: give all members the same topics'
    )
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
    const assigned = assign(subscribers, new Map(topics.map(({ name, partitions }) => [name, partitions.length])))
    return {
      assignments: Array.from(assigned, ([memberId, topics]) => ({ memberId, assignment: assignmentBytes(topics) })),
      watched: { names, topics }
    }
  }

  /**
   * Returns the committed offsets. Partitions without an offset are left out.
   * @param requireStable  whether to wait for transactional commits in progress
   */
  async offsets ({ topics, topicIds }: Generation, requireStable = true): Promise<NextOffset[]> {
    const requested = topics.map(({ topic: name, partitions: partitionIndexes }) => ({ name, partitionIndexes }))
    return await this.#coordinator.request(async connection => {
      // First check that the coordinator knows the expected topic ids. OffsetFetch uses only names, so a coordinator
      // with stale metadata would return the offsets of a deleted topic of the same name.
      await deletedTopics(this.#cluster, connection, topicsOf(topics), topicIds)
      const response = await connection.request(offsetFetch, 7, {
        groupId: this.#options.group,
        topics: requested,
        requireStable
      })
      this.#check(response.errorCode)
      return response.topics.flatMap(({ name: topic, partitions }) =>
        partitions.flatMap(({ index: partition, committedOffset: offset, metadata, errorCode }) => {
          this.#check(errorCode, topic)
          return offset < 0 ? [] : [{ topic, partition, offset, metadata: metadata ?? '' }]
        })
      )
    })
  }

  /**
   * Commits offsets. Deleted topics are skipped, because the brokers delete a topic's offsets along with the topic.
   * @throws BrokerError  an error that satisfies {@link isGenerationError} if the member has lost its partitions
   */
  async commit (
    { group: groupId, memberId, instanceId, generation, topicIds, firstCounts }: Generation,
    offsets: readonly NextOffset[]
  ): Promise<void> {
    let topics = byTopic(withFirstCounts(offsets, firstCounts), committedPartition)
      .filter(({ name }) => topicIds.has(name))
      .map(topic => ({ ...topic, topicId: topicIds.get(topic.name)! }))
    let attempts = 0
    await traceCommit(groupId, offsets, async () =>
      await this.#coordinator.request(async connection => {
        const isById = await this.#commitsById(connection)
        // Ask which topics were deleted, and skip them. When committing by topic name, ask before every attempt. When
        // committing by topic id, ask only before a retry. The rejection alone does not prove that a topic is gone,
        // because the coordinator may not know a new topic yet.
        if (!isById || attempts++ > 0) {
          const deleted = await deletedTopics(this.#cluster, connection, topics.map(({ name }) => name), topicIds)
          topics = topics.filter(({ name }) => !deleted.includes(name))
        }
        if (topics.length === 0) return
        const request = {
          groupId,
          generationIdOrMemberEpoch: generation,
          memberId,
          groupInstanceId: instanceId ?? null,
          topics
        }
        const response = await connection.request(
          offsetCommit,
          isById ? commitVersions.byId : commitVersions.byName,
          request
        )
        for (const { name, topicId, partitions } of response.topics) {
          const topic = isById ? topics.find(topic => topic.topicId === topicId)?.name : name
          for (const { errorCode } of partitions) this.#check(errorCode, topic)
        }
      }), this.#cluster)
  }

  #check (errorCode: number, topic = ''): void {
    if (errorCode !== ErrorCode.NONE) {
      check(errorCode, null, { group: ['Read', this.#options.group], topic: ['Read', topic] })
    }
  }

  async #commitsById (connection: Connection): Promise<boolean> {
    if (!this.#takesIds.has(connection)) {
      const { apiKeys } = await connection.request(apiVersions, 3, ownSoftware)
      this.#takesIds.set(
        connection,
        apiKeys.some(({ apiKey, maxVersion }) => apiKey === offsetCommit.key && maxVersion >= commitVersions.byId)
      )
    }
    return this.#takesIds.get(connection)!
  }

  /**
   * Leaves the group, so that the partitions are reassigned at once. If the coordinator is unreachable, they are
   * reassigned when the session expires.
   */
  async leave (): Promise<void> {
    this.#session?.end()
    if (this.#memberId === '') return
    const request = {
      groupId: this.#options.group,
      members: [{ memberId: this.#memberId, groupInstanceId: this.#options.instanceId }]
    }
    const timeoutMs = Math.min(this.#cluster.responseTimeoutMs, leaveMsMax)
    const left = this.#coordinator.request(
      async connection => check((await connection.request(leaveGroup, 4, request)).errorCode),
      timeoutMs
    )
    await untilAborted(left.catch(() => {}), timeoutSignal(timeoutMs))
  }
}
