/**
 * Adds a group's offsets to a transaction. It precedes TxnOffsetCommit up to version 4 of that API. Version 2 adds
 * PRODUCER_FENCED, and 4 adds TRANSACTION_ABORTABLE.
 */
import { defineApi } from '../api.ts'
import { int16, int32, int64, string } from '../schema.ts'

export const addOffsetsToTxn = defineApi({
  key: 25,
  name: 'addOffsetsToTxn',
  versions: [0, 4],
  flexibleSince: 3,
  request: {
    transactionalId: string(),
    producerId: int64(),
    producerEpoch: int16(),
    groupId: string()
  },
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16()
  }
})
