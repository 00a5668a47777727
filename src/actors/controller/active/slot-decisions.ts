/**
 * Assigns a topic's slots to partitions. A slot is a hash bucket of message groups, whose messages must stay in order
 * and therefore in one partition. Each unassigned slot goes to the partition with the fewest slots.
 */
import { ErrorCode } from '../../../base/domain/error-code.ts'
import { isInternal } from '../../../base/domain/internal-topics.ts'
import {
  slotCount,
  slotCounts,
  slotPartition,
  slotPartitionsMax,
  slotsLevel
} from '../../../base/domain/message-slots.ts'
import type { AssignSlots, SlotsAssigned } from '../messages.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import type { MetadataState } from '../metadata/state.ts'

export interface SlotsDecided extends Pick<SlotsAssigned, 'errorCode' | 'errorMessage' | 'partitions'> {
  readonly records: readonly MetadataRecord[]
}

const rejection = (errorCode: number, errorMessage: string): SlotsDecided => ({
  records: [],
  errorCode,
  errorMessage,
  partitions: []
})

export function decideSlots (
  { topicId, slots }: Pick<AssignSlots, 'topicId' | 'slots'>,
  { featureLevel, topics }: MetadataState
): SlotsDecided {
  if (featureLevel < slotsLevel) {
    return rejection(
      ErrorCode.UNSUPPORTED_VERSION,
      `ordered messages need feature level ${slotsLevel}, and the cluster is at ${featureLevel}: upgrade all brokers`
    )
  }
  const topic = topics.get(topicId)
  if (topic === undefined || isInternal(topic)) return rejection(ErrorCode.UNKNOWN_TOPIC_ID, 'there is no such topic')
  if (slots.some(slot => !Number.isInteger(slot) || slot < 0 || slot >= slotCount)) {
    return rejection(ErrorCode.INVALID_REQUEST, `slots are numbers from 0 to ${slotCount - 1}`)
  }
  const chosen = new Map<number, number>()
  const counts = slotCounts(topic.slots, Math.min(topic.partitions.length, slotPartitionsMax))
  for (const slot of slots) {
    if (chosen.has(slot) || slotPartition(topic.slots, slot) >= 0) continue
    const partition = fewest(counts, slot)
    counts[partition]!++
    chosen.set(slot, partition)
  }
  return {
    records: chosen.size === 0
      ? []
      : [{ kind: 'slots-taken', id: topicId, slots: [...chosen.keys()], partitions: [...chosen.values()] }],
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    partitions: slots.map(slot => chosen.get(slot) ?? slotPartition(topic.slots, slot))
  }
}

/**
 * Returns the partition with the fewest slots. To break ties, the search starts at a partition that depends on the slot
 * number. Otherwise the first message group of every topic would land on partition 0.
 */
function fewest (counts: readonly number[], slot: number): number {
  const least = Math.min(...counts)
  for (let i = 0;; i++) {
    const partition = (slot + i) % counts.length
    if (counts[partition] === least) return partition
  }
}
