/**
 * Reassigns partitions to other replicas, with the preferred leader first. A null `replicas` cancels a reassignment in
 * progress. The broker responds once the target is stored; ListPartitionReassignments reports the progress.
 *
 * Version 1 lets a client forbid a change of the replication factor.
 */
import { defineApi } from '../api.ts'
import { partitionErrorMessagesByTopic } from '../common-fields.ts'
import { array, bool, int16, int32, string } from '../schema.ts'

export const alterPartitionReassignments = defineApi({
  key: 45,
  name: 'alterPartitionReassignments',
  versions: [0, 1],
  flexibleSince: 0,
  request: {
    timeoutMs: int32().or(60000),
    allowReplicationFactorChange: bool().since(1).or(true),
    topics: array({
      name: string(),
      partitions: array({
        index: int32(),
        replicas: array(int32()).nullable()
      })
    })
  },
  response: {
    throttleTimeMs: int32().or(0),
    allowReplicationFactorChange: bool().since(1).or(true),
    errorCode: int16(),
    errorMessage: string().nullable(),
    topics: partitionErrorMessagesByTopic
  }
})
