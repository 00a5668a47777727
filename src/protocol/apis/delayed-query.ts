/** Returns the state of pending messages, or the outcome of ended ones if the broker still remembers it. */
import { defineApi } from '../api.ts'
import { messagesResponse, messagesRequest } from '../pending-message.ts'

export const delayedQuery = defineApi({
  key: 10027,
  name: 'delayedQuery',
  versions: [0, 0],
  flexibleSince: 0,
  request: messagesRequest,
  response: messagesResponse
})
