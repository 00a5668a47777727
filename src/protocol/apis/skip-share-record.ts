/** One step with which an operator finishes the first unfinished record of a key, sent to the partition's leader. */
import { defineApi } from '../api.ts'
import { error } from '../group-fields.ts'
import { bool, byteString, int16, int32, int64, string } from '../schema.ts'

export const skipShareRecord = defineApi({
  key: 10032,
  name: 'skipShareRecord',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    groupId: string(),
    name: string(),
    partition: int32(),
    /** With `retry`, -1 stands for any offset. */
    offset: int64(),
    /** `hold`, `finish` or `cancel`. `retry` ends the wait for a next attempt instead. */
    step: string(),
    /** Up to 31 random characters, which are the same in all steps of one skip. */
    skipId: string(),
    /** Confines `retry` to one key. */
    key: byteString().nullable().tagged(0)
  },
  response: {
    throttleTimeMs: int32().or(0),
    ...error,
    /** With INVALID_RECORD_STATE: `finished`, `not-first`, `not-reached`, `beyond-end`, `busy` or `unordered`. */
    refusal: string().nullable(),
    attempts: int16().or(0),
    /** Whether an earlier holder vanished, which may have written a dead letter. */
    hasLapsed: bool().or(false),
    lastError: string().nullable(),
    /** The topic among whose dead letters the record belongs. A broker of 0.7.0 may know none. */
    originalTopic: string().nullable(),
    /** How many waits `retry` has ended. */
    retried: int32().tagged(0)
  }
})
