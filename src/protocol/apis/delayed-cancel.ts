/** Cancels pending messages. The state in the answer says whether that was possible: `cancelled`, or how the message had ended before. */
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
