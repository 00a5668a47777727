/** How far a group is behind in each partition: in messages, and in the time that the first unread one has waited. */
import { BrokerError } from '../errors/broker-error.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { retrying } from '../deadlines.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { byPartition } from './group-admin.ts'
import { endOf, messagesIn } from '../reader/topic-reader.ts'
import { fetchBatches } from '../cluster/wire.ts'

export interface Position {
  readonly topic: string
  readonly partition: number
  /** The first offset that the group has not read; null: it has committed none. */
  readonly committed: number | null
}

export interface PartitionLag extends Position {
  /** The first offset there is, and the high watermark. Null: nobody leads the partition now. */
  readonly start: number | null
  readonly end: number | null
  /** Offsets that are left to read; 0 if none of them has a message, as when only delayed ones follow that wait. Null: unknown. */
  readonly lag: number | null
  /** Age of the first message that is left to read, 0 if there is none. Null: unknown. */
  readonly lagSeconds: number | null
}

export interface GroupLag {
  readonly partitions: readonly PartitionLag[]
  /** Topics that do not exist any more, and `TOPIC/PARTITION` where only the partition does not. */
  readonly gone: readonly string[]
}

/** Asks the leaders; again, within the timeout, where one has just changed. */
export async function readLag (cluster: Cluster, positions: readonly Position[], nowMs: number): Promise<GroupLag> {
  const byTopic = Map.groupBy(positions, ({ topic }) => topic)
  return await retrying(cluster.timeoutMs, async () => {
    const topics = new Map((await cluster.existingTopics([...byTopic.keys()])).map(topic => [topic.name, topic]))
    const reads: Array<() => Promise<PartitionLag>> = []
    const gone: string[] = []
    for (const [name, wanted] of byTopic) {
      const topic = topics.get(name)
      if (topic === undefined) {
        gone.push(name)
        continue
      }
      const present = wanted.filter(({ partition }) => topic.partitions[partition] !== undefined)
      gone.push(
        ...wanted.filter(position => !present.includes(position)).map(({ partition }) => `${name}/${partition}`)
      )
      const ranges = await cluster.offsets(
        topic,
        present.map(({ partition }) => partition).filter(index => topic.partitions[index]!.leader >= 0)
      )
      for (const position of present) {
        const range = ranges.get(position.partition)
        // Without a committed offset the consumer's own settings decide where it begins, unless there is nothing to read.
        const next = range === undefined
          ? null
          : position.committed === null
          ? (range.start === range.end ? range.end : null)
          : Math.max(position.committed, range.start)
        reads.push(async () => {
          const age = next === null
            ? null
            : await ageOfNext(cluster, topic, position.partition, next, range!.end, nowMs)
          const lag = next === null ? null : age === undefined ? 0 : range!.end - next
          return {
            ...position,
            start: range?.start ?? null,
            end: range?.end ?? null,
            lag,
            lagSeconds: age === undefined ? 0 : age
          }
        })
      }
    }
    const partitions: PartitionLag[] = []
    while (reads.length > 0) {
      partitions.push(...await Promise.all(reads.splice(0, readsAtOnce).map(async read => await read())))
    }
    return { partitions: partitions.sort(byPartition), gone: gone.sort() }
  }, error => error instanceof ConnectionError || (error instanceof BrokerError && error.canRetry))
}

/** One batch is returned whatever its size; behind it there may be more. */
const limits = { maxWaitMs: 0, maxBytes: 4096, partitionMaxBytes: 4096 }
/** Partitions that are asked for a message at the same time. */
const readsAtOnce = 20
/** Markers of transactions and of new leaders, and messages that wait, can lie before the next message, but rarely fill more than one fetch. */
const fetchesMax = 10

/** Seconds since the time of the first message from `offset` on; undefined if there is none; null if nobody can tell. */
async function ageOfNext (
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
    if (fetched === undefined || fetched.errorCode !== 0 || fetched.records.length === 0) return null
    const [message] = messagesIn({ partition, offset, end, bytes: fetched.records }, () => {})
    if (message !== undefined) return message.timestamp < 0 ? null : Math.max(0, nowMs - message.timestamp) / 1000
    offset = endOf(fetched.records, offset)
  }
  return undefined
}
