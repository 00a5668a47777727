/** Deletes the progress of an empty share group in whole topics. */
import { defineApi } from '../api.ts'
import { error } from '../group-fields.ts'
import { array, int32, string, uuid, zeroUuid } from '../schema.ts'

export const deleteShareGroupOffsets = defineApi({
  key: 92,
  name: 'deleteShareGroupOffsets',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    groupId: string(),
    topics: array({
      name: string()
    })
  },
  response: {
    throttleTimeMs: int32().or(0),
    ...error,
    topics: array({
      name: string(),
      topicId: uuid().or(zeroUuid),
      ...error
    }).or([])
  }
})
