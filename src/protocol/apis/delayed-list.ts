/**
 * Lists the pending messages of partitions by due time, in pages. Each page starts after the last message of the
 * previous one. With a `limit` of 0, the response has only the totals.
 */
import { defineApi } from '../api.ts'
import { array, int32, int64 } from '../schema.ts'
import { partitionResults, pendingMessage, topicName } from '../pending-message.ts'

export const delayedList = defineApi({
  key: 10030,
  name: 'delayedList',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** Selects messages that are due at or after `fromMs` and before `untilMs`. An `untilMs` of -1 means no end. */
    fromMs: int64().or(0),
    untilMs: int64().or(-1),
    /** The maximum number of messages per partition, at most 1,000. */
    limit: int32().or(100),
    topics: array({
      ...topicName,
      partitions: array({
        index: int32(),
        /** Messages that are due exactly at `fromMs` are listed only if their offset is above this one. */
        afterOffset: int64().or(-1)
      })
    })
  },
  response: partitionResults({
    pending: int64().or(0),
    pendingBytes: int64().or(0),
    /** `delivered`, `cancelled` and `failed` count from when this broker became the partition's leader. */
    delivered: int64().or(0),
    cancelled: int64().or(0),
    failed: int64().or(0),
    /** The next due time in milliseconds since 1970, or -1 if nothing is pending. */
    nextDueMs: int64().or(-1),
    messages: array(pendingMessage).or([])
  })
})
