/** Counts the half messages that still await a commit or rollback, and lists them by offset, in pages. */
import { defineApi } from '../api.ts'
import { array, bool, int32, int64 } from '../schema.ts'
import { partitionResults, pendingMessage, topicName } from '../pending-message.ts'

export const halfState = defineApi({
  key: 10033,
  name: 'halfState',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** Whether to list only the messages that wait for an operator's decision. */
    inDoubtOnly: bool().or(false),
    /** The maximum number of messages per partition, at most 1,000. */
    limit: int32().or(100),
    topics: array({
      ...topicName,
      partitions: array({
        index: int32(),
        /** Only messages above this offset are listed. */
        afterOffset: int64().or(-1)
      })
    })
  },
  response: partitionResults({
    /** The number of undecided messages for which the broker still asks the producers to commit or roll back. */
    prepared: int64().or(0),
    inDoubt: int64().or(0),
    messages: array(pendingMessage).or([])
  })
})
