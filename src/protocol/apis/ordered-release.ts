/**
 * Message groups hash to slots, and each slot is assigned a partition. These steps free a topic's slots for a new
 * assignment. Before the last step, the client checks that every consumer group has read the earlier messages, and
 * deletes those messages.
 *
 * 1. `begin` starts a new generation of the slot table. Slots that producers ask for from now on keep their partitions.
 * 2. `fence`, sent to each partition's leader, makes the partition reject batches that were routed by an earlier
 *    generation, and reports what it holds. Generation 0 only reports.
 * 3. `finish` frees the slots that no producer has asked for since `begin`.
 *
 * For that check, the client sends the step `groups` to every broker. Unlike ListGroups, the responses show whether any
 * consumer groups may be missing, as happens while a coordinator is moving or has failed.
 */
import { defineApi } from '../api.ts'
import { partitionError, topicName } from '../pending-message.ts'
import { array, bool, int32, int64, int8, string } from '../schema.ts'

export const ReleaseStep = { begin: 0, fence: 1, finish: 2, groups: 3 } as const

export const orderedRelease = defineApi({
  key: 10048,
  name: 'orderedRelease',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    ...topicName,
    /** 0 for `begin`, 1 for `fence`, 2 for `finish` and 3 for `groups`. */
    step: int8(),
    /** For the steps `fence` and `finish`: the generation (version) of the slot table that `begin` returned. */
    generation: int32().or(0),
    /** For `fence`: the partition that must reject producers with an outdated slot-to-partition table. */
    partition: int32().or(0),
    /** For `begin`: the operator confirms that no running producer is too old to send its slot table's version. */
    oldProducersStopped: bool().or(false)
  },
  response: {
    throttleTimeMs: int32().or(0),
    ...partitionError,
    /** The `begin` and `finish` steps return the slot table's version and counts of partitions and assigned slots. */
    generation: int32().or(0),
    partitions: int32().or(0),
    slots: int32().or(0),
    /**
     * The `fence` step returns the partition's offset range. It also reports pending messages and open transactions,
     * because both can still add messages to the partition.
     */
    startOffset: int64().or(-1),
    endOffset: int64().or(-1),
    pending: int64().or(0),
    hasOpenTransaction: bool().or(false),
    /**
     * From the step `groups`: the `__consumer_offsets` partitions that this broker leads, out of `partitions` in total,
     * and the consumer groups that they store.
     */
    coordinated: array(int32()).or([]),
    groups: array(string()).or([])
  }
})
