/** Groups a flat list of partitions by topic, as Kafka's requests require. */
import type { NextOffset } from '../consumer/consumed-message.ts'

export function byTopic<Item extends { readonly topic: string }, Partition> (
  items: readonly Item[],
  toPartition: (item: Item) => Partition
): Array<{ name: string, partitions: Partition[] }> {
  return [...Map.groupBy(items, ({ topic }) => topic)].map(([name, same]) => ({
    name,
    partitions: same.map(toPartition)
  }))
}

/** Builds a partition entry of an OffsetCommit or TxnOffsetCommit request. */
export const committedPartition = ({ partition, offset, metadata = '' }: NextOffset) => ({
  index: partition,
  committedOffset: offset,
  committedMetadata: metadata
})
