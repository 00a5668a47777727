/** Chooses a replica in the consumer's rack for follower reads (KIP-392). */
import { noNode, type PartitionImage } from '../../../../actors/controller/messages.ts'
import type { NodeId } from '../../../../base/ids.ts'
import type { MetadataCache } from '../../../gateway/metadata-cache.ts'

/**
 * Returns the replica to which the leader redirects a client: an in-sync replica on a live broker in the client's rack.
 * Returns {@link noNode} if there is none, if this broker is not the leader, or if it is in that rack itself.
 *
 * The follower may fall behind right afterwards. It then returns less data, but never wrong data, and clients return to
 * the leader after a while. A follower that has already removed the client's offset sends the client back; see
 * `net/kafka/redirected-fetches.ts`.
 *
 * @param spread  any number specific to the partition, which spreads partitions over equally suitable replicas
 */
export function preferredReplica (
  partition: PartitionImage,
  rack: string,
  spread: number,
  metadata: MetadataCache
): NodeId {
  const { self } = metadata.cluster
  if (partition.leader !== self || metadata.broker(self)?.rack === rack) return noNode
  const near = partition.isr.filter(nodeId => {
    const broker = metadata.broker(nodeId)
    return broker !== undefined && !broker.fenced && broker.unfit === undefined && broker.rack === rack
  })
  return near[spread % near.length] ?? noNode
}
