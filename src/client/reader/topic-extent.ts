/** Finds how far a topic reaches, now or at a time, for readers, tables and commands that read up to there. */
import type { Cluster, OffsetRange, TopicInfo } from '../cluster/cluster.ts'
import { isOutage } from '../consumer/failure-policy.ts'
import { retrying } from '../deadlines.ts'

/** A topic and the offsets of its partitions at one moment. */
export interface TopicExtent {
  readonly topic: TopicInfo
  readonly offsets: ReadonlyMap<number, OffsetRange>
}

/**
 * Returns a topic and the current offset range of each partition. The ranges do not stop at an open transaction,
 * because that could miss committed messages: some may come after the transaction, or the transaction itself may be
 * committed and only lack its commit record. Each broker first confirms that it still leads the partition, because a
 * former leader lacks the newest writes.
 */
export async function findExtent (cluster: Cluster, name: string, only?: readonly number[]): Promise<TopicExtent> {
  return await retrying(cluster.timeoutMs, async inTime => {
    const topic = (await inTime(cluster.topics([name])))[0]!
    const partitions = topic.partitions.map(({ index }) => index).filter(index => only?.includes(index) ?? true)
    return {
      topic,
      offsets: await inTime(cluster.offsets(topic, partitions, 'read-uncommitted', { confirmsLeader: true }))
    }
  }, isOutage)
}

/** Returns each partition's first offset with a timestamp of `ms` or later, or its end offset if there is none. */
export async function offsetsFrom (
  cluster: Cluster,
  topic: string,
  ranges: ReadonlyMap<number, OffsetRange>,
  ms: number
): Promise<Map<number, number>> {
  const found = await cluster.askLeaders(
    topic,
    async info => await cluster.offsetsAt(info, [...ranges.keys()], ms, 'read-uncommitted', { acceptsStale: true })
  )
  return new Map(Array.from(ranges, ([partition, { start, end }]) => {
    const offset = found.get(partition) ?? -1
    return [partition, offset < 0 ? end : Math.min(Math.max(offset, start), end)]
  }))
}

/** Ends each range before its first message with a timestamp of `ms` or later. */
export async function cutAt (
  cluster: Cluster,
  topic: string,
  ranges: ReadonlyMap<number, OffsetRange>,
  ms: number
): Promise<Map<number, OffsetRange>> {
  const ends = await offsetsFrom(cluster, topic, ranges, ms)
  return new Map(Array.from(ranges, ([partition, { start }]) => [partition, { start, end: ends.get(partition)! }]))
}
