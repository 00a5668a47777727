/** Tells the state of pending messages, and how those ended that are remembered. */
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
