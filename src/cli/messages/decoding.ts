/** Loads the decoder only for a command that has asked for it. */
import type { Session } from '../client-session.ts'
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
