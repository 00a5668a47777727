/** A topic as operators should see it while no controller marks brokers as down. */
import { leadingBroker } from '../../protocol/domain/thread-node.ts'
import type { TopicInfo } from '../cluster/cluster.ts'

/** Removes the replicas that the responding broker cannot reach from the leaders, and from those that are in sync. */
export function withoutOffline (topic: TopicInfo): TopicInfo {
  const partitions = topic.partitions.map(partition => {
    const { leader, inSync, offline } = partition
    const isLed = leader >= 0 && !offline.includes(leadingBroker(partition))
    return { ...partition, leader: isLed ? leader : -1, inSync: inSync.filter(id => !offline.includes(id)) }
  })
  return { ...topic, partitions }
}
