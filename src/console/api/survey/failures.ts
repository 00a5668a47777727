/** Finds out whether the handlers of groups fail, from their blocked keys, retry topics and dead-letter topics. */
import { holdupsAt, leadersOf } from '../../../client/admin/blocked-keys.ts'
import { type Cluster, type TopicInfo, topicsOf } from '../../../client/cluster/cluster.ts'
import { retryNames } from '../../../client/retries/retry-names.ts'
import { chunksOf } from '../paging.ts'
import type { Failures } from '../schemas/groups.ts'
import { type ListedGroup, retriesInPlace } from './groups.ts'
import { ageLimits, countUnread, type Lag, lagsOf, logsOf } from './lags.ts'
import { PartitionValues } from './partitions.ts'
import { allTotals } from './pending.ts'
import type { Survey } from './survey.ts'

/** The most requests for blocked keys that one response causes. */
const requestsMax = 200
const requestsAtOnce = 10

const stemOf = (name: string): string => name.slice(0, name.lastIndexOf('.'))

/** Returns the topics that the caller may describe among those that a group reads, retries in or gives up to. */
export async function topicsAround (cluster: Cluster, group: string, read: ReadonlySet<string>): Promise<TopicInfo[]> {
  if (read.size === 0) return []
  const nameFilter = [...read].flatMap(topic => {
    const { retries, deadLetters } = retryNames(topic, group)
    return [topic, retries, `${stemOf(deadLetters)}.`]
  })
  return topicsOf((await cluster.lookups.metadata(null, false, nameFilter)).topics, cluster.username)
}

export class GroupFailures {
  readonly #lags: ReadonlyMap<string, readonly Lag[]>
  readonly #topics: ReadonlyMap<string, TopicInfo>
  readonly #retryTopics = new Map<string, TopicInfo[]>()
  readonly #deadLetterTopics = new Map<string, TopicInfo[]>()
  readonly #delayed = new PartitionValues()
  #inPlace = new Map<string, number>()
  /** By group, the due retries in partitions in which it has no position. */
  readonly #unclaimed = new Map<string, number>()
  readonly #filled = new Set<TopicInfo>()
  /** By group; null if not all of its leaders have responded or were asked. */
  readonly #hasFailingKeys = new Map<string, boolean | null>()

