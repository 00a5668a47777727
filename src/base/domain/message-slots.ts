/**
 * Maps the groups of ordered messages to partitions. Each message group hashes to one of 4,096 slots. A slot is
 * assigned to a partition when the first message needs it, and keeps that partition for as long as the topic exists. A
 * group therefore stays in its partition when the topic gets more partitions, and a table of 8 KiB serves any number of
 * groups.
 *
 * ```
 *   message group ──hash──▶ slot ──table──▶ partition
 * ```
 */
import { murmur2 } from '../encoding/murmur2.ts'

export const slotCount = 4096
/** The first feature level that supports slot tables. */
export const slotsLevel = 6
const free = 0xffff
/** Partitions with this index or a higher one get no slots. */
export const slotPartitionsMax = free

/**
 * A big-endian uint16 partition index for each slot. A table is immutable, because several metadata states share it.
 */
export type SlotTable = Uint8Array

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

/** Returns the number of slots of each partition. */
export function slotCounts (table: SlotTable | undefined, partitions: number): number[] {
  const counts = new Array<number>(partitions).fill(0)
  for (let slot = 0; slot < slotCount; slot++) {
    const partition = slotPartition(table, slot)
    if (partition >= 0) counts[partition]!++
  }
  return counts
}
