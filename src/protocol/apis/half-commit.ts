/**
 * Commits half messages, which makes them visible to consumers. The response reports each as `delivered`, with its
 * offset, or with its outcome if it was already decided.
 */
import { defineApi } from '../api.ts'
import { messagesResponse, messagesRequest } from '../pending-message.ts'

export const halfCommit = defineApi({
  key: 10019,
  name: 'halfCommit',
  versions: [0, 0],
  flexibleSince: 0,
  request: messagesRequest,
  response: messagesResponse
})
