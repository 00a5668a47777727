/**
 * Commits a group's offsets. Versions up to 4 have a retention time. Version 6 adds the leader epoch, 7 static members,
 * and 10 topic ids.
 *
 * With RingMQ's own field `hasBegun` and no topics, the coordinator notes that the group has chosen its starts. The
 * SDK commits `fetchedEpoch`, the leader epoch of the batch before the offset, in place of `committedLeaderEpoch`.
 */
import { defineApi } from '../api.ts'
import { array, bool, int16, int32, int64, saturatedInt64, string, uuid, zeroUuid } from '../schema.ts'

export const offsetCommit = defineApi({
  key: 8,
  name: 'offsetCommit',
  versions: [2, 10],
  flexibleSince: 8,
  request: {
    groupId: string(),
    generationIdOrMemberEpoch: int32().or(-1),
    memberId: string(),
    groupInstanceId: string().since(7).nullable(7),
    retentionTimeMs: saturatedInt64().until(4).or(-1),
    topics: array({
      name: string().until(9).or(''),
      topicId: uuid().since(10).or(zeroUuid),
      partitions: array({
        index: int32(),
        committedOffset: int64(),
        committedLeaderEpoch: int32().since(6).or(-1),
        committedMetadata: string().nullable(),
        fetchedEpoch: int32().since(8).or(-1).tagged(10000)
      })
    }),
    hasBegun: bool().since(8).or(false).tagged(10000)
  },
  response: {
    throttleTimeMs: int32().since(3).or(0),
    topics: array({
      name: string().until(9).or(''),
      topicId: uuid().since(10).or(zeroUuid),
      partitions: array({
        index: int32(),
        errorCode: int16()
      })
    })
  }
})
