/**
 * Returns the folders and sizes of a broker's replicas. A null `topics` requests all of them. Version 4 adds the size
 * of the disk. `withArchive` is RingMQ's own, and asks for the `archive` of each tiered partition. A `checkStep` asks
 * for its `check`, and for the place of the archive; see `checkSteps` in domain/archive.ts.
 */
import { defineApi } from '../api.ts'
import { partitionsByTopic } from '../common-fields.ts'
import { array, bool, int16, int32, int64, string, struct } from '../schema.ts'

export const describeLogDirs = defineApi({
  key: 35,
  name: 'describeLogDirs',
  versions: [1, 5],
  flexibleSince: 2,
  request: {
    topics: partitionsByTopic.nullable(),
    withArchive: bool().since(2).or(false).tagged(10000),
    checkStep: string().since(2).or('').tagged(10001)
  },
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16().since(3).or(0),
    results: array({
      errorCode: int16(),
      logDir: string(),
      topics: array({
        name: string(),
        partitions: array({
          index: int32(),
          partitionSize: int64(),
          offsetLag: int64(),
          isFutureKey: bool().or(false),
          archive: struct({
            archivedBytes: int64(),
            unarchivedBytes: int64(),
            backlogBytes: int64(),
            backlogMs: int64(),
            failure: struct({ problem: string(), message: string() }).nullable()
          }).nullable().since(2).tagged(10000),
          check: struct({
            folder: string(),
            leads: bool(),
            dueRows: int32(),
            repaired: int32(),
            error: string().nullable(),
            losses: array({
              name: string(),
              index: string(),
              start: int64(),
              end: int64(),
              message: string(),
              isHole: bool().or(false)
            })
          }).nullable().since(2).tagged(10001)
        })
      }),
      totalBytes: int64().since(4).or(-1),
      usableBytes: int64().since(4).or(-1),
      isCordoned: bool().since(5).or(false)
    }),
    archive: struct({ store: string(), clusterId: string() }).nullable().since(2).tagged(10000)
  }
})
