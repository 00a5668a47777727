/** Cancels pending messages. Each is reported as `cancelled`, or with its outcome if it had already ended. */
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
