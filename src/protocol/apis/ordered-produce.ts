/**
 * Stores messages of groups, each batch in the partition that its group belongs to. For programs that do not keep the table of `orderedSlots`
 * themselves.
 *
 * The answer names the partitions, in the order of the request. LEADER_NOT_AVAILABLE: the group had no partition until now, and has one when this
 * answer leaves, so the same request succeeds. NOT_LEADER_OR_FOLLOWER: another broker leads the partition and takes the batch.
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
