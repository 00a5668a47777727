/**
 * The requests behind the `group` commands. Each consumer group has a coordinator, a broker that may change at any
 * time, and different groups may have different coordinators.
 */
import { Operation } from '../../protocol/domain/acl.ts'
import { hasRetryingMark } from '../../protocol/domain/dead-letters.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { consumerGroupDescribe } from '../../protocol/apis/consumer-group-describe.ts'
import { deleteGroups } from '../../protocol/apis/delete-groups.ts'
import { describeGroups } from '../../protocol/apis/describe-groups.ts'
import { listGroups } from '../../protocol/apis/list-groups.ts'
import { metadata } from '../../protocol/apis/metadata.ts'
import { offsetCommit } from '../../protocol/apis/offset-commit.ts'
import { offsetDelete } from '../../protocol/apis/offset-delete.ts'
import { offsetFetch } from '../../protocol/apis/offset-fetch.ts'
import { type AssignedTopic, assignedTopics } from '../consumer/assignment.ts'
import { BrokerError, brokerError, check } from '../errors/broker-error.ts'
import type { BrokerInfo, Cluster } from '../cluster/cluster.ts'
import { retrying } from '../deadlines.ts'
import type { Connection } from '../cluster/connection.ts'
import { type FetchedEpochs, noEpoch } from '../reader/fetched-epochs.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { coordinatorOf } from '../cluster/coordinator.ts'
import { byTopic } from '../cluster/by-topic.ts'
import { topicsOf } from '../cluster/topic-ids.ts'
import { isRingMQ, newestVersion } from '../cluster/api-version.ts'
import { deleteShareOffsets, readShareOffsets, setShareOffsets } from './share-offsets.ts'

/** A consumer group or share group in the result of `admin.listGroups`. */
export interface GroupSummary {
  /** The name of the group. */
  readonly id: string
  /** `Empty` if the group has no members, `Stable` if all members have their partitions, or a rebalance state. */
  readonly state: string
  /** `share` for a share group. For a consumer group, its protocol: `classic`, or the newer `consumer`. */
  readonly type: string
  /** The broker that manages the group's members and offsets. */
  readonly coordinator: BrokerInfo
  /** The number of members. With Apache Kafka, it is undefined unless the group is empty or `classic`. */
  readonly memberCount: number | undefined
}

/** A consumer in a group. */
export interface GroupMember {
  readonly id: string
  /** The `group.instance.id` of a static member. */
  readonly instanceId: string | null
  /** The client id that the member's program uses. */
  readonly clientId: string
  /** The host that the member connects from. */
  readonly host: string
  /** The member's partitions, or undefined if its client encodes assignments in a custom format. */
  readonly assignment: readonly AssignedTopic[] | undefined
}

export interface Group extends Omit<GroupSummary, 'memberCount'> {
  /** The assignment strategy, or an empty string until the members have agreed on one. */
  readonly assignor: string
  /** The members. With Apache Kafka, they are undefined unless the group is `classic`. */
  readonly members: readonly GroupMember[] | undefined
}

/** A group's committed offset in a partition, which is the offset of the next message that the group reads. */
export interface GroupOffset {
  readonly topic: string
  readonly partition: number
  /** For a share group, the first offset that is not finished. */
  readonly offset: number
  /** Only for a share group: how many offsets from `offset` on are not finished, or null if that is unknown. */
  readonly unfinished?: number | null
}

/** The time at which a group loses its offsets in a topic, unless it reads the topic again before. */
export interface OffsetExpiry {
  readonly topic: string
  /** The brokers delete the offsets within about a minute after this time. */
  readonly expiresAt: Date
}

/** The maximum number of groups in one DescribeGroups request. */
const groupsAtOnce = 500
/** The generation id for an offset commit from outside the group. */
const noGeneration = -1

export class GroupAdmin {
  readonly #cluster: Cluster

