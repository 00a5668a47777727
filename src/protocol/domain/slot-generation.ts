/**
 * A batch of ordered messages carries the generation (version) of the slot table that routed it to its partition.
 * Generation `g` is written as `-2 - g` into the header field `partitionLeaderEpoch`. That field is free for this use:
 * producers otherwise set it to -1 or 0, the checksum does not cover it, and the leader overwrites it.
 */

/** The byte offset of the int32 `partitionLeaderEpoch` in a record batch. */
const at = 12

export function setSlotGeneration (batch: Uint8Array, generation: number): void {
  new DataView(batch.buffer, batch.byteOffset).setInt32(at, -2 - generation)
}

/** Whether the producer chose the partition from a table older than `generation`. The batch may be malformed. */
export function isRoutedBefore (batch: Uint8Array, generation: number): boolean {
  const epoch = batch[at]! << 24 | batch[at + 1]! << 16 | batch[at + 2]! << 8 | batch[at + 3]!
  return epoch <= -2 && -2 - epoch < generation
}
