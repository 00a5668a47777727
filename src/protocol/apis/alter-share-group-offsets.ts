/** Sets the start offsets of an empty share group, and discards its progress in those partitions. */
import { defineApi } from '../api.ts'
import { error } from '../group-fields.ts'
import { array, int32, saturatedInt64, string, uuid, zeroUuid } from '../schema.ts'

export const alterShareGroupOffsets = defineApi({
  key: 91,
  name: 'alterShareGroupOffsets',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    groupId: string(),
    topics: array({
      name: string(),
      partitions: array({
        index: int32(),
        startOffset: saturatedInt64()
      })
    })
  },
  response: {
    throttleTimeMs: int32().or(0),
    ...error,
    topics: array({
      name: string(),
      topicId: uuid().or(zeroUuid),
      partitions: array({
        index: int32(),
        ...error
      })
    }).or([])
  }
})
