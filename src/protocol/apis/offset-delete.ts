/** Deletes committed offsets of a group, except for topics that its members subscribe to. */
import { defineApi } from '../api.ts'
import { partitionErrorsByTopic } from '../common-fields.ts'
import { array, int16, int32, string } from '../schema.ts'

export const offsetDelete = defineApi({
  key: 47,
  name: 'offsetDelete',
  versions: [0, 0],
  flexibleSince: Infinity,
  request: {
    groupId: string(),
    topics: array({
      name: string(),
      partitions: array({
        index: int32()
      })
    })
  },
  response: {
    errorCode: int16(),
    throttleTimeMs: int32().or(0),
    topics: partitionErrorsByTopic
  }
})
