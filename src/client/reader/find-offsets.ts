/** Where in partitions something begins. */
import type { Cluster } from '../cluster/cluster.ts'
import { retrying } from '../deadlines.ts'
import type { Isolation } from '../cluster/isolation.ts'
import { isOutage } from '../consumer/failure-policy.ts'

/** `time`: the first message from then on, in milliseconds since 1970; where there is none yet, the next one. */
export type Place = 'earliest' | 'latest' | { readonly time: number }

/** As ListOffsets has them. */
const [firstOffset, endOffset] = [-2, -1]

/** By partition. If a leader has just changed or brokers are away, asks again within the timeout. */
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
    // The ends were asked for first: so no message that comes meanwhile is passed over.
    for (const [partition, offset] of await cluster.offsetsAt(info, partitions, place.time, isolation)) {
      if (offset >= 0) offsets.set(partition, offset)
    }
    return offsets
  }, isOutage)
}
