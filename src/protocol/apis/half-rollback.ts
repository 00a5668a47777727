/**
 * Discards messages that `halfPrepare` has stored. The response reports each as `rolledBack`, or with its outcome if it
 * was already decided.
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
