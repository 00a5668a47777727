/** Returns the start offsets of share groups. A null `topics` requests all topics. Version 1 adds the lag. */
import { defineApi } from '../api.ts'
import { error } from '../group-fields.ts'
import { partitionsByTopic } from '../common-fields.ts'
import { array, int32, int64, string, uuid, zeroUuid } from '../schema.ts'

export const describeShareGroupOffsets = defineApi({
  key: 90,
  name: 'describeShareGroupOffsets',
  versions: [0, 1],
  flexibleSince: 0,
  request: {
    groups: array({
      groupId: string(),
      topics: partitionsByTopic.nullable()
    })
  },
  response: {
    throttleTimeMs: int32().or(0),
    groups: array({
      groupId: string(),
      topics: array({
        name: string(),
        topicId: uuid().or(zeroUuid),
        partitions: array({
          index: int32(),
          startOffset: int64(),
          leaderEpoch: int32().or(0),
          lag: int64().since(1).or(-1),
          ...error
        })
      }).or([]),
      ...error
    })
  }
})
