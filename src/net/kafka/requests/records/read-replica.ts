/**
 * Chooses a replica in the consumer's rack for follower reads (KIP-392).
 *
 * KafkaJS leaves a follower only for a preferred replica without an error, which it gets once the metadata shows the
 * follower as out of sync or unfit. If its follower is cut off from all other brokers, it waits for `metadataMaxAge`.
 */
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

/**
 * Returns the leader as the preferred replica of a client that a follower has refused, or {@link noNode} if the client
 * knows another term. After NOT_LEADER_OR_FOLLOWER alone, franz-go and librdkafka before 2.1 look up the leader, find
 * it unchanged, and keep asking the follower for minutes.
 *
 * @param clientEpoch  the client's current leader epoch, or -1 for none
 */
export function leaderInstead (partition: PartitionImage, clientEpoch: number, metadata: MetadataCache): NodeId {
  const { leader, term } = partition
  const isUsable = leader !== metadata.cluster.self && metadata.broker(leader)?.fenced === false
  return isUsable && (clientEpoch === -1 || clientEpoch === term) ? leader : noNode
}

/** Whether the metadata says that this broker's replica is not dependable, as it does not during a mere election. */
export function isRuledOut ({ isr }: PartitionImage, metadata: MetadataCache): boolean {
  const { self } = metadata.cluster
  return !isr.includes(self) || metadata.broker(self)?.unfit !== undefined
}
