/** Most HTTP bodies arrive with their headers, and taking them at once is cheaper than a pipe or an iterator. */
import type { Readable } from 'node:stream'

/** Takes the body of a message that is `complete`. It is short, because Node stops reading a body that nobody takes. */
export function arrivedBody (message: Readable): Buffer | undefined {
  const body = message.read(message.readableLength) as Buffer | null
  // Without this, the message would not end, and its connection would not be used again.
  message.resume()
  return body ?? undefined
}
