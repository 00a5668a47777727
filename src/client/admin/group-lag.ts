/** Measures a group's lag in each partition, both in offsets and as the age of the first unread message. */
import { mayRead } from '../cluster/topic-rights.ts'
import { BrokerError, ignoreDenial } from '../errors/broker-error.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { askEach } from '../cluster/shared-lookups.ts'
import { retrying } from '../deadlines.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { archivedTimes, type MessagePlace } from './archived-times.ts'
import { byPartition, type Group, type GroupOffset } from './group-admin.ts'
import { messagesIn } from '../reader/topic-reader.ts'
import { intactBatches } from '../reader/intact-batches.ts'
import { fetchBatches } from '../cluster/wire.ts'

export interface Position {
  readonly topic: string
  readonly partition: number
  /** The group's committed offset, or null if it has none. */
  readonly committed: number | null
  /** See {@link GroupOffset}. */
  readonly unfinished?: number | null | undefined
}

export interface PartitionLag extends Position {
  /** The log start offset and the high watermark. Both are null while the partition has no leader. */
  readonly start: number | null
  readonly end: number | null
  /**
   * The number of offsets left to read, or null if unknown. It is 0 if none of these offsets holds a readable message,
   * for example if only delayed messages that are not due yet follow.
   */
  readonly lag: number | null
  /** The age of the first unread message: 0 if there is none, null if unknown. */
  readonly lagSeconds: number | null
  /** Set if the age comes from the archive's index, so that the message may be older. */
  readonly isAgeEstimated?: true
}

export interface GroupLag {
  readonly partitions: readonly PartitionLag[]
  /** The topics that no longer exist, and `TOPIC/PARTITION` for a missing partition of an existing topic. */
  readonly gone: readonly string[]
  /** The topics that are left out because the client may not describe them. */
  readonly hidden: readonly string[]
  /** How many other partitions of the same topics may hold messages. The group has no position in them. */
  readonly omitted: number
}

/** Reads the lag from the partition leaders. After a leader change it retries until the timeout. */
export async function readLag (
  cluster: Cluster,
  positions: readonly Position[],
  nowMs: number,
  exactAges = false
): Promise<GroupLag> {
  const byTopic = Map.groupBy(positions, ({ topic }) => topic)
  return await retrying(cluster.timeoutMs, async () => {
    const names = [...byTopic.keys()]
    // The members may read topics that this client may not describe.
    const found = await Promise.all(names.map(async name => await cluster.existingTopics([name]).catch(ignoreDenial)))
    const hidden = new Set(names.filter((_, index) => found[index] === undefined))
    const topics = new Map(found.flatMap(one => one ?? []).map(topic => [topic.name, topic]))
    const rangesByTopic = new Map(
      await Promise.all(
        topics.values().map(async topic => {
          const led = topic.partitions.filter(({ leader }) => leader >= 0).map(({ index }) => index)
          return [topic, await cluster.offsets(topic, led, 'read-uncommitted', { acceptsStale: true })] as const
        })
      )
    )
    const reads: Array<(times: ReadonlyMap<string, number>) => Promise<PartitionLag>> = []
    const unread: MessagePlace[] = []
    const gone: string[] = []
    let omitted = 0
    for (const [name, wanted] of byTopic) {
      const topic = topics.get(name)
      if (topic === undefined) {
        if (!hidden.has(name)) gone.push(name)
        continue
      }
      let isReadable: Promise<boolean> | undefined
      const present = wanted.filter(({ partition }) => topic.partitions[partition] !== undefined)
      const listed = new Set(present.map(({ partition }) => partition))
      for (const { partition } of wanted) if (!listed.has(partition)) gone.push(`${name}/${partition}`)
      const ranges = rangesByTopic.get(topic)!
      omitted += topic.partitions.filter(({ index }) => !listed.has(index)).map(({ index }) => ranges.get(index))
        .filter(range => range === undefined || range.start < range.end).length
      for (const position of present) {
        const range = ranges.get(position.partition)
        // Without a committed offset the consumer's own settings decide where it starts, so the lag is unknown unless
        // the partition is empty.
        const next = range === undefined
          ? null
          : position.committed === null
          ? (range.start === range.end ? range.end : null)
          : Math.max(position.committed, range.start)
        if (next !== null && next < range!.end) unread.push({ topic, partition: position.partition, offset: next })
        reads.push(async times => {
          const archivedMs = times.get(`${name}/${position.partition}`)
          const age = next === null
            ? null
            : archivedMs !== undefined
            ? Math.max(0, nowMs - archivedMs) / 1000
            : next < range!.end && !await (isReadable ??= mayRead(cluster, name))
            ? null
            : await ageOfNext(cluster, topic, position.partition, next, range!.end, nowMs)
          const lag = next === null ? null : age === undefined ? 0 : unfinishedOf(position, range!.end - next)
          return {
            ...position,
            start: range?.start ?? null,
            end: range?.end ?? null,
            lag,
            lagSeconds: age === undefined ? 0 : age,
            ...archivedMs !== undefined && { isAgeEstimated: true as const }
          }
        })
      }
    }
    const times = await archivedTimes(cluster, exactAges ? [] : unread)
    const partitions = await askEach(reads, readsAtOnce, async read => [await read(times)])
    return { partitions: partitions.sort(byPartition), gone: gone.sort(), hidden: [...hidden].sort(), omitted }
  }, error => error instanceof ConnectionError || (error instanceof BrokerError && error.canRetry))
}

