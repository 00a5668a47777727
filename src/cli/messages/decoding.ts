/** What the commands that read messages need with and without --decode. The decoder is loaded only with it. */
import { type Content, frameOf } from '../../schemas/wire.ts'
import type { Session } from '../client-session.ts'
import { printNote } from '../terminal/output.ts'
import type { MessageDecoder } from './message-decoder.ts'
import { type SchemaFlags, usesSchemas } from './schema-flags.ts'

export const openDecoder = async (
  session: Session,
  topic: string,
  flags: SchemaFlags
): Promise<MessageDecoder | undefined> =>
  usesSchemas(flags)
    ? await (await import('./message-decoder.ts')).MessageDecoder.open(session, topic, flags)
    : undefined

/** Implements --key. The filter returns a promise only if it has to decode the key. */
export function keyFilter (
  typed: string | undefined,
  decoder: MessageDecoder | undefined
): (content: Content) => boolean | Promise<boolean> {
  if (typed === undefined) return () => true
  const [key, isDecodedKey] = [Buffer.from(typed), decoder?.keyFilter(typed)]
  let isNoted = false
  return content => {
    if (content.key !== null && key.equals(content.key)) return true
    const frame = isNoted ? undefined : frameOf(content, 'key')
    if (frame === undefined) return false
    if (isDecodedKey !== undefined) return isDecodedKey(frame)
    isNoted = true
    printNote('note: --key may miss messages, because some keys seem to have a schema; add --decode')
    return false
  }
}
