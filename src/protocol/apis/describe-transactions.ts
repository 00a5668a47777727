/**
 * Returns the coordinator's view of transactional ids: the state, the producer, and the partitions that still wait for
 * the end of the transaction.
 */
import { defineApi } from '../api.ts'
import { partitionsByTopic } from '../common-fields.ts'
import { array, int16, int32, int64, string } from '../schema.ts'

export const describeTransactions = defineApi({
  key: 65,
  name: 'describeTransactions',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    transactionalIds: array(string())
  },
  response: {
    throttleTimeMs: int32().or(0),
    transactions: array({
      errorCode: int16(),
      transactionalId: string(),
      state: string().or(''),
      timeoutMs: int32().or(0),
      startTimeMs: int64().or(-1),
      producerId: int64().or(-1),
      producerEpoch: int16().or(-1),
      topics: partitionsByTopic.or([])
    })
  }
})
