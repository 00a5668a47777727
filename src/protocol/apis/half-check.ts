/**
 * A producer long-polls for its group's half messages (stored, but invisible until committed) whose decision is
 * overdue. It decides each with `halfCommit` or `halfRollback`; otherwise the broker asks the group again later. With
 * polling, the broker never has to connect to a producer. Later requests on the connection wait behind this one.
 */
import { defineApi } from '../api.ts'
import { array, byteString, int32, string } from '../schema.ts'
import { partitionResults, pendingMessage, topicName } from '../pending-message.ts'

export const halfCheck = defineApi({
  key: 10021,
  name: 'halfCheck',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    groupId: string(),
    /** After this time, at most five minutes, the broker responds without messages. */
    maxWaitMs: int32(),
    /** The maximum number of messages per partition, at most 100. */
    limit: int32().or(100),
    topics: array({
      ...topicName,
      partitions: array({ index: int32() })
    })
  },
  response: partitionResults({
    messages: array(pendingMessage).or([]),
    /** A batch with a record for each of `messages`, in their order. */
    records: byteString().nullable().or(null)
  })
})
