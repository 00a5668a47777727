/**
 * Commits half messages. The response has the state `delivered` with the offset at which consumers find the message, or
 * the outcome of a message that was already decided.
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