/** Returns the lag, given the number of offsets from the position to the end. A share group may have finished some. */
export const unfinishedOf = ({ unfinished = Infinity }: Pick<Position, 'unfinished'>, offsets: number): number | null =>
  unfinished === null ? (offsets === 0 ? 0 : null) : Math.min(unfinished, offsets)

export const positionOf = ({ offset, ...rest }: GroupOffset): Position => ({ ...rest, committed: offset })

/** Small fetch limits suffice, because the broker always returns the first batch whatever its size. */
const limits = { maxWaitMs: 0, maxBytes: 4096, partitionMaxBytes: 4096 }
/** The maximum number of partitions that are fetched from concurrently. */
const readsAtOnce = 20
/**
 * The maximum number of fetches when looking for the next readable message. A fetch may return only the records that
 * commit or abort transactions, but those rarely fill more than one fetch.
 */
const fetchesMax = 10

/**
 * Returns the age in seconds of the first message at or after `offset`: undefined if there is no such message, and null
 * if the age cannot be determined.
 */
export async function ageOfNext (
  cluster: Cluster,
  topic: TopicInfo,
  partition: number,
  offset: number,
  end: number,
  nowMs: number
): Promise<number | null | undefined> {
  for (let fetches = 0; offset < end; fetches++) {
    if (fetches === fetchesMax) return null
    const { partitions: [fetched] } = await fetchBatches(
      await cluster.to(topic.partitions[partition]!.leader),
      topic.name,
      [{ partition, offset }],
      limits
    )
    if (fetched === undefined || fetched.errorCode !== 0) return null
    const intact = intactBatches(fetched.records, offset)
    if (intact.end === offset) return null
    const [message] = messagesIn({ partition, offset, end, bytes: intact.bytes }, () => {})
    if (message !== undefined) return message.timestamp < 0 ? null : Math.max(0, nowMs - message.timestamp) / 1000
    offset = intact.end
  }
  return undefined
}

/** Returns the group's committed offsets, and the assigned partitions that have no committed offset yet. */
export function positionsOf ({ members = [] }: Pick<Group, 'members'>, offsets: readonly GroupOffset[]): Position[] {
  const positions = new Map<string, Position>()
  for (const { topic, partitions } of members.flatMap(({ assignment = [] }) => assignment)) {
    for (const partition of partitions) positions.set(`${topic}/${partition}`, { topic, partition, committed: null })
  }
  for (const offset of offsets) positions.set(`${offset.topic}/${offset.partition}`, positionOf(offset))
  return [...positions.values()]
}
