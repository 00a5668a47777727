/**
 * Acknowledges records for a member of a share group, and acquires more, waiting up to `maxWaitMs`. The share session
 * remembers the partitions: `topics` adds to them and `forgottenTopics` removes from them. Version 2 adds the acquire
 * mode and the renewal of locks.
 */
import { defineApi } from '../api.ts'
import {
  acknowledgedTopics,
  currentLeader,
  error,
  nodeEndpoints,
  partitionsByTopicId,
  shareSession
} from '../group-fields.ts'
import { array, bool, byteString, int8, int16, int32, int64, string, uuid } from '../schema.ts'

export const shareFetch = defineApi({
  key: 78,
  name: 'shareFetch',
  versions: [1, 2],
  flexibleSince: 0,
  request: {
    ...shareSession,
    maxWaitMs: int32(),
    minBytes: int32().or(0),
    maxBytes: int32().or(0x7fffffff),
    maxRecords: int32(),
    batchSize: int32().or(0),
    /** 0 allows the broker to exceed `maxRecords` up to the end of a batch, and 1 does not. */
    shareAcquireMode: int8().since(2).or(0),
    /** Whether the request renews locks. It then acquires nothing, and its wait and limits must be 0. */
    isRenewAck: bool().since(2).or(false),
    topics: acknowledgedTopics,
    forgottenTopics: partitionsByTopicId.or([]),
    /** RingMQ's own: the client acknowledges on another connection, so the fetch need not end early to allow that. */
    acknowledgesElsewhere: bool().tagged(10000),
    /** RingMQ's own: how many records the client works on at once. If it is set, `maxRetries` applies. */
    handlers: int32().tagged(10001),
    /** RingMQ's own: how many of the records may have been delivered before. */
    maxRetries: int32().tagged(10002)
  },
  response: {
    throttleTimeMs: int32().or(0),
    ...error,
    acquisitionLockTimeoutMs: int32().or(0),
    topics: array({
      topicId: uuid(),
      partitions: array({
        index: int32(),
        ...error,
        acknowledgeErrorCode: int16().or(0),
        acknowledgeErrorMessage: string().nullable(),
        currentLeader,
        records: byteString().or(new Uint8Array(0)),
        acquiredRecords: array({
          firstOffset: int64(),
          lastOffset: int64(),
          deliveryCount: int16(),
          /** RingMQ's own, sent only after `acknowledgesElsewhere`: how many locks ended unacknowledged, up to 2. */
          lapses: int8().tagged(10000),
          /** RingMQ's own: the further lapses, which `deliveryCount` leaves out too. */
          omittedLapses: int16().tagged(10001),
          /** RingMQ's own: whether a member has postponed the records, which makes them retries. */
          wasPostponed: bool().tagged(10002),
          /** RingMQ's own: how often. */
          postponements: int32().tagged(10003)
        }).or([]),
        /** RingMQ's own, sent only after `handlers`: the limit on the group if the records are suspects, or else 0. */
        maxSuspects: int32().or(-1).tagged(10000),
        /** RingMQ's own, sent only after `acknowledgesElsewhere`: how many unfinished offsets were deleted. */
        lostCount: int64().tagged(10001),
        /** RingMQ's own, sent only after `acknowledgesElsewhere`: where the leader cannot read its log. */
        unreadableOffset: int64().or(-1).tagged(10002),
        /** RingMQ's own, sent only after `acknowledgesElsewhere`: the date up to which records have expired, or 0. */
        expiredMs: int64().tagged(10003),
        /** RingMQ's own, sent with `expiredMs`: a record ages from this date or its timestamp, whichever is later. */
        writtenMs: int64().tagged(10004)
      })
    }).or([]),
    nodeEndpoints,
    /** RingMQ's own, sent only after `handlers`: whether further retries wait. */
    hasRetries: bool().tagged(10000)
  }
})
