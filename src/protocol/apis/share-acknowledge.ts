/**
 * Accepts, releases or rejects records that a member of a share group has acquired. Version 2 adds the renewal of
 * locks.
 */
import { defineApi } from '../api.ts'
import { acknowledgedTopics, currentLeader, error, nodeEndpoints, shareSession } from '../group-fields.ts'
import { array, bool, int32, int64, string, uuid } from '../schema.ts'

export const shareAcknowledge = defineApi({
  key: 79,
  name: 'shareAcknowledge',
  versions: [1, 2],
  flexibleSince: 0,
  request: {
    ...shareSession,
    /** Must be set if any acknowledgement renews a lock. */
    isRenewAck: bool().since(2).or(false),
    topics: acknowledgedTopics,
    /** RingMQ's addition: why released records have failed. */
    failures: array({ topicId: uuid(), index: int32(), offset: int64(), error: string() }).tagged(10000),
    /** RingMQ's addition: how long released or given back records wait, in place of the group's back-off. */
    waits: array({ topicId: uuid(), index: int32(), offset: int64(), waitMs: int64() }).tagged(10001)
  },
  response: {
    throttleTimeMs: int32().or(0),
    ...error,
    acquisitionLockTimeoutMs: int32().since(2).or(0),
    topics: array({
      topicId: uuid(),
      partitions: array({
        index: int32(),
        ...error,
        currentLeader
      })
    }).or([]),
    nodeEndpoints
  }
})
