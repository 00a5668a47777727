/**
 * Joins a consumer group (epoch 0), stays in it, or leaves it (-1, or -2 for a static member that will return). A field
 * that is null or -1 has not changed since the last heartbeat. Version 1 adds patterns, and the client chooses its
 * member id.
 */
import { defineApi } from '../api.ts'
import { heartbeatResponse, partitionsByTopicId } from '../group-fields.ts'
import { array, int32, string } from '../schema.ts'

export const consumerGroupHeartbeat = defineApi({
  key: 68,
  name: 'consumerGroupHeartbeat',
  versions: [0, 1],
  flexibleSince: 0,
  request: {
    groupId: string(),
    memberId: string(),
    memberEpoch: int32(),
    instanceId: string().nullable(),
    rackId: string().nullable(),
    rebalanceTimeoutMs: int32().or(-1),
    subscribedTopicNames: array(string()).nullable(),
    subscribedTopicRegex: string().since(1).nullable(1),
    serverAssignor: string().nullable(),
    /** The partitions that the member owns. */
    topicPartitions: partitionsByTopicId.nullable()
  },
  response: heartbeatResponse
})
