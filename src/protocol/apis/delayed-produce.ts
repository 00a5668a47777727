/**
 * Stores messages for later delivery, in any topic. The records are as in Produce, and a header gives the time
 * (`ringmq-deliver-at`, `ringmq-delay-ms` or `ringmq-delay-level`). A record without such a header is delivered at
 * once. The broker responds when the batch is committed.
 *
 * `keyPartitions` says over how many partitions the producer has hashed idempotency keys. If that is neither 0 nor the
 * topic's current number, the batch is refused with INVALID_PARTITIONS. `partitionCount` is checked in the same way
 * against all partitions, for named messages that follow their keys.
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
