/**
 * Releases held messages, whose delays count from now. The response has the state `waiting`, or the outcome of a
 * message that had already ended.
 */
import { defineApi } from '../api.ts'
import { messagesRequest, messagesResponse } from '../pending-message.ts'

export const delayedRelease = defineApi({
  key: 10037,
  name: 'delayedRelease',
  versions: [0, 0],
  flexibleSince: 0,
  request: messagesRequest,
  response: messagesResponse
})
