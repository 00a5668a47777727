/** Resolves a starting position to an offset in each partition. */
import type { Cluster } from '../cluster/cluster.ts'
import { retrying } from '../deadlines.ts'
import type { Isolation } from '../cluster/isolation.ts'
import { fetchPartition, type FetchPosition } from '../cluster/wire.ts'
import { isOutage } from '../consumer/failure-policy.ts'

/**
 * A starting position. `time` selects the first message at or after that time, in milliseconds since 1970, or the end
 * of the partition if there is no such message yet.
 */
export type Place = 'earliest' | 'latest' | { readonly time: number }

/** The special timestamps with which ListOffsets asks for a partition's first offset and its end offset. */
const [firstOffset, endOffset] = [-2, -1]

/** Returns the offset of `place` in each partition. Retries through leader changes and outages until the timeout. */
export async function findOffsets (
  cluster: Cluster,
  topic: string,
  partitions: readonly number[],
  place: Place,
  isolation: Isolation
): Promise<Map<number, number>> {
  return await retrying(cluster.timeoutMs, async () => {
    const info = (await cluster.topics([topic]))[0]!
    const offsets = await cluster.offsetsAt(info, partitions, place === 'earliest' ? firstOffset : endOffset, isolation)
    if (typeof place === 'string') return offsets
    // The end offsets were fetched first, so a message that arrives between the two requests is not skipped.
    for (const [partition, offset] of await cluster.offsetsAt(info, partitions, place.time, isolation)) {
      if (offset >= 0) offsets.set(partition, offset)
    }
    return offsets
  }, isOutage)
}

/**
 * Checks an offset that lies past the partition's reported end. The offset is still valid if the gap holds only
 * internal log entries, which consumers never see. Earlier versions left consumers at such offsets, and a delayed
 * message that is still waiting can have one too.
 */
export async function isReached (cluster: Cluster, topic: string, position: FetchPosition): Promise<boolean> {
  const { leader } = (await cluster.topics([topic]))[0]!.partitions[position.partition]!
  const limits = { maxWaitMs: 0, maxBytes: 1, partitionMaxBytes: 1 }
  const { readableEnd } = await fetchPartition(await cluster.to(leader), topic, position, limits)
  return readableEnd >= position.offset
}
