/** Converts the key, value and headers of a pending message between the forms of the protocol and of the SDK. */
import { errorName } from '../../protocol/domain/error-code.ts'
import { messagesIn, type ReceivedMessage } from '../reader/fetched-messages.ts'
import { damageIn } from '../reader/intact-batches.ts'
import { messageOf } from '../reader/message-feed.ts'
import type { DelayedContent } from './delayed-message.ts'

export interface EntryContent {
  /** The message's key, value and headers, encoded as a record batch with one record. */
  readonly content?: Uint8Array | null
  readonly contentError?: number
}

export function contentOf ({ content, contentError }: EntryContent): DelayedContent {
  if (!content) return { contentError: errorName(contentError!) }
  if (damageIn(content) !== undefined) return { contentError: 'CORRUPT_MESSAGE' }
  const [record] = messagesIn({ partition: 0, offset: 0, end: Infinity, bytes: Buffer.from(content) })
  // Drop the last header, `ringmq-created-at`, because the broker added it and the producer did not send it.
  const sent = { ...record!, headers: record!.headers.slice(0, -1) }
  const { key, value, headers, repeatedHeaders } = messageOf({ topic: '', partition: 0 }, sent)
  return { key, value, headers, ...repeatedHeaders && { repeatedHeaders } }
}

/** Separates a message's content, with its headers as a list, from its other fields. */
export function splitContent<Message extends DelayedContent> (
  { key = null, value = null, headers, repeatedHeaders, ...facts }: Message
): [facts: typeof facts, content: Pick<ReceivedMessage, 'key' | 'value' | 'headers'> | undefined] {
  if (headers === undefined) return [facts, undefined]
  const list = Object.entries({ ...headers, ...repeatedHeaders })
    .flatMap(([key, values]) => [values].flat().map(value => ({ key, value })))
  return [facts, { key, value, headers: list }]
}
