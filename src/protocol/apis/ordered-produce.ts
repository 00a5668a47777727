/**
 * Stores ordered messages, routing each batch to the partition of its message group. It serves clients that do not
 * cache the table of `orderedSlots` themselves.
 *
 * The response lists the partitions in the order of the request. LEADER_NOT_AVAILABLE means that the group had no
 * partition and has now been assigned one, so a retry succeeds. NOT_LEADER_OR_FOLLOWER means that the batch must go to
 * another broker, which leads the partition.
 */
import { defineApi } from '../api.ts'
import { batchesResponse, topicName } from '../pending-message.ts'
import { array, byteString, int32, string } from '../schema.ts'

export const orderedProduce = defineApi({
  key: 10022,
  name: 'orderedProduce',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    timeoutMs: int32(),
    topics: array({
      ...topicName,
      groups: array({ messageGroup: string(), records: byteString().nullable() })
    })
  },
  response: batchesResponse
})
