/** Corrects a share group's progress where the log start has passed it, as happens while the group is stopped. */
import { noActor, type PartitionImage, type TopicImage } from '../../actors/controller/messages.ts'
import type { Gateway } from './gateway.ts'
import type { PartitionRange } from './partition-ranges.ts'

/** The longest time for one group. */
const countMsMax = 1000

interface TopicProgress {
  readonly topic: TopicImage | undefined
  readonly offsets: ReadonlyArray<readonly [partition: number, startOffset: number, finishedCount?: number]>
}

/**
 * Returns how many finished offsets still exist, for the partitions in which some may have been deleted. Without a
 * reply from the coordinator it returns the lowest possible number, so that the lag is never too low.
 */
export async function survivingFinished (
  gateway: Gateway,
  groupId: string,
  topics: readonly TopicProgress[],
  ranges: ReadonlyMap<PartitionImage, PartitionRange>
): Promise<Map<PartitionImage, number>> {
  const counts = new Map<PartitionImage, number>()
  const endMs = gateway.now + countMsMax
  for (const { topic, offsets } of topics) {
    for (const [partition, startOffset, finished = 0] of offsets) {
      const image = topic?.partitions[partition]
      if (finished === 0 || image === undefined) continue
      const from = ranges.get(image)?.start ?? 0
      if (from <= startOffset) continue
      counts.set(image, Math.max(0, finished - (from - startOffset)))
      const coordinator = gateway.coordinators.actorOf(groupId)
      if (coordinator === noActor || gateway.now >= endMs) continue
      const request = { kind: 'count-share-finished', groupId, topicId: topic!.id, partition, from } as const
      const reply = await gateway.callAsync(coordinator, request, countMsMax)
      if (reply.kind === 'share-finished-counted') counts.set(image, reply.count)
    }
  }
  return counts
}