  /** @param topics  those that the caller may describe; at least the ones of {@link topicsAround} */
  constructor (topics: readonly TopicInfo[], lags: ReadonlyMap<string, readonly Lag[]>) {
    this.#lags = lags
    this.#topics = new Map(topics.map(topic => [topic.name, topic]))
    const byStem = Map.groupBy(topics, ({ name }) => stemOf(name))
    for (const [group, own] of lags) {
      const names = Array.from(new Set(own.map(({ topic }) => topic)), topic => retryNames(topic, group))
        .filter(({ retries }) => this.#topics.has(retries))
      this.#retryTopics.set(group, names.map(({ retries }) => this.#topics.get(retries)!))
      // A consumer can choose the suffix of its dead-letter topic.
      const others = names.flatMap(({ retries, deadLetters }) =>
        byStem.get(stemOf(deadLetters))?.filter(({ name }) => name !== retries) ?? []
      )
      this.#deadLetterTopics.set(group, others)
    }
  }

  async read (survey: Survey, groups: readonly ListedGroup[]): Promise<this> {
    const retrying = groups.filter(({ name, type }) => type !== 'share' && this.#retryTopics.get(name)?.length)
    const [inPlace, totals, { topics, starts, ends }] = await Promise.all([
      retriesInPlace(survey, retrying),
      allTotals(survey, [...this.#retryTopics.values()].flat()),
      logsOf(survey, [...this.#deadLetterTopics.values()].flat()),
      this.#readUnclaimed(survey, retrying),
      this.#readKeys(survey, groups.filter(({ type, state }) => type === 'share' && state !== 'Empty'))
    ])
    this.#inPlace = inPlace
    for (const { topic, partition, pending } of totals) this.#delayed.set(topic, partition, pending)
    for (const topic of topics.values()) {
      // Settling the last letter empties the topic.
      const isFilled = (index: number): boolean =>
        (starts.get(topic.name, index) ?? Infinity) < (ends.get(topic.name, index) ?? 0)
      if (topic.partitions.some(({ index }) => isFilled(index))) this.#filled.add(topic)
    }
    return this
  }

  isRetryTopic (group: string, topic: string): boolean {
    return this.#retryTopics.get(group)?.some(({ name }) => name === topic) === true
  }

  /** Returns the messages of a retry topic's partition that wait for their time, or null for another topic. */
  delayedIn (group: string, topic: string, partition: number): number | null {
    return this.isRetryTopic(group, topic) ? this.#delayed.get(topic, partition) : null
  }

  of (group: string): Failures {
    let retries = (this.#inPlace.get(group) ?? 0) + (this.#unclaimed.get(group) ?? 0)
    for (const { name, partitions } of this.#retryTopics.get(group) ?? []) {
      for (const { index } of partitions) retries += this.#delayed.get(name, index) ?? 0
    }
    for (const { topic, lag, unread } of this.#lags.get(group) ?? []) {
      if (this.isRetryTopic(group, topic)) retries += unread?.count ?? lag ?? 0
    }
    return {
      hasFailingKeys: this.#hasFailingKeys.has(group) ? this.#hasFailingKeys.get(group) ?? null : false,
      retries,
      hasDeadLetters: this.#deadLetterTopics.get(group)?.some(topic => this.#filled.has(topic)) === true
    }
  }

  /** A group that has stopped before its first retry in a partition has neither an offset nor an assignment there. */
  async #readUnclaimed (survey: Survey, groups: readonly ListedGroup[]): Promise<void> {
    const positions = groups.flatMap(({ name: group }) => {
      const known = new Set(this.#lags.get(group)!.map(({ topic, partition }) => `${topic}/${partition}`))
      return this.#retryTopics.get(group)!.flatMap(({ name: topic, partitions }) =>
        partitions.filter(({ index }) => !known.has(`${topic}/${index}`))
          .map(({ index: partition }) => ({ group, topic, partition, committed: null }))
      )
    })
    const logs = await logsOf(survey, [...new Set(positions.map(({ topic }) => this.#topics.get(topic)!))])
    const lags = await lagsOf(survey, logs, positions, ageLimits.list)
    await countUnread(survey, logs, lags)
    for (const { group, unread } of lags) {
      // A count of offsets would include the retries that are not due yet.
      if (unread?.accuracy === 'at-most') continue
      this.#unclaimed.set(group, (this.#unclaimed.get(group) ?? 0) + (unread?.count ?? 0))
    }
  }

  /** Asks only about topics with unfinished messages. A leader lists the failing keys first. */
  async #readKeys (survey: Survey, groups: readonly ListedGroup[]): Promise<void> {
    const requests = groups.flatMap(({ name: group }) =>
      [...new Set(this.#lags.get(group)?.filter(({ lag }) => lag !== 0).map(({ topic }) => topic))]
        .flatMap(name => this.#topics.get(name) ?? [])
        .flatMap(topic => leadersOf(topic).filter(leader => leader >= 0).map(leader => ({ group, topic, leader })))
    )
    for (const { group } of requests.splice(requestsMax)) {
      this.#hasFailingKeys.set(group, null)
      survey.note('TOO_MANY_GROUPS', 'not all share groups were checked for failing keys; open a group to check it')
    }
    for (const chunk of chunksOf(requests, requestsAtOnce)) {
      await Promise.all(chunk.map(async ({ group, topic, leader }) => {
        const ask = async () => await holdupsAt(survey.context.cluster, group, topic, leader, 1)
        const { keys } = await survey.attempt('the blocked keys', ask, leader) ?? {}
        if (keys?.some(({ failingMs }) => failingMs !== null) === true) this.#hasFailingKeys.set(group, true)
        else if (keys === undefined && !this.#hasFailingKeys.has(group)) this.#hasFailingKeys.set(group, null)
      }))
    }
  }
}
