/**
 * Returns the partitions of message-group slots, and assigns a partition to each requested slot that has none. A
 * group's slot is the lowest 12 bits of the murmur2 hash of its name in UTF-8, the hash that Kafka's clients use for
 * keys. A slot keeps its partition until an operator releases it with `orderedRelease`.
 */
import { defineApi } from '../api.ts'
import { partitionError, topicName } from '../pending-message.ts'
import { array, int32 } from '../schema.ts'

export const orderedSlots = defineApi({
  key: 10023,
  name: 'orderedSlots',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    ...topicName,
    /**
     * The slots to look up. An empty list returns all 4,096 without assigning any. A client that sets `generationMin`
     * must not route by that full table, because `orderedRelease` frees all slots that were not requested by number.
     */
    slots: array(int32()),
    /**
     * The lowest generation (version) of the slot table that the client accepts. The client then writes `-2 -
     * generation` into the `partitionLeaderEpoch` of its idempotent batches, and starts over on STALE_MEMBER_EPOCH. A
     * client that sends -1 does neither, so the slots cannot be released while it runs.
     */
    generationMin: int32().or(-1).tagged(0)
  },
  response: {
    throttleTimeMs: int32().or(0),
    ...partitionError,
    /** The partition of each requested slot, or -1 if the slot is not assigned yet. */
    partitions: array(int32()).or([]),
    /** The version of the slot table, which increases each time that `orderedRelease` begins to free slots. */
    generation: int32().or(0).tagged(0)
  }
})
