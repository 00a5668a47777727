/** A member of a consumer group with either protocol. It joins and leaves, and reads and commits the offsets. */
import { timeoutSignal } from '../../base/host/real-timers.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { offsetCommit } from '../../protocol/apis/offset-commit.ts'
import { offsetFetch } from '../../protocol/apis/offset-fetch.ts'
import { byTopic, committedPartition } from '../cluster/by-topic.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { Coordinator } from '../cluster/coordinator.ts'
import { deletedTopics, type TopicIds, topicsOf } from '../cluster/topic-ids.ts'
import { check } from '../errors/broker-error.ts'
import type { RingMQError } from '../errors/error.ts'
import { untilAborted } from '../timers.ts'
import { traceCommit } from '../tracing/tracing.ts'
import { type AssignedPartition, topicsWith } from './assignment.ts'
import type { NextOffset } from './consumed-message.ts'
import { withFirstCounts } from './first-partitions.ts'
import { ClassicMembership } from './membership/classic-membership.ts'
import type { Generation } from './membership/generation.ts'
import { IncrementalMembership } from './membership/incremental-membership.ts'
import type { Membership, Session, SessionOptions } from './membership/session.ts'
import type { Subscription } from './membership/subscription.ts'
import { newestVersion } from '../cluster/api-version.ts'

export interface GroupMemberOptions extends SessionOptions {
  readonly protocol: 'classic' | 'consumer'
}

const memberships = { classic: ClassicMembership, consumer: IncrementalMembership }
/** The longest wait to leave the group. If the request fails, the session expires by itself. */
const leaveMsMax = 5000
const commitVersions = { byName: { classic: 8, consumer: 9 }, byId: 10 }

export class GroupMember {
  readonly #cluster: Cluster
  readonly #options: GroupMemberOptions
  readonly #coordinator: Coordinator
  readonly #membership: Membership
  #session: Session | undefined
  /** Whether the broker of each connection accepts commits by topic id. */
  readonly #takesIds = new WeakMap<Connection, boolean>()

  constructor (cluster: Cluster, options: GroupMemberOptions, subscription: Subscription) {
    this.#cluster = cluster
    this.#options = options
    this.#coordinator = new Coordinator(cluster, 'group', options.group)
    this.#membership = new memberships[options.protocol](cluster, options, subscription, this.#coordinator)
  }

  /**
   * Joins the group. With the classic protocol, that waits until the other members have finished their handlers.
   * @returns the new generation, or undefined if the signal is aborted
   */
  async join (stop: AbortSignal): Promise<Generation | undefined> {
    this.#session?.end()
    const joining = this.#membership.join(stop).then(session => (this.#session = session).generation, error => {
      if (!stop.aborted) throw error
      return undefined
    })
    return await untilAborted(joining, stop)
  }

  /** Gives up the current partition assignment, after a broker's error showed that it is no longer valid. */
  lose (rejection: RingMQError): void {
    this.#session?.lose(rejection)
  }

  /**
   * Returns the committed offsets. Partitions without an offset are left out.
   * @param requireStable  whether to wait for transactional commits in progress
   */
  async offsets (
    { topicIds, leaderEpochs }: Generation,
    partitions: readonly AssignedPartition[],
    requireStable = true
  ): Promise<NextOffset[]> {
    const topics = topicsWith(partitions)
    const requested = topics.map(({ topic: name, partitions: partitionIndexes }) => ({ name, partitionIndexes }))
    return await this.#coordinator.request(async connection => {
      // First check that the coordinator knows the expected topic ids. OffsetFetch uses only names, so a coordinator
      // with stale metadata would return the offsets of a deleted topic of the same name.
      await deletedTopics(this.#cluster, connection, topicsOf(topics), topicIds)
      const response = await connection.request(offsetFetch, 7, {
        groupId: this.#options.group,
        topics: requested,
        requireStable,
        includeFetchedEpochs: true
      })
      this.#check(response.errorCode)
      return response.topics.flatMap(({ name: topic, partitions }) =>
        partitions.flatMap(({ index: partition, committedOffset: offset, fetchedEpoch, metadata, errorCode }) => {
          this.#check(errorCode, topic)
          leaderEpochs.noteCommitted({ topic, partition, offset }, fetchedEpoch)
          return offset < 0 ? [] : [{ topic, partition, offset, metadata: metadata ?? '' }]
        })
      )
    })
  }

  /**
   * Commits offsets. Deleted topics are skipped, because the brokers delete a topic's offsets along with the topic.
   * @throws BrokerError  an error that satisfies `isGenerationError` if the member has lost its partitions
   */
  async commit (generation: Generation, offsets: readonly NextOffset[]): Promise<void> {
    await generation.withEpoch(offsets, async epoch => await this.#commit(generation, epoch, offsets))
  }

  /** Like {@link commit}, for partitions that other members may own. */
  async commitStarts (generation: Generation, offsets: readonly NextOffset[], ids: TopicIds): Promise<void> {
    await generation.withEpoch([], async epoch => await this.#commit(generation, epoch, offsets, ids))
  }

  async #commit (
    generation: Generation,
    epoch: number,
    offsets: readonly NextOffset[],
    ids: TopicIds = generation.topicIds
  ): Promise<void> {
    const { group: groupId, memberId, instanceId, firstCounts, leaderEpochs } = generation
    const entryOf = (next: NextOffset) => ({
      ...committedPartition(next),
      fetchedEpoch: leaderEpochs.before(next, next.offset)
    })
    let topics = byTopic(withFirstCounts(offsets, firstCounts), entryOf)
      .filter(({ name }) => ids.has(name))
      .map(topic => ({ ...topic, topicId: ids.get(topic.name)! }))
    let attempts = 0
    await traceCommit(groupId, offsets, async () =>
      await this.#coordinator.request(async connection => {
        const isById = await this.#commitsById(connection)
        // Ask which topics were deleted, and skip them. When committing by topic name, ask before every attempt. When
        // committing by topic id, ask only before a retry. The rejection alone does not prove that a topic is gone,
        // because the coordinator may not know a new topic yet.
        // A commit by name can still reach a topic that is recreated just after this check.
        if (!isById || attempts++ > 0) {
          const topicIds = new Map(topics.map(({ name, topicId }) => [name, topicId]))
          const deleted = await deletedTopics(this.#cluster, connection, [...topicIds.keys()], topicIds)
          topics = topics.filter(({ name }) => !deleted.includes(name))
        }
        if (topics.length === 0) return
        const request = {
          groupId,
          generationIdOrMemberEpoch: epoch,
          memberId,
          groupInstanceId: instanceId ?? null,
          topics
        }
        const response = await connection.request(
          offsetCommit,
          isById ? commitVersions.byId : commitVersions.byName[this.#options.protocol],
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
      const version = await newestVersion(connection, offsetCommit) ?? 0
      this.#takesIds.set(connection, version >= commitVersions.byId)
    }
    return this.#takesIds.get(connection)!
  }

  /**
   * Leaves the group, so that the partitions are reassigned at once. If the coordinator is unreachable, they are
   * reassigned when the session expires.
   */
  async leave (): Promise<void> {
    this.#session?.end()
    const timeoutMs = Math.min(this.#cluster.responseTimeoutMs, leaveMsMax)
    await untilAborted(this.#membership.leave(timeoutMs).catch(() => {}), timeoutSignal(timeoutMs))
  }
}
