/**
 * Commits half messages, which are hidden from consumers until then. For each message, the response has the status
 * `delivered` and the offset. If a message was already committed or rolled back, it has that earlier outcome.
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