  constructor (cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Returns the groups of all coordinators, sorted by name. */
  async list (): Promise<GroupSummary[]> {
    return await this.#retrying(async brokers => {
      // The map removes duplicates: two brokers may both report a group whose coordinator changes meanwhile.
      const found = new Map<string, GroupSummary>()
      for (const coordinator of brokers) {
        const connection = await this.#cluster.to(coordinator.id)
        const { errorCode, groups } = await connection.request(listGroups, 5, {})
        check(errorCode)
        const counts = await countMembers(
          connection,
          groups.filter(({ groupState }) => groupState !== 'Empty').map(({ groupId }) => groupId)
        )
        for (const { groupId, groupState, groupType } of groups) {
          found.set(groupId, {
            id: groupId,
            state: groupState,
            type: groupType.toLowerCase(),
            coordinator,
            memberCount: groupState === 'Empty' ? 0 : counts.get(groupId)
          })
        }
      }
      return [...found.values()].sort((a, b) => a.id < b.id ? -1 : 1)
    })
  }

  /** Returns undefined if there is no such group. */
  async find (id: string): Promise<Group | undefined> {
    const found = await this.#requestCoordinator(id, 'Describe', async (connection, coordinator) => {
      const { errorCode, groupState, protocolType, protocolData, members } = only(
        (await connection.request(describeGroups, 5, { groups: [id] })).groups
      )
      check(errorCode, null, { group: ['Describe', id] })
      if (groupState === 'Dead' && await isRingMQ(connection)) return undefined
      return {
        id,
        state: groupState,
        type: groupState === 'Dead' ? '' : await typeOf(connection, id, protocolType),
        coordinator,
        assignor: protocolData,
        members: members.map(({ memberId, groupInstanceId, clientId, clientHost, memberAssignment }) => ({
          id: memberId,
          instanceId: groupInstanceId,
          clientId,
          // Brokers format the host as Java does, with a leading slash.
          host: clientHost.replace(/^\//, ''),
          assignment: assignedTopics(memberAssignment)
        }))
      }
    })
    if (found?.state !== 'Dead') return found
    // Apache Kafka also reports Dead for live groups that use a newer group protocol, so look in the list of groups.
    const other = (await this.list()).find(group => group.id === id && group.type !== 'classic')
    return other === undefined ? undefined : { ...other, assignor: '', members: undefined }
  }

  /** Returns undefined if there is no such group. Unlike {@link find}, it needs no broker but the coordinator. */
  async kindOf (id: string): Promise<'share' | 'consumer' | undefined> {
    return await this.#requestCoordinator(id, 'Read', async connection => {
      const group = only((await connection.request(describeGroups, 5, { groups: [id] })).groups)
      check(group.errorCode, null, { group: ['Describe', id] })
      if (group.groupState === 'Dead') return undefined
      return group.protocolType === 'share' ? 'share' : 'consumer'
    })
  }

  /** Returns all committed offsets of a group, sorted by topic and partition, and notes their epochs in `epochs`. */
  async offsets (id: string, type = 'classic', epochs?: FetchedEpochs): Promise<GroupOffset[]> {
    return await this.#requestCoordinator(id, 'Describe', async connection => {
      if (type === 'share') return (await readShareOffsets(connection, id)).sort(byPartition)
      const request = { groupId: id, topics: null, includeFetchedEpochs: epochs !== undefined }
      const { errorCode, topics } = await connection.request(offsetFetch, 7, request)
      check(errorCode, null, { group: ['Describe', id] })
      return topics.flatMap(({ name, partitions }) =>
        partitions.filter(({ committedOffset }) => committedOffset >= 0).map(
          ({ index, committedOffset, fetchedEpoch, errorCode }) => {
            check(errorCode)
            const next = { topic: name, partition: index, offset: committedOffset }
            epochs?.noteCommitted(next, fetchedEpoch)
            return next
          }
        )
      ).sort(byPartition)
    })
  }

  /** Returns the topics whose offsets are going to expire, the earliest first. */
  async expiries (id: string): Promise<OffsetExpiry[]> {
    return await this.#requestCoordinator(id, 'Describe', async connection => {
      const request = { groupId: id, topics: null, includeExpiry: true }
      const { errorCode, topics } = await connection.request(offsetFetch, 7, request)
      check(errorCode, null, { group: ['Describe', id] })
      return topics.filter(({ expiresAtMs }) => expiresAtMs > 0)
        .sort((a, b) => a.expiresAtMs - b.expiresAtMs || (a.name < b.name ? -1 : 1))
        .map(({ name, expiresAtMs }) => ({ topic: name, expiresAt: new Date(expiresAtMs) }))
    })
  }

  /** Returns in how many partitions a message waits in its consumer for a retry. */
  async retriesInPlace (id: string): Promise<number> {
    return await this.#requestCoordinator(id, 'Describe', async connection => {
      const { errorCode, topics } = await connection.request(offsetFetch, 7, { groupId: id, topics: null })
      check(errorCode, null, { group: ['Describe', id] })
      return topics.flatMap(({ partitions }) => partitions).filter(({ metadata }) => hasRetryingMark(metadata)).length
    })
  }

  /**
   * Commits offsets on behalf of a group. A share group forgets which later messages it has finished.
   * @throws BrokerError  UNKNOWN_MEMBER_ID or a similar error if the group has members
   */
  async commit (id: string, offsets: readonly GroupOffset[], type = 'classic', epochs?: FetchedEpochs): Promise<void> {
    await this.#changeOffsets(id, 'Read', offsets, async (connection, some) => {
      if (type === 'share') return await setShareOffsets(connection, id, some)
      const topics = byTopic(some, ({ topic, partition, offset }) => ({
        index: partition,
        committedOffset: offset,
        committedMetadata: '',
        fetchedEpoch: epochs?.before({ topic, partition }, offset) ?? noEpoch
      }))
      reject(
        id,
        (await connection.request(offsetCommit, 8, {
          groupId: id,
          generationIdOrMemberEpoch: noGeneration,
          memberId: '',
          topics
        })).topics
      )
    })
  }

  /**
   * Deletes committed offsets. A share group must be empty, and loses its offsets in all partitions of the topics.
   * @throws BrokerError  GROUP_SUBSCRIBED_TO_TOPIC, if members read one of the topics
   */
  async deleteOffsets (id: string, offsets: readonly GroupOffset[], type = 'classic'): Promise<void> {
    await this.#changeOffsets(id, 'Delete', offsets, async (connection, some) => {
      if (type === 'share') return await deleteShareOffsets(connection, id, some)
      const topics = byTopic(some, ({ partition }) => ({ index: partition }))
      const response = await connection.request(offsetDelete, 0, { groupId: id, topics })
      check(response.errorCode, null, { group: ['Delete', id] })
      reject(id, response.topics)
    })
  }

  /**
   * Deletes a group, and returns whether it has found one, or an earlier attempt may have deleted it.
   * @throws BrokerError  NON_EMPTY_GROUP if the group has members
   */
  async delete (id: string): Promise<boolean> {
    let mayHaveDeleted = false
    return await this.#requestCoordinator(id, 'Delete', async connection => {
      const isRepeat = mayHaveDeleted
      mayHaveDeleted = true
      const { errorCode } = only((await connection.request(deleteGroups, 2, { groupNames: [id] })).results)
      // A coordinator that is replaced may have stored the deletion, unlike one that is still loading.
      if (errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) mayHaveDeleted = isRepeat
      if (errorCode !== ErrorCode.GROUP_ID_NOT_FOUND) check(errorCode, null, { group: ['Delete', id] })
      return errorCode === ErrorCode.NONE || isRepeat
    })
  }

  /**
   * A broker changes the offsets of the topics that the client may read even if it denies others in the same request.
   * So those that it is going to deny are sent first, and a denial means that nothing has changed.
   */
  async #changeOffsets (
    group: string,
    right: string,
    offsets: readonly GroupOffset[],
    change: (connection: Connection, some: readonly GroupOffset[]) => Promise<void>
  ): Promise<void> {
    await this.#requestCoordinator(group, right, async connection => {
      const names = topicsOf(offsets)
      const unreadable = names.length > 1 ? await unreadableAmong(connection, names) : new Set()
      const first = offsets.filter(({ topic }) => unreadable.has(topic))
      if (first.length > 0 && first.length < offsets.length) {
        await change(connection, first)
        return await change(connection, offsets.filter(({ topic }) => !unreadable.has(topic)))
      }
      await change(connection, offsets)
    })
  }

  async #requestCoordinator<T> (
    group: string,
    right: string,
    request: (connection: Connection, coordinator: BrokerInfo) => Promise<T>
  ): Promise<T> {
    return await this.#retrying(async () => {
      const coordinator = await coordinatorOf(this.#cluster, 'group', group, right)
      return await request(await this.#cluster.to(coordinator.id), coordinator)
    })
  }

  /**
   * Retries `attempt` until the timeout while coordinators are moving, loading or unreachable. If no broker responds at
   * the start, the call fails without retries.
   */
  async #retrying<T> (attempt: (brokers: readonly BrokerInfo[]) => Promise<T>): Promise<T> {
    let known: readonly BrokerInfo[] | undefined = await this.#cluster.brokers()
    return await retrying(
      this.#cluster.timeoutMs,
      async () => {
        const brokers = known ?? await this.#cluster.brokers()
        known = undefined
        return await attempt(brokers)
      },
      error =>
        error instanceof ConnectionError ||
        (error instanceof BrokerError && error.canRetry && error.code !== 'UNKNOWN_TOPIC_OR_PARTITION')
    )
  }
}

