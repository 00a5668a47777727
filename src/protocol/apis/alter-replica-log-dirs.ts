/** Chooses the folders of a broker's replicas. A broker has one folder, so only that one is accepted. */
import { defineApi } from '../api.ts'
import { array, int16, int32, string } from '../schema.ts'

export const alterReplicaLogDirs = defineApi({
  key: 34,
  name: 'alterReplicaLogDirs',
  versions: [1, 2],
  flexibleSince: 2,
  request: {
    dirs: array({
      path: string(),
      topics: array({
        name: string(),
        partitions: array(int32())
      })
    })
  },
  response: {
    throttleTimeMs: int32().or(0),
    topics: array({
      name: string(),
      partitions: array({
        index: int32(),
        errorCode: int16()
      })
    })
  }
})
