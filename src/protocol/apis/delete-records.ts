/**
 * Deletes the records below an offset, where -1 means the high watermark. The low watermark in the response is the
 * first remaining offset.
 *
 * A replicated deletion is a log entry, which full disks cannot store. With RingMQ's own field `onlyFreesSpace`, any
 * replica whose disk is full instead starts to remove its own segment files below the offset. The client then repeats
 * the request to the leader without that field.
 */
import { defineApi } from '../api.ts'
import { array, bool, int16, int32, int64, saturatedInt64, string } from '../schema.ts'

export const deleteRecords = defineApi({
  key: 21,
  name: 'deleteRecords',
  versions: [0, 2],
  flexibleSince: 2,
  request: {
    topics: array({
      name: string(),
      partitions: array({
        index: int32(),
        offset: saturatedInt64()
      })
    }),
    timeoutMs: int32(),
    onlyFreesSpace: bool().since(2).or(false).tagged(10000)
  },
  response: {
    throttleTimeMs: int32().or(0),
    topics: array({
      name: string(),
      partitions: array({
        index: int32(),
        lowWatermark: int64(),
        errorCode: int16()
      })
    })
  }
})