export async function unreadableAmong (connection: Connection, names: readonly string[]): Promise<Set<string | null>> {
  const { topics } = await connection.request(metadata, 12, {
    topics: names.map(name => ({ name })),
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: true
  })
  return new Set(
    topics.filter(topic => (topic.topicAuthorizedOperations & 1 << Operation.Read) === 0).map(topic => topic.name)
  )
}

/** Finds the type of an existing group. DescribeGroups does not tell the two protocols of consumer groups apart. */
async function typeOf (coordinator: Connection, id: string, protocolType: string): Promise<string> {
  if (protocolType === 'share') return 'share'
  if (protocolType !== 'consumer' || await newestVersion(coordinator, consumerGroupDescribe) === undefined) {
    return 'classic'
  }
  const { errorCode } = only((await coordinator.request(consumerGroupDescribe, 0, { groupIds: [id] })).groups)
  if (errorCode === ErrorCode.GROUP_ID_NOT_FOUND || errorCode === ErrorCode.UNSUPPORTED_VERSION) return 'classic'
  // The broker checks the rights on the members' topics only after it has found the group.
  if (errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED) check(errorCode, null, { group: ['Describe', id] })
  return 'consumer'
}

export const byPartition = (a: Omit<GroupOffset, 'offset'>, b: Omit<GroupOffset, 'offset'>): number =>
  a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1

