/**
 * Stores messages that are delivered later, in any topic. The records are those of Produce, and their headers say when (`ringmq-deliver-at`,
 * `ringmq-delay-ms` or `ringmq-delay-level`); a record without one is delivered at once. Answered when the batch is committed.
 */
import { defineApi } from '../api.ts'
import { batchesResponse, batchesStored } from '../pending-message.ts'

export const delayedProduce = defineApi({
  key: 10026,
  name: 'delayedProduce',
  versions: [0, 0],
  flexibleSince: 0,
  request: batchesStored,
  response: batchesResponse
})
