/**
 * Maps the groups of ordered messages to partitions. Each message group hashes to one of 4,096 slots. A slot is
 * assigned to a partition when the first message needs it, and keeps that partition until an operator releases it. A
 * group therefore stays in its partition when the topic gets more partitions, and a table of 8 KiB serves any number of
 * groups.
 *
 * ```
 *   message group ──hash──▶ slot ──table──▶ partition
 * ```
 */
import { murmur2 } from '../../base/encoding/murmur2.ts'

export const slotCount = 4096
export const allSlots = (): number[] => Array.from({ length: slotCount }, (_, slot) => slot)
const free = 0xffff
/** The partition limit for ordered messages. Their routing table holds 16-bit indexes, and 0xffff means "none". */
export const slotPartitionsMax = free

/**
 * Maps each hash slot of the message groups to its partition index, a big-endian uint16. A table is immutable, because
 * several versions of the metadata share it.
 */
export type SlotTable = Uint8Array

/**
 * The state for freeing a topic's slots (hash buckets of message groups) to move to other partitions. Each release
 * raises the slot table's version, `generation`, and each batch names the version that it used.
 */
export interface SlotRelease {
  readonly generation: number
  /** The value of `generation` for which the freeing of the slots was last completed. */
  readonly finished: number
  /** Whether slots must stay put, because an old client has read the slot-to-partition map and may cache it forever. */
  readonly isPinned: boolean
  /** During a release, the slots that producers have looked up since it began. These keep their partitions. */
  readonly kept?: SlotTable | undefined
}

export interface TopicSlots {
  /** The table that maps message group slots to partitions. Undefined until the topic's first slot is assigned. */
  readonly slots?: SlotTable | undefined
  /** The state for moving slots to other partitions. Undefined until a client that supports this uses the topic. */
  readonly slotRelease?: SlotRelease | undefined
}

export const isPinned = ({ slots, slotRelease }: TopicSlots): boolean => slotRelease?.isPinned ?? slots !== undefined

/** Returns the slot-to-partition table without the assignments that an operator is currently clearing. */
export const settledSlots = ({ slots, slotRelease }: TopicSlots): SlotTable | undefined => slotRelease?.kept ?? slots

/** A reusable buffer for encoding one group name. Allocating a buffer per name would cost more than the hashing. */
const scratch = Buffer.allocUnsafeSlow(768)
const characterBytesMax = 3

/**
 * Returns the slot of a group, from the murmur2 hash of its name in UTF-8. Kafka's clients use the same hash for keys.
 */
export function slotOf (messageGroup: string): number {
  const fits = messageGroup.length * characterBytesMax <= scratch.length
  return (fits ? murmur2(scratch, scratch.write(messageGroup)) : murmur2(Buffer.from(messageGroup))) & (slotCount - 1)
}

/** Returns the partition of a slot, or -1 if the slot is not assigned yet. */
export function slotPartition (table: SlotTable | undefined, slot: number): number {
  if (table === undefined) return -1
  const partition = table[2 * slot]! << 8 | table[2 * slot + 1]!
  return partition === free ? -1 : partition
}

/** Returns a copy of the table with more slots assigned. A slot that is already assigned keeps its partition. */
export function withSlots (
  table: SlotTable | undefined,
  slots: readonly number[],
  partitions: readonly number[]
): SlotTable {
  const changed = table === undefined ? new Uint8Array(2 * slotCount).fill(0xff) : new Uint8Array(table)
  for (const [i, slot] of slots.entries()) {
    if (slotPartition(changed, slot) >= 0) continue
    changed[2 * slot] = partitions[i]! >> 8
    changed[2 * slot + 1] = partitions[i]! & 0xff
  }
  return changed
}

/** Copies a topic's slot tables. They may be views into a snapshot or message, and would keep it in memory. */
export function copySlots ({ slots, slotRelease }: TopicSlots): TopicSlots {
  const kept = slotRelease?.kept?.slice()
  return {
    slots: slots?.slice(),
    ...slotRelease !== undefined && { slotRelease: { ...slotRelease, ...kept !== undefined && { kept } } }
  }
}

/** Returns the number of slots of each partition. */
export function slotCounts (table: SlotTable | undefined, partitions: number): number[] {
  const counts = new Array<number>(partitions).fill(0)
  for (let slot = 0; slot < slotCount; slot++) {
    const partition = slotPartition(table, slot)
    if (partition >= 0) counts[partition]!++
  }
  return counts
}
