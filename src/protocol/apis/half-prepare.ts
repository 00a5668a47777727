/**
 * Stores half messages, which consumers see only after `halfCommit`. The records are as in Produce, each with a
 * `ringmq-transaction` header; see `pending/half-terms.ts`. The broker responds when Raft has committed the batch.
 */
import { defineApi } from '../api.ts'
import { batchesResponse, batchesStored } from '../pending-message.ts'

export const halfPrepare = defineApi({
  key: 10018,
  name: 'halfPrepare',
  versions: [0, 0],
  flexibleSince: 0,
  request: batchesStored,
  response: batchesResponse
})
