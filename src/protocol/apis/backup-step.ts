/**
 * Performs one step of a backup's cut. The client chooses `cutId` at random.
 *
 * The step `describe` fills in `cluster` from the current metadata. Unless `cutId` is 0, the broker also holds a
 * snapshot of that metadata, and returns its bounds as the only partition. `wallMs` is the broker's time. `incarnation`
 * is always 0, because commands before 0.7.0 would take the same number as proof of the same history.
 *
 * The steps `hold`, `mark`, `resume`, `confirm`, `renew` and `release` go to this broker's replicas of `partitions`,
 * whose results come in the same order. The zero topic id stands for the metadata. RESOURCE_NOT_FOUND means that the
 * replica has no hold for the cut.
 *
 * The step `survey` describes each log as BackupRead would, with or without a cut. It adds the last term, the SHA-256
 * of the hold's snapshot, and the end and a hash of the archived history, if there are any. `lastCrc` is the checksum
 * of the last batch, or -1 if the broker does not have it in memory.
 */
import { defineApi } from '../api.ts'
import { array, int16, int32, int64, string, struct, uuid } from '../schema.ts'

export const backupStep = defineApi({
  key: 10025,
  name: 'backupStep',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    cutId: int64(),
    step: string(),
    partitions: array({ topicId: uuid(), partition: int32() }).or([])
  },
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16().or(0),
    errorMessage: string().nullable(),
    cluster: struct({
      clusterId: string(),
      featureLevel: int16(),
      securityMode: string(),
      topics: array({
        name: string(),
        topicId: uuid(),
        holds: string(),
        slotRelease: string(),
        leaders: array(int32())
      })
    }).nullable(),
    partitions: array({
      errorCode: int16(),
      bounds: struct({
        firstOffset: int64(),
        previousTerm: int32(),
        logStart: int64(),
        visibleStart: int64(),
        visibleEnd: int64(),
        end: int64(),
        lastTerm: int32()
      }).nullable(),
      survey: struct({
        firstOffset: int64(),
        end: int64(),
        lastTerm: int32(),
        bytes: int64().or(0),
        cleanEnd: int64().or(0),
        purgeEnd: int64().or(0),
        stateSha256: string().or(''),
        historyEnd: int64().or(0),
        historyDigest: string().or(''),
        lastCrc: int64().or(-1).tagged(0)
      }).nullable().tagged(0)
    }).or([]),
    wallMs: int64().tagged(0),
    incarnation: int64().tagged(1),
    archive: string().tagged(2)
  }
})
