/**
 * Stages a group's offsets, which take effect when the transaction commits. Version 2 adds leader epochs, 3 the member,
 * and 4 TRANSACTION_ABORTABLE. From version 5 on, no AddOffsetsToTxn precedes it. Version 6 (topic ids) is not in a
 * Kafka release yet.
 */
import { defineApi } from '../api.ts'
import { partitionErrorsByTopic } from '../common-fields.ts'
import { array, int16, int32, int64, string } from '../schema.ts'

export const txnOffsetCommit = defineApi({
  key: 28,
  name: 'txnOffsetCommit',
  versions: [0, 5],
  flexibleSince: 3,
  request: {
    transactionalId: string(),
    groupId: string(),
    producerId: int64(),
    producerEpoch: int16(),
    generationIdOrMemberEpoch: int32().since(3).or(-1),
    memberId: string().since(3).or(''),
    groupInstanceId: string().since(3).nullable(3),
    topics: array({
      name: string(),
      partitions: array({
        index: int32(),
        committedOffset: int64(),
        committedLeaderEpoch: int32().since(2).or(-1),
        committedMetadata: string().nullable()
      })
    })
  },
  response: {
    throttleTimeMs: int32().or(0),
    topics: partitionErrorsByTopic
  }
})
