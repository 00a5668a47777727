/**
 * Decides which topics a consumer with a pattern and `start: 'latest'` skips. A topic without offsets is either older
 * than the group, which leaves out its history, or has appeared since, and holds only new messages.
 *
 * | what the coordinator has of the group | where a topic without offsets starts |
 * |---|---|
 * | the note that it has begun, or offsets of such a consumer | at its beginning: older topics would have offsets |
 * | nothing, or only members that are starting too | at its end |
 * | anything else, such as the offsets of kafkajs | where the group was last active, with a warning |
 *
 * If the broker does not report when such a group was last active, the consumer reads those topics from their
 * beginning. A group without any offsets cannot have been idle for long, so it reads only their most recent messages.
 * The consumer commits these starts for all available partitions, whichever member owns them, because kafkajs may keep
 * a topic and commit nothing there.
 *
 * The offsets of such a consumer are recognized by `ringmq-partitions` in their metadata.
 *
 * Without a pattern, only a group that has waited for a missing topic gets the note. The topic may appear before a
 * member has committed there, so such a group starts its topics shortly before it was last active.
 */
import { systemClock } from '../../base/clock.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import { consumerGroupDescribe } from '../../protocol/apis/consumer-group-describe.ts'
import { describeGroups } from '../../protocol/apis/describe-groups.ts'
import { offsetCommit } from '../../protocol/apis/offset-commit.ts'
import { offsetFetch } from '../../protocol/apis/offset-fetch.ts'
import { newestVersion } from '../cluster/api-version.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { Coordinator } from '../cluster/coordinator.ts'
import { check } from '../errors/broker-error.ts'
import { shown } from '../errors/error.ts'
import { warnOnce } from '../warnings.ts'
import { subscribedTopics } from './assignment.ts'
import type { ConsumerLoopOptions } from './consumer-options.ts'
import { firstCountIn } from './first-partitions.ts'

/** A topic whose partitions without offsets do not start at their beginning. */
export interface OldTopic extends TopicInfo {
  /** If set, they start at their first message from this time on, instead of at their end. */
  readonly sinceMs?: number
}

type Described = ResponseToRead<typeof describeGroups>['groups'][number]

/** Brokers remove an empty group without offsets within about ten minutes. */
const emptyGroupMsMax = 15 * 60_000
/** How long a group may be active after a topic has appeared, without having committed there. */
const discoveryMsMax = 60_000
const namesShownMax = 20

export class GroupBeginning {
  readonly #options: ConsumerLoopOptions
  readonly #coordinator: Coordinator
  #old: ReadonlyMap<string, OldTopic> = new Map()
  #needsNote = false
  /**
   * The old topics without offsets of a group that has run before. Other clients may commit nothing there, so this
   * consumer commits their start offsets, even if another member owns them. Otherwise the next consumer would treat
   * them as new topics, and read their history.
   */
  unstarted: readonly OldTopic[] = []

  constructor (cluster: Cluster, options: ConsumerLoopOptions) {
    this.#options = options
    this.#coordinator = new Coordinator(cluster, 'group', options.group)
  }

  /** The topics that are not new to the group, by name, as they were when the consumer started. */
  get old (): ReadonlyMap<string, OldTopic> {
    return this.#old
  }

  /** Call it before the first join, so that members that start together do not count each other's commits. */
  async classify (found: readonly TopicInfo[]): Promise<void> {
    const { start, patterns } = this.#options
    const old = start !== 'latest'
      ? found
      : await this.#coordinator.request(async connection =>
        patterns.length === 0 ? await this.#oldNamed(found, connection) : await this.#oldAmong(found, connection)
      )
    this.#old = new Map(old.map(topic => [topic.name, topic]))
  }

  /**
   * Makes the coordinator note that the group has begun, which outlasts the deletion of all its topics. Call it once
   * the starts in the old topics are committed. If the note is lost, the next consumer that starts repeats it.
   */
  async note (): Promise<void> {
    if (!this.#needsNote) return
    const request = { groupId: this.#options.group, memberId: '', topics: [], hasBegun: true }
    await this.#coordinator.request(async connection => await connection.request(offsetCommit, 8, request))
    this.#needsNote = false
  }

  async #oldNamed (found: readonly TopicInfo[], connection: Connection): Promise<readonly OldTopic[]> {
    const { hasBegun, activeAtMs } = await this.#describe(connection)
    this.#needsNote = !hasBegun && this.#options.topics.some(name => !found.some(topic => topic.name === name))
    return hasBegun ? found.map(topic => ({ ...topic, sinceMs: activeAtMs - discoveryMsMax })) : found
  }

  async #oldAmong (found: readonly TopicInfo[], connection: Connection): Promise<readonly OldTopic[]> {
    const { group: groupId, topics: named } = this.#options
    const group = await this.#describe(connection)
    const { errorCode, topics } = await connection.request(offsetFetch, 7, { groupId, topics: null })
    check(errorCode, null, { group: ['Read', groupId] })
    this.#needsNote = !group.hasBegun
    const started = new Set(topics.map(({ name }) => name))
    const read = new Set([...named, ...started])
    const hasBegun = group.hasBegun ||
      topics.some(({ partitions }) => partitions.some(one => firstCountIn(one) < Infinity))
    if (hasBegun) return found.filter(({ name }) => read.has(name))
    if (topics.length === 0) {
      if (group.protocolType === '' || !['Empty', 'Stable'].includes(group.groupState)) return found
      for (const name of group.members.flatMap(one => subscribedTopics(one.memberMetadata) ?? [])) read.add(name)
    }
    // Apache Kafka does not say when a group was active.
    const earliestMs = topics.length === 0 ? systemClock.wallMs() - emptyGroupMsMax : 0
    const sinceMs = group.activeAtMs > 0 ? group.activeAtMs : earliestMs
    const unread = found.filter(({ name }) => !read.has(name))
    if (unread.length > 0) warnOnce(doubtText(groupId, unread, sinceMs))
    const old = found.flatMap(topic => read.has(topic.name) ? topic : sinceMs > 0 ? { ...topic, sinceMs } : [])
    this.unstarted = old.filter(({ name }) => !started.has(name))
    return old
  }

  async #describe (connection: Connection): Promise<Described> {
    const { group: id, protocol } = this.#options
    const group = (await connection.request(describeGroups, 5, { groups: [id], includeHistory: true })).groups[0]!
    check(group.errorCode, null, { group: ['Read', id] })
    if (group.groupState !== 'Dead' || protocol === 'classic') return group
    // Apache Kafka calls every group of the consumer protocol dead in that API.
    if (await newestVersion(connection, consumerGroupDescribe) === undefined) return group
    const { groups } = await connection.request(consumerGroupDescribe, 0, { groupIds: [id] })
    return groups[0]?.groupState === 'Empty' ? { ...group, groupState: 'Empty', protocolType: 'consumer' } : group
  }
}

function doubtText (group: string, topics: readonly TopicInfo[], sinceMs: number): string {
  const names = topics.slice(0, namesShownMax).map(({ name }) => name).join(', ')
  const more = topics.length > namesShownMax ? ` and ${topics.length - namesShownMax} more` : ''
  return `group ${shown(group)} has run before, but has no offsets in ${names}${more}; despite start: 'latest', the ` +
    `consumer reads ${sinceMs > 0 ? `the messages since ${new Date(sinceMs).toISOString()}` : 'all messages'} there. ` +
    'To choose another start, stop it and use `ringmq group reset-offsets`'
}
