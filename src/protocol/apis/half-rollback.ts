/**
 * Rolls back half messages. The response has the state `rolledBack`, or the outcome of a message that was already
 * decided.
 */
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
