/** Chooses the folders of a broker's replicas. A broker has one folder, so only that one is accepted. */
import { defineApi } from '../api.ts'
import { partitionErrorsByTopic, partitionsByTopic } from '../common-fields.ts'
import { array, int32, string } from '../schema.ts'

export const alterReplicaLogDirs = defineApi({
  key: 34,
  name: 'alterReplicaLogDirs',
  versions: [1, 2],
  flexibleSince: 2,
  request: {
    dirs: array({
      path: string(),
      topics: partitionsByTopic
    })
  },
  response: {
    throttleTimeMs: int32().or(0),
    topics: partitionErrorsByTopic
  }
})
