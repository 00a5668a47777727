/**
 * Writes the commit or abort records of transactions to partitions, for tools that abort hanging transactions.
 * `transactionVersion` (from version 2) is 2 if the producer gets a new epoch for each transaction.
 */
import { defineApi } from '../api.ts'
import { partitionErrorsByTopic, partitionIndexesByTopic } from '../common-fields.ts'
import { array, bool, int8, int16, int32, int64 } from '../schema.ts'

export const writeTxnMarkers = defineApi({
  key: 27,
  name: 'writeTxnMarkers',
  versions: [1, 2],
  flexibleSince: 1,
  request: {
    markers: array({
      producerId: int64(),
      producerEpoch: int16(),
      committed: bool(),
      topics: partitionIndexesByTopic,
      coordinatorEpoch: int32(),
      transactionVersion: int8().since(2).or(0)
    })
  },
  response: {
    markers: array({
      producerId: int64(),
      topics: partitionErrorsByTopic
    })
  }
})
