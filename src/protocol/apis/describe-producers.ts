/** Returns the producer state of partitions, for tools that look for hanging transactions. */
import { defineApi } from '../api.ts'
import { partitionIndexesByTopic } from '../common-fields.ts'
import { array, int16, int32, int64, saturatedInt64, string } from '../schema.ts'

export const describeProducers = defineApi({
  key: 61,
  name: 'describeProducers',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    topics: partitionIndexesByTopic
  },
  response: {
    throttleTimeMs: int32().or(0),
    topics: array({
      name: string(),
      partitions: array({
        index: int32(),
        errorCode: int16(),
        errorMessage: string().nullable(),
        activeProducers: array({
          producerId: int64(),
          producerEpoch: int32(),
          lastSequence: int32().or(-1),
          lastTimestamp: saturatedInt64().or(-1),
          coordinatorEpoch: int32().or(-1),
          currentTxnStartOffset: int64().or(-1)
        })
      })
    })
  }
})
