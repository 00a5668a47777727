/** A topic as operators should see it while no controller marks brokers as down. */
import { leadingBroker } from '../../protocol/domain/thread-node.ts'
import type { TopicInfo } from '../cluster/cluster.ts'

/** Removes the leaders that the responding broker cannot reach. */
export function withoutOffline (topic: TopicInfo): TopicInfo {
  const partitions = topic.partitions.map(partition =>
    partition.offline.includes(leadingBroker(partition)) ? { ...partition, leader: -1 } : partition
  )
  return { ...topic, partitions }
}
