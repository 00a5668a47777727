/**
 * Where messages that belong together go. Each message group has one of 4,096 slots, and each slot belongs to one partition, from the first
 * message that needs it on and for as long as the topic is there. So a group stays where it is when the topic gets more partitions, and a
 * table of 8 KiB serves any number of groups.
 *
 * ```
 *   message group ──hash──▶ slot ──table──▶ partition
 * ```
 */
import { murmur2 } from '../encoding/murmur2.ts'

export const slotCount = 4096
/** First feature level of brokers that keep such tables. */
export const slotsLevel = 6
const free = 0xffff
/** Partitions from here on get no slots. */
export const slotPartitionsMax = free

/** Two bytes for each slot, the higher one first. Never changed, only replaced: several states share it. */
export type SlotTable = Uint8Array

/** For one name at a time: new memory for each takes longer than all the rest. */
const scratch = Buffer.allocUnsafeSlow(768)
const characterBytesMax = 3

/** By the hash that Kafka's clients use for keys, over the name in UTF-8. */
export function slotOf (messageGroup: string): number {
  const fits = messageGroup.length * characterBytesMax <= scratch.length
  return (fits ? murmur2(scratch, scratch.write(messageGroup)) : murmur2(Buffer.from(messageGroup))) & (slotCount - 1)
}

/** -1: no message has needed the slot yet. */
export function slotPartition (table: SlotTable | undefined, slot: number): number {
  if (table === undefined) return -1
  const partition = table[2 * slot]! << 8 | table[2 * slot + 1]!
  return partition === free ? -1 : partition
}

/** The table with more slots taken; one that was taken before stays as it is. */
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

/** How many slots each partition has. */
export function slotCounts (table: SlotTable | undefined, partitions: number): number[] {
  const counts = new Array<number>(partitions).fill(0)
  for (let slot = 0; slot < slotCount; slot++) {
    const partition = slotPartition(table, slot)
    if (partition >= 0) counts[partition]!++
  }
  return counts
}
