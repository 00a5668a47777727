/**
 * Lists the reassignments in progress. A null `topics` requests all of them. RingMQ's own field `waitsFor` says why one
 * does not advance. It is sent only if the request has `withReasons`, because tagged fields break some clients.
 */
import { defineApi } from '../api.ts'
import { partitionIndexesByTopic, responseHead } from '../common-fields.ts'
import { array, bool, int32, string, struct } from '../schema.ts'

export const listPartitionReassignments = defineApi({
  key: 46,
  name: 'listPartitionReassignments',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    timeoutMs: int32().or(60000),
    topics: partitionIndexesByTopic.nullable(),
    withReasons: bool().tagged(10000)
  },
  response: {
    ...responseHead,
    topics: array({
      name: string(),
      partitions: array({
        index: int32(),
        replicas: array(int32()),
        addingReplicas: array(int32()),
        removingReplicas: array(int32()),
        waitsFor: struct({ cause: string(), broker: int32() }).nullable().tagged(10000)
      })
    })
  }
})
