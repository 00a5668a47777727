/**
 * Asks the leader of partitions for a share group's window of unfinished records, and for the keys that hold it up. The
 * response identifies a key by the offset of the key's first unfinished record, its head.
 */
import { defineApi } from '../api.ts'
import { error } from '../group-fields.ts'
import { partitionsByTopic } from '../common-fields.ts'
import { array, bool, int16, int32, int64, string } from '../schema.ts'

export const describeShareKeys = defineApi({
  key: 10064,
  name: 'describeShareKeys',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    groupId: string(),
    topics: partitionsByTopic,
    /** The most chains to list for each partition. The broker lists at most 100. */
    chainsMax: int32().or(10)
  },
  response: {
    throttleTimeMs: int32().or(0),
    ...error,
    topics: array({
      name: string(),
      partitions: array({
        index: int32(),
        ...error,
        /** Whether the leader has loaded the group's state. It does so when a member fetches. */
        isOpen: bool().or(false),
        windowRecords: int32().or(0),
        windowRecordsMax: int32().or(0),
        lockedRecords: int32().or(0),
        /** Why the leader holds records back, such as `window-full`, or null if it does not. */
        waitReason: string().nullable(),
        /** The unfinished records of one key each: the failing keys first, then those with the most records. */
        chains: array({
          headOffset: int64(),
          length: int32(),
          /** The head's delivery count. */
          attempts: int16(),
          /** The id of the member that holds the head's lock. */
          holder: string().nullable(),
          /** The head's state: `available`, `locked` or `backoff`. */
          state: string(),
          /** The time until the lock or the back-off ends. */
          remainingMs: int32().or(0),
          /** The time since the head first failed, or -1 if it has not failed. */
          failingMs: int64().or(-1),
          /** For how long the head is known to have been locked. */
          runningMs: int64().tagged(0),
          /** The error that the SDK last reported for the head. It is null without Read on the topic. */
          lastError: string().nullable().tagged(1)
        }).or([]),
        /** The number of further chains. */
        omittedChains: int32().tagged(0),
        /** The keys whose later records wait outside the window, and the number of those records. */
        parkedKeys: int32().tagged(1),
        parkedRecords: int64().tagged(2)
      })
    }).or([])
  }
})
