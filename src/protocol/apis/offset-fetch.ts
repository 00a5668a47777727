/**
 * Returns a group's committed offsets. A null `topics` requests all of them. A request has one group up to version 7,
 * and several in `groups` from version 8. Version 5 adds leader epochs, 7 `requireStable` for open transactions, 9 the
 * requesting member, and 10 topic ids.
 *
 * In versions 6 and 7, a client that sets RingMQ's own field `includeExpiry` gets `expiresAtMs` for each topic whose
 * offsets are going to expire. With `includeFetchedEpochs`, it gets the `fetchedEpoch` of each commit that had one.
 */
import { defineApi } from '../api.ts'
import { partitionIndexesByTopic } from '../common-fields.ts'
import { array, bool, int16, int32, int64, string, uuid, zeroUuid } from '../schema.ts'

export const offsetFetch = defineApi({
  key: 9,
  name: 'offsetFetch',
  versions: [1, 10],
  flexibleSince: 6,
  request: {
    groupId: string().until(7).or(''),
    topics: partitionIndexesByTopic.until(7).nullable(2, 7),
    groups: array({
      groupId: string(),
      memberId: string().since(9).nullable(9),
      memberEpoch: int32().since(9).or(-1),
      topics: array({
        name: string().until(9).or(''),
        topicId: uuid().since(10).or(zeroUuid),
        partitionIndexes: array(int32())
      }).nullable()
    }).since(8).or([]),
    requireStable: bool().since(7).or(false),
    includeExpiry: bool().since(6).until(7).or(false).tagged(10000),
    includeFetchedEpochs: bool().since(6).until(7).or(false).tagged(10001)
  },
  response: {
    throttleTimeMs: int32().since(3).or(0),
    topics: array({
      name: string(),
      partitions: array({
        index: int32(),
        committedOffset: int64(),
        committedLeaderEpoch: int32().since(5).or(-1),
        metadata: string().nullable(),
        errorCode: int16(),
        fetchedEpoch: int32().since(6).or(-1).tagged(10000)
      }),
      expiresAtMs: int64().since(6).or(0).tagged(10000)
    }).until(7).or([]),
    errorCode: int16().since(2).until(7).or(0),
    groups: array({
      groupId: string(),
      topics: array({
        name: string().until(9).or(''),
        topicId: uuid().since(10).or(zeroUuid),
        partitions: array({
          index: int32(),
          committedOffset: int64(),
          committedLeaderEpoch: int32().or(-1),
          metadata: string().nullable(),
          errorCode: int16()
        })
      }),
      errorCode: int16().or(0)
    }).since(8).or([])
  }
})
