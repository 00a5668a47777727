/** Reports to operators how the slots and message groups of a topic map to partitions. */
import { slotOf } from '../../protocol/domain/message-slots.ts'
import { orderedSlots } from '../../protocol/apis/ordered-slots.ts'
import { check } from '../errors/broker-error.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { requestExtension } from '../cluster/extension-apis.ts'

/** How the message groups of a topic are spread over its partitions. */
export interface OrderedTopic {
  readonly topic: string
  /**
   * The number of slots that are assigned to each partition. Message groups are hashed to slots, so a slot usually
   * holds one group, but may hold several if there are thousands of groups.
   */
  readonly slots: readonly number[]
}

export interface PlacedGroup {
  readonly messageGroup: string
  readonly slot: number
  /** The group's partition, or null if the slot that the group hashes to has had no message yet. */
  readonly partition: number | null
}

async function partitionsOf (cluster: Cluster, name: string): Promise<readonly number[]> {
  const { errorCode, errorMessage, partitions } = await requestExtension(
    await cluster.any(),
    orderedSlots,
    { name, slots: [], generationMin: 0 },
    'ordered messages'
  )
  check(errorCode, errorMessage, { topic: ['Describe', name] })
  return partitions
}

export async function orderedTopic (cluster: Cluster, { name, partitions }: TopicInfo): Promise<OrderedTopic> {
  const slots = new Array<number>(partitions.length).fill(0)
  for (const partition of await partitionsOf(cluster, name)) {
    if (partition >= 0) slots[partition] = (slots[partition] ?? 0) + 1
  }
  return { topic: name, slots }
}

export async function placedGroups (
  cluster: Cluster,
  topic: string,
  messageGroups: readonly string[]
): Promise<PlacedGroup[]> {
  const partitions = await partitionsOf(cluster, topic)
  return messageGroups.map(messageGroup => {
    const slot = slotOf(messageGroup)
    const partition = partitions[slot] ?? -1
    return { messageGroup, slot, partition: partition < 0 ? null : partition }
  })
}