async function countMembers (connection: Connection, ids: readonly string[]): Promise<Map<string, number>> {
  const counts = new Map<string, number>()
  let isOwn: boolean | undefined
  for (let at = 0; at < ids.length; at += groupsAtOnce) {
    for (
      const { errorCode, groupId, groupState, members }
        of (await connection.request(describeGroups, 5, { groups: ids.slice(at, at + groupsAtOnce) })).groups
    ) {
      // A client with Describe on the cluster can list all groups, but may lack the right to see their members.
      if (errorCode === ErrorCode.GROUP_AUTHORIZATION_FAILED) continue
      check(errorCode)
      // On RingMQ, such a group has been deleted since it was listed.
      if (groupState !== 'Dead' || (isOwn ??= await isRingMQ(connection))) counts.set(groupId, members.length)
    }
  }
  return counts
}

/** Returns the result of a request for a single item. */
function only<T> (responses: readonly T[]): T {
  if (responses.length === 0) throw new BrokerError(ErrorCode.UNKNOWN_SERVER_ERROR, 'the response is empty')
  return responses[0]!
}

function reject (
  group: string,
  topics: ReadonlyArray<
    {
      readonly name: string
      readonly partitions: ReadonlyArray<{ readonly index: number, readonly errorCode: number }>
    }
  >
): void {
  for (const { name, partitions } of topics) {
    for (const { index, errorCode } of partitions) {
      if (errorCode !== ErrorCode.NONE) {
        const error = brokerError(errorCode, null, { group: ['Read', group], topic: ['Read', name] })
        error.message = `${name}/${index}: ${error.message}`
        throw error
      }
    }
  }
}

/** The errors with which brokers reject an operation that requires an empty group. */
export const memberErrors = [
  'NON_EMPTY_GROUP',
  'UNKNOWN_MEMBER_ID',
  'ILLEGAL_GENERATION',
  'REBALANCE_IN_PROGRESS',
  'STALE_MEMBER_EPOCH'
]
