/**
 * Joins a share group (epoch 0), stays in it, or leaves it (-1). A null field has not changed since the last heartbeat.
 */
import { defineApi } from '../api.ts'
import { heartbeatResponse } from '../group-fields.ts'
import { array, bool, int32, string } from '../schema.ts'

export const shareGroupHeartbeat = defineApi({
  key: 76,
  name: 'shareGroupHeartbeat',
  versions: [1, 1],
  flexibleSince: 0,
  request: {
    groupId: string(),
    memberId: string(),
    memberEpoch: int32(),
    rackId: string().nullable(),
    subscribedTopicNames: array(string()).nullable(),
    /** RingMQ's own: the member fetches no more, so other members should get its partitions. */
    isStopping: bool().tagged(10000)
  },
  response: heartbeatResponse
})
