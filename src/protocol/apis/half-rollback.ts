/** Drops half messages. The state in the answer says whether that was possible: `rolledBack`, or how the message was decided before. */
import { defineApi } from '../api.ts'
import { messagesResponse, messagesRequest } from '../pending-message.ts'

export const halfRollback = defineApi({
  key: 10020,
  name: 'halfRollback',
  versions: [0, 0],
  flexibleSince: 0,
  request: messagesRequest,
  response: messagesResponse
})
