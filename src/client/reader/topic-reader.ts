/** Reads record batches from the partitions of one topic on demand, without a group. */
import { systemClock } from '../../base/clock.ts'
import { timeoutSignal } from '../../base/host/real-timers.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { FetchedEpochs } from './fetched-epochs.ts'
import type { FetchedBatches } from './fetched-messages.ts'
import type { Isolation } from '../cluster/isolation.ts'
import { untilAborted } from '../timers.ts'
import { PartitionFetcher } from './partition-fetcher.ts'

export { type DamagedBatch, endOf, type FetchedBatches, messagesIn, type ReceivedMessage } from './fetched-messages.ts'

export interface ReadPosition {
  readonly partition: number
  /** The first offset to read. */
  readonly offset: number
  /** The exclusive end offset, or Infinity to keep following the partition. */
  readonly end: number
}

export interface ReadOptions {
  /** Allows reads from followers in this rack. */
  readonly rack?: string | undefined
  /**
   * How often to check for added partitions and read them too, for callers that read the whole topic. By default there
   * is no check.
   */
  readonly growthMs?: number | undefined
  readonly isolation?: Isolation | undefined
  /** Lowers the bytes that are fetched at a time. */
  readonly bytesMax?: number | undefined
  /** Receives the leader epochs of the batches. */
  readonly epochs?: FetchedEpochs | undefined
}

/**
 * Yields the batches of the partitions, in order within each, until all ends are reached or `signal` is aborted.
 *
 * @throws BrokerError  OFFSET_OUT_OF_RANGE, or any other error that is not retriable
 */
export async function* readBatches (
  cluster: Cluster,
  topic: string,
  positions: readonly ReadPosition[],
  signal: AbortSignal,
  { growthMs = Infinity, isolation = 'read-uncommitted', rack, bytesMax, epochs }: ReadOptions = {}
): AsyncGenerator<FetchedBatches> {
  const wanted = positions.filter(({ offset, end }) => offset < end)
  const fetcher = new PartitionFetcher(
    cluster,
    wanted.map(({ partition, offset, end }) => ({ topic, partition, from: offset, end })),
    { isolation, rack, bytesMax, epochs }
  )
  let open = wanted.length
  let partitionCount = positions.length
  let checkAtMs = systemClock.monotonicMs() + growthMs
  try {
    while (open > 0 && !signal.aborted) {
      const chunk = fetcher.first()
      if (chunk === undefined) {
        // Avoid AbortSignal.any: Node 22.15 can garbage-collect a timeout signal inside it, which then never fires.
        await untilAborted(fetcher.arrival(growthMs === Infinity ? signal : timeoutSignal(growthMs)), signal)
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

/**
 * Returns the partitions added since the topic had `count` of them. If one has no leader yet or the lookup fails, it
 * returns an empty list, and leaves them for a later call to find.
 */
export async function addedPartitions (cluster: Cluster, topic: string, count: number): Promise<number[]> {
  const [found] = await cluster.topics([topic]).catch(() => [])
  const added = found?.partitions.slice(count) ?? []
  return added.some(({ leader }) => leader < 0) ? [] : added.map(({ index }) => index)
}
