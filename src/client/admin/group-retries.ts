/**
 * Counts the messages of a retrying consumer that wait for another attempt. The group's lag does not show them: the
 * consumer has committed their offsets, and no client can read their copies in the retry topic until those are due.
 */
import { derivedName, retrySuffix } from '../../protocol/domain/dead-letters.ts'
import { delayedList } from '../../protocol/apis/delayed-list.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import { askEach } from '../cluster/shared-lookups.ts'
import { idOf } from '../cluster/topic-ids.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { type Group, GroupAdmin, type GroupOffset } from './group-admin.ts'
import { positionsOf } from './group-lag.ts'
import { countAtLeader } from './message-counts.ts'

/** The waiting retries of a consumer group, returned by `admin.getRetryInfo`. */
export interface RetryInfo {
  /** The failed and postponed messages that wait for another attempt, whether or not it is due. */
  readonly waiting: number
  /** When the next message in a retry topic becomes due, or null if none waits for its time there. */
  readonly nextDue: Date | null
  /** Whether more may wait, because a leader did not respond, or due retries could not all be counted. */
  readonly isPartial: boolean
}

const partitionsAtOnce = 10
/** How much the leaders may read to count the due retries. */
export const retryReadLimits = { bytesMax: 16 << 20 }

/** Returns undefined for a share group, whose lag includes its retries, and if the client sees no retry topic. */
export async function readRetries (
  cluster: Cluster,
  { id: group, type, members }: Group,
  offsets: readonly GroupOffset[]
): Promise<RetryInfo | undefined> {
  if (type === 'share') return undefined
  const suffix = derivedName({ topic: '', group }, retrySuffix)
  const byTopic = Map.groupBy(positionsOf({ members }, offsets), ({ topic }) => topic)
  // A retry topic can outlive its original one.
  const names = new Set(
    byTopic.keys().map(topic => topic.endsWith(suffix) ? topic : derivedName({ topic, group }, retrySuffix))
  )
  // Asking by name would leave a denial in the audit log for each group that has no such topic.
  const topics = names.size === 0 ? [] : (await cluster.userTopics([...names])).filter(({ name }) => names.has(name))
  if (topics.length === 0) return undefined
  const count = new RetryCount(cluster, await new GroupAdmin(cluster).retriesInPlace(group))
  const places = topics.flatMap(topic => {
    const own = new Map(byTopic.get(topic.name)?.map(({ partition, committed }) => [partition, committed]))
    return topic.partitions.map(({ index }) => ({ topic, index, committed: own.get(index) ?? 0 }))
  })
  const counted = await askEach(places, partitionsAtOnce, async place => [await count.add(place)])
  const nextDue = count.nextDueMs === Infinity ? null : new Date(count.nextDueMs)
  return { waiting: count.waiting, nextDue, isPartial: counted.includes(false) }
}

interface Place {
  readonly topic: TopicInfo
  readonly index: number
  readonly committed: number
}

class RetryCount {
  waiting: number
  nextDueMs = Infinity
  readonly #cluster: Cluster
  readonly #silentLeaders = new Set<number>()
  #readBytes = 0

  constructor (cluster: Cluster, inPlace: number) {
    this.#cluster = cluster
    this.waiting = inPlace
  }

  /** Counts the retries of one partition, and returns whether those are all. */
  async add (place: Place): Promise<boolean> {
    const { leader } = place.topic.partitions[place.index]!
    if (leader < 0 || this.#silentLeaders.has(leader)) return false
    try {
      return await this.#addFrom(leader, place)
    } catch (error) {
      if (error instanceof ConnectionError) this.#silentLeaders.add(leader)
      else if (!(error instanceof BrokerError)) throw error
      return false
    }
  }

  async #addFrom (leader: number, { topic, index: partition, committed }: Place): Promise<boolean> {
    // The end is read first, so that a retry which becomes due meanwhile does not count twice.
    const { start, end } = (await this.#cluster.offsets(topic, [partition])).get(partition)!
    const connection = await this.#cluster.to(leader)
    const request = { limit: 0, topics: [{ topicId: idOf(topic), partitions: [{ index: partition }] }] }
    const totals = (await requestExtension(connection, delayedList, request)).topics[0]!.partitions[0]!
    check(totals.errorCode)
    this.waiting += totals.pending
    if (totals.nextDueMs >= 0) this.nextDueMs = Math.min(this.nextDueMs, totals.nextDueMs)
    for (let offset = Math.max(start, committed); offset < end;) {
      if (this.#readBytes >= retryReadLimits.bytesMax) return false
      const { count, next, bytesRead } = await countAtLeader(this.#cluster, { topic, partition, offset }, end)
      if (next <= offset) return false
      this.#readBytes += bytesRead
      this.waiting += count
      offset = next
    }
    return true
  }
}
