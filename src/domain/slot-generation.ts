/**
 * A batch of ordered messages names the generation of the slot table by which its partition was chosen. It does so in
 * `partitionLeaderEpoch`, which producers otherwise set to -1 or 0, the checksum does not cover, and the leader
 * overwrites. Generation `g` is written as `-2 - g`.
 */

/** The position of that int32 in a batch. */
const at = 12

export function setSlotGeneration (batch: Uint8Array, generation: number): void {
  new DataView(batch.buffer, batch.byteOffset).setInt32(at, -2 - generation)
}

/** Whether a producer's batch names a generation below this one. The bytes need not be a valid batch. */
export function isRoutedBefore (batch: Uint8Array, generation: number): boolean {
  const epoch = batch[at]! << 24 | batch[at + 1]! << 16 | batch[at + 2]! << 8 | batch[at + 3]!
  return epoch <= -2 && -2 - epoch < generation
}
