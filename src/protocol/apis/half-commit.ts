/**
 * Commits half messages. The state in the answer says whether that was possible: `delivered`, with the offset at which consumers find the
 * message, or how it was decided before.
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
