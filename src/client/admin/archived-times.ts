/** Asks the leaders how old archived messages are. A fetch would make them download a whole chunk for each. */
import { listOffsets } from '../../protocol/apis/list-offsets.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'

export interface MessagePlace {
  readonly topic: TopicInfo
  readonly partition: number
  readonly offset: number
}

const earliest = -2

/**
 * Returns the latest time that the next message can have, by `TOPIC/PARTITION`. A place is left out if it must be
 * fetched, for example because it is local.
 */
export async function archivedTimes (cluster: Cluster, places: readonly MessagePlace[]): Promise<Map<string, number>> {
  const times = new Map<string, number>()
  const byLeader = Map.groupBy(places, ({ topic, partition }) => topic.partitions[partition]!.leader)
  await Promise.all(Array.from(byLeader, async ([leader, led]) => {
    const { topics } = await (await cluster.to(leader)).request(listOffsets, 6, {
      topics: Array.from(Map.groupBy(led, ({ topic }) => topic.name), ([name, own]) => ({
        name,
        partitions: own.map(({ partition, offset }) => ({ index: partition, timestamp: earliest, datedOffset: offset }))
      }))
    })
    for (const { name, partitions } of topics) {
      for (const { index, timestamp } of partitions) if (timestamp >= 0) times.set(`${name}/${index}`, timestamp)
    }
  }))
  return times
}
