/** Reads partitions of one topic as long as somebody asks for more, without a group. */
import { systemClock } from '../../base/clock.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { FetchedBatches } from './fetched-messages.ts'
import type { Isolation } from '../cluster/isolation.ts'
import { PartitionFetcher } from './partition-fetcher.ts'

export { type DamagedBatch, endOf, type FetchedBatches, messagesIn, type ReceivedMessage } from './fetched-messages.ts'

export interface ReadPosition {
  readonly partition: number
  /** First offset wanted. */
  readonly offset: number
  /** Exclusive; Infinity to go on as messages arrive. */
  readonly end: number
}

export interface ReadOptions {
  /** How often to look for partitions that the topic got since, to read them too: for a caller that reads all. Never by default. */
  readonly growthMs?: number | undefined
  readonly isolation?: Isolation | undefined
}

/**
 * Yields what the partitions hold, in order within each, until all ends are reached or `signal` says stop.
 *
 * @throws BrokerError  OFFSET_OUT_OF_RANGE and whatever else a broker refuses for good
 */
export async function* readBatches (
  cluster: Cluster,
  topic: string,
  positions: readonly ReadPosition[],
  signal: AbortSignal,
  { growthMs = Infinity, isolation = 'read-uncommitted' }: ReadOptions = {}
): AsyncGenerator<FetchedBatches> {
  const wanted = positions.filter(({ offset, end }) => offset < end)
  const fetcher = new PartitionFetcher(
    cluster,
    wanted.map(({ partition, offset, end }) => ({ topic, partition, from: offset, end })),
    { isolation }
  )
  let open = wanted.length
  let partitionCount = positions.length
  let checkAtMs = systemClock.monotonicMs() + growthMs
  try {
    while (open > 0 && !signal.aborted) {
      const chunk = fetcher.first()
      if (chunk === undefined) {
        await fetcher.arrival(growthMs === Infinity ? signal : AbortSignal.any([signal, AbortSignal.timeout(growthMs)]))
      } else {
        const { source, offset, bytes } = chunk
        if (chunk.end >= source.end) open--
        fetcher.drop(chunk)
        yield { partition: source.partition, offset, end: source.end, bytes }
      }
      if (systemClock.monotonicMs() >= checkAtMs) {
        for (const partition of await addedPartitions(cluster, topic, partitionCount)) {
          fetcher.add({ topic, partition })
          partitionCount++
          open++
        }
        checkAtMs = systemClock.monotonicMs() + growthMs
      }
    }
  } finally {
    fetcher.close()
  }
}

/** Returns the partitions from `count` on; none while one has no leader, or no broker answers: the next look finds them. */
export async function addedPartitions (cluster: Cluster, topic: string, count: number): Promise<number[]> {
  const [found] = await cluster.topics([topic]).catch(() => [])
  const added = found?.partitions.slice(count) ?? []
  return added.some(({ leader }) => leader < 0) ? [] : added.map(({ index }) => index)
}
