/** Returns the state of pending messages, or the outcome of ended ones if the broker still remembers it. */
import { defineApi } from '../api.ts'
import { messagesRequest, partitionResults, pendingMessage } from '../pending-message.ts'
import { array, bool, byteString, int16 } from '../schema.ts'

export const delayedQuery = defineApi({
  key: 10027,
  name: 'delayedQuery',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    ...messagesRequest,
    /** Asks for keys, values and headers too. Such a request may name only one partition. */
    withContent: bool().or(false).tagged(0)
  },
  response: partitionResults({
    messages: array({
      ...pendingMessage,
      /** A batch with the pending message as its only record. */
      content: byteString().nullable().or(null).tagged(5),
      /**
       * Why the content is missing. A response holds 1 MiB of contents, or one larger message. The others get
       * THROTTLING_QUOTA_EXCEEDED, and can be requested again at once.
       */
      contentError: int16().or(0).tagged(6)
    }).or([])
  })
})
