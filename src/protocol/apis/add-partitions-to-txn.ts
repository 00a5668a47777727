/**
 * Adds partitions to a transaction. A request has one transaction up to version 3, and several in `transactions` from
 * version 4, where `verifyOnly` only checks that the partitions are already in the transaction. Version 2 adds
 * PRODUCER_FENCED, and 5 adds TRANSACTION_ABORTABLE.
 */
import { defineApi } from '../api.ts'
import { partitionErrorsByTopic, partitionsByTopic } from '../common-fields.ts'
import { array, bool, int16, int32, int64, string } from '../schema.ts'

export const addPartitionsToTxn = defineApi({
  key: 24,
  name: 'addPartitionsToTxn',
  versions: [0, 5],
  flexibleSince: 3,
  request: {
    transactions: array({
      transactionalId: string(),
      producerId: int64(),
      producerEpoch: int16(),
      verifyOnly: bool().or(false),
      topics: partitionsByTopic
    }).since(4).or([]),
    transactionalId: string().until(3).or(''),
    producerId: int64().until(3).or(-1),
    producerEpoch: int16().until(3).or(-1),
    topics: partitionsByTopic.until(3).or([])
  },
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16().since(4).or(0),
    transactions: array({
      transactionalId: string(),
      topics: partitionErrorsByTopic
    }).since(4).or([]),
    topics: partitionErrorsByTopic.until(3).or([])
  }
})
