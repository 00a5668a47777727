/**
 * Cancels pending messages. The response has the state `cancelled`, or the outcome of a message that had already ended.
 */
import { defineApi } from '../api.ts'
import { messagesResponse, messagesRequest } from '../pending-message.ts'

export const delayedCancel = defineApi({
  key: 10028,
  name: 'delayedCancel',
  versions: [0, 0],
  flexibleSince: 0,
  request: messagesRequest,
  response: messagesResponse
})
