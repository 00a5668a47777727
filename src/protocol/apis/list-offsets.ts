/**
 * Finds the offset for a timestamp. Negative timestamps are special: -1 the end of the log, -2 its start, -3 (from
 * version 7) the record with the largest timestamp, -4 (8) the local start, -5 (9) the last tiered offset, -6 (11) the
 * first offset that is not yet tiered.
 *
 * With RingMQ's own field `confirmsLeader`, a leader responds only after a majority has confirmed that it still leads.
 * With `acceptsStale`, a new leader that cannot commit, as when the disks are full, responds from the records that it
 * knows to be committed. Its end offset may then be lower than one that was reported earlier.
 *
 * If only the archive has `datedOffset`, the response has that offset, and the latest timestamp that its message can
 * have according to the archive's index, or -1. Otherwise the field is ignored.
 *
 * With `countsFrom`, the leader counts the committed messages up to `countsTo`, for a client that may not read them.
 * Its effort is bounded, so the response's offset tells how far it has come. `messages` is -1 if it cannot count.
 */
import { defineApi } from '../api.ts'
import { array, bool, int8, int16, int32, int64, saturatedInt64, string } from '../schema.ts'

export const listOffsets = defineApi({
  key: 2,
  name: 'listOffsets',
  versions: [1, 11],
  flexibleSince: 6,
  request: {
    replicaId: int32().or(-1),
    isolationLevel: int8().since(2).or(0),
    topics: array({
      name: string(),
      partitions: array({
        index: int32(),
        currentLeaderEpoch: int32().since(4).or(-1),
        timestamp: saturatedInt64(),
        datedOffset: int64().since(6).or(-1).tagged(10000),
        countsFrom: int64().since(6).or(-1).tagged(10001),
        countsTo: int64().since(6).or(-1).tagged(10002)
      })
    }),
    timeoutMs: int32().since(10).or(0),
    confirmsLeader: bool().since(6).or(false).tagged(10000),
    acceptsStale: bool().since(6).or(false).tagged(10001)
  },
  response: {
    throttleTimeMs: int32().since(2).or(0),
    topics: array({
      name: string(),
      partitions: array({
        index: int32(),
        errorCode: int16(),
        timestamp: saturatedInt64().or(-1),
        offset: int64().or(-1),
        leaderEpoch: int32().since(4).or(-1),
        messages: int64().since(6).or(-1).tagged(10000),
        bytesRead: int32().since(6).or(0).tagged(10001)
      })
    })
  }
})
