/**
 * Reads committed batches as the log stores them, from `offset` towards `end`. If `cutId` is 0, the broker must lead
 * the partition. Otherwise its replica must have a marked hold for that cut.
 *
 * The response also describes the log. `previousTerm` is the term before `offset`, or -1. `data` is empty if the range
 * is empty or begins outside the log.
 *
 * With `isSnapshot`, it reads the hold's snapshot instead: `offset` counts bytes, and `bytes` is the whole size.
 *
 * Any replica serves a read with `fromFollower`. `cleanTo` says how far it may be compacting its log, and `schedules`
 * counts a leader's schedules, or is -1 if that is unknown.
 *
 * `hasHistory` says that only the archive has the partition's oldest messages. Reads within a cut are then refused
 * without `knowsArchive`, because the backup would lack those. With `isHistory`, `archive` names the store, and `data`
 * is MessagePack `{generation, start, end, rows}`, with up to 500 extents that end above `offset`. They include those
 * below the request's `end` whose messages the log still has.
 */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { bool, byteString, int32, int64, string, uuid } from '../schema.ts'

export const backupRead = defineApi({
  key: 10024,
  name: 'backupRead',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    cutId: int64().or(0),
    topicId: uuid(),
    partition: int32(),
    isSnapshot: bool().or(false),
    offset: int64(),
    end: int64().or(0),
    maxBytes: int32(),
    fromFollower: bool().tagged(0),
    knowsArchive: bool().tagged(1),
    isHistory: bool().tagged(2)
  },
  response: {
    ...responseHead,
    firstOffset: int64().or(0),
    end: int64().or(0),
    bytes: int64().or(0),
    cleanEnd: int64().or(0),
    purgeEnd: int64().or(0),
    previousTerm: int32().or(-1),
    data: byteString().or(new Uint8Array(0)),
    cleanTo: int64().tagged(0),
    schedules: int32().or(-1).tagged(1),
    hasHistory: bool().tagged(2),
    archive: string().tagged(3)
  }
})
