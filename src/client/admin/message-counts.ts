/** Has a leader count messages, which needs only Describe. Offsets would not do, because many hold no message. */
import { listOffsets } from '../../protocol/apis/list-offsets.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { MessagePlace } from './archived-times.ts'

const latest = -1

/** Counts the committed messages from `offset` up to `next`. That is `end`, unless the leader has stopped earlier. */
export async function countAtLeader (
  cluster: Cluster,
  { topic, partition, offset }: MessagePlace,
  end: number
): Promise<{ readonly count: number, readonly next: number, readonly bytesRead: number }> {
  const leader = await cluster.to(topic.partitions[partition]!.leader)
  const partitions = [{ index: partition, timestamp: latest, countsFrom: offset, countsTo: end }]
  const { topics } = await leader.request(listOffsets, 6, { topics: [{ name: topic.name, partitions }] })
  const { messages, offset: next, bytesRead } = topics[0]!.partitions[0]!
  return messages < 0
    ? { count: 0, next: offset, bytesRead }
    : { count: messages, next: Math.min(next, end), bytesRead }
}
