/**
 * Changes the due time of pending messages. The response has the state `waiting`, or the outcome of a message that had
 * already ended.
 */
import { defineApi } from '../api.ts'
import { array, int32, int64 } from '../schema.ts'
import { messagesResponse, pendingName, topicName } from '../pending-message.ts'

export const delayedReschedule = defineApi({
  key: 10029,
  name: 'delayedReschedule',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    topics: array({
      ...topicName,
      partitions: array({
        index: int32(),
        messages: array({
          ...pendingName,
          /** The new due time in milliseconds since 1970. */
          dueMs: int64()
        })
      })
    })
  },
  response: messagesResponse
})
