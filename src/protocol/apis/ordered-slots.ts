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
     * An empty list returns all 4,096 slots without assigning any. A client that names generations must not route by
     * that table, because a release keeps only the slots that were asked for.
     */
    slots: array(int32()),
    /**
     * The lowest generation of the table that the client accepts. The client then writes `-2 - generation` into the
     * `partitionLeaderEpoch` of its idempotent batches, and starts over if one gets STALE_MEMBER_EPOCH. With -1 it does
     * not, and the slots cannot be released while it runs.
     */
    generationMin: int32().or(-1).tagged(0)
  },
  response: {
    throttleTimeMs: int32().or(0),
    ...partitionError,
    /** The partition of each requested slot, or -1 if the slot is not assigned yet. */
    partitions: array(int32()).or([]),
    /** How often a release of the topic's slots has begun. */
    generation: int32().or(0).tagged(0)
  }
})
