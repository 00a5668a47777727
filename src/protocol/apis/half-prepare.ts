/**
 * Stores half messages: consumers get them when they are committed. The records are those of Produce, with a header `ringmq-transaction` each,
 * see `pending/half-terms.ts`. Answered when the batch is committed.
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
