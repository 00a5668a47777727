/**
 * Releases messages that were stored on hold, so that their delays start to count now. The response reports each as
 * `waiting`, or with its outcome if it had already ended.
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
