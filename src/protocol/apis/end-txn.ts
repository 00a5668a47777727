/**
 * Commits or aborts a transaction. Version 2 adds PRODUCER_FENCED, and 4 adds TRANSACTION_ABORTABLE. From version 5 on,
 * each transaction has its own epoch, and the response has the producer id and epoch for the next one.
 */
import { defineApi } from '../api.ts'
import { bool, int16, int32, int64, string } from '../schema.ts'

export const endTxn = defineApi({
  key: 26,
  name: 'endTxn',
  versions: [0, 5],
  flexibleSince: 3,
  request: {
    transactionalId: string(),
    producerId: int64(),
    producerEpoch: int16(),
    committed: bool()
  },
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16(),
    producerId: int64().since(5).or(-1),
    producerEpoch: int16().since(5).or(-1)
  }
})
