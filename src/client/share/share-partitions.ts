/**
 * The partitions of a share consumer's topics, and their leaders. A partition whose request has failed has no leader
 * until the next metadata lookup. So all retries share one back-off, and the other partitions continue meanwhile.
 */
import { systemClock } from '../../base/clock.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { idOf } from '../cluster/topic-ids.ts'
import { retryDelayMs } from '../deadlines.ts'
import { topicError } from '../errors/broker-error.ts'
import { sleep } from '../timers.ts'
import { publishRetry } from '../tracing/diagnostics.ts'
import type { ShareAssignment } from './share-member.ts'

export const noLeader = -1
/** After this time without a lookup, the back-off starts again. */
const calmMs = 2000

export class SharePartition {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  leader = noLeader
  isDeleted = false
  /** When its requests began to fail, or Infinity if the last fetch has succeeded. */
  failingSinceMs = Infinity
  /** The fetches that got no response. They may have locked messages that the consumer does not know of. */
  unansweredFetches = 0
  /** When an acknowledgement last ended that was repeated or late, and so may have ended a newer lock. */
  lateAcknowledgementMs = -Infinity

  constructor (topic: TopicInfo, partition: number) {
    this.topic = topic.name
    this.topicId = idOf(topic)
    this.partition = partition
  }
}

export class SharePartitions {
  /** Called when {@link assigned} may have new leaders. */
  onChange = (): void => {}
  readonly #cluster: Cluster
  readonly #topics: readonly string[]
  readonly #onError: (error: unknown) => void
  #byTopicId = new Map<string, SharePartition[]>()
  #assignment: ShareAssignment = []
  #assigned: SharePartition[] = []
  #lookup: Promise<void> | undefined
  #lookups = 0
  #lookedUpAtMs = -Infinity
  #reportedAtMs = -Infinity

  constructor (cluster: Cluster, topics: readonly string[], onError: (error: unknown) => void) {
    this.#cluster = cluster
    this.#topics = topics
    this.#onError = onError
  }

  get assigned (): readonly SharePartition[] {
    return this.#assigned
  }

  get all (): SharePartition[] {
    return [...this.#byTopicId.values()].flat()
  }

  get (topicId: string, partition: number): SharePartition | undefined {
    return this.#byTopicId.get(topicId)?.[partition]
  }

  assign (assignment: ShareAssignment): void {
    this.#assignment = assignment
    const found = assignment.flatMap(({ topicId, partitions }) => partitions.map(index => this.get(topicId, index)))
    this.#assigned = found.filter(partition => partition !== undefined)
    if (found.some(partition => partition === undefined || partition.leader === noLeader)) this.refresh()
    this.onChange()
  }

  /** Forgets the leaders of partitions after a transient failure. */
  suspend (partitions: readonly SharePartition[], error: unknown): void {
    if (this.#cluster.closed.aborted) return
    publishRetry(error)
    for (const partition of partitions) {
      partition.leader = noLeader
      this.#noteFailure(partition, error)
    }
    this.refresh()
  }

  /** Looks up the leaders after the back-off. Concurrent callers share one lookup. It never rejects. */
  refresh (): Promise<void> {
    return (this.#lookup ??= this.#lookUp())
  }

  async #lookUp (): Promise<void> {
    const { closed } = this.#cluster
    this.#lookups = systemClock.monotonicMs() - this.#lookedUpAtMs > calmMs ? 0 : this.#lookups + 1
    if (this.#lookups > 0) await sleep(retryDelayMs(this.#lookups), closed)
    const failure = await this.#cluster.existingTopics(this.#topics).then(topics => this.#learn(topics), error => error)
    if (closed.aborted) return
    for (const partition of this.#assigned) {
      if (partition.leader !== noLeader) continue
      this.#noteFailure(partition, failure ?? topicError(partition.topic, ErrorCode.LEADER_NOT_AVAILABLE))
    }
    this.#lookedUpAtMs = systemClock.monotonicMs()
    this.#lookup = undefined
    this.assign(this.#assignment)
  }

  #learn (topics: readonly TopicInfo[]): void {
    const before = this.all
    this.#byTopicId = new Map(topics.map(topic => {
      const known = this.#byTopicId.get(idOf(topic)) ?? []
      for (const { index, leader } of topic.partitions) {
        known[index] ??= new SharePartition(topic, index)
        known[index].leader = leader
      }
      return [idOf(topic), known]
    }))
    const deleted = before.filter(({ topicId }) => !this.#byTopicId.has(topicId))
    for (const partition of deleted) partition.isDeleted = true
    for (const topic of new Set(deleted.map(({ topic }) => topic))) {
      this.#onError(topicError(topic, ErrorCode.UNKNOWN_TOPIC_ID, `topic ${topic} was deleted`))
    }
  }

  /** Reports an outage each time that it has lasted for the client's timeout. */
  #noteFailure (partition: SharePartition, error: unknown): void {
    this.#cluster.distrustLeaders(partition.topic)
    const nowMs = systemClock.monotonicMs()
    partition.failingSinceMs = Math.min(partition.failingSinceMs, nowMs)
    if (nowMs - Math.max(partition.failingSinceMs, this.#reportedAtMs) < this.#cluster.timeoutMs) return
    this.#reportedAtMs = nowMs
    this.#onError(error)
  }
}

/** Groups partitions by topic id, as the requests of share groups require. */
export function byTopicId<Fields> (
  partitions: Iterable<SharePartition>,
  fieldsOf?: (partition: SharePartition) => Fields
): Array<{ topicId: string, partitions: Array<{ index: number }> }> {
  return Array.from(Map.groupBy(partitions, ({ topicId }) => topicId), ([topicId, same]) => ({
    topicId,
    partitions: same.map(each => ({ index: each.partition, ...fieldsOf?.(each) }))
  }))
}
