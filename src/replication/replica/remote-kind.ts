/** Declares a kind of message that other brokers may send. Every field is validated before the message is used. */
import type { Message } from '../../base/effect.ts'
import { type Guard, integerOf, objectOf } from '../../base/encoding/guards.ts'
import type { TopicId } from '../../base/ids.ts'
import type { RemoteKind } from './link-messages.ts'

type Fields<M extends Message> = Omit<M, 'kind' | 'replyTo' | 'correlation' | symbol>
type Guards<M extends Message> = { readonly [Name in keyof Fields<M>]-?: Guard<Fields<M>[Name]> }

export const isErrorCode = integerOf(-1, 2 ** 15 - 1)
export const isTopicId: Guard<TopicId> = (value): value is TopicId =>
  typeof value === 'string' && /^[0-9a-f]{32}$/.test(value)

/** @param replyKind  the kind of the reply; omitted if there is none */
export function remoteKind<M extends Message> (guards: Guards<M>, replyKind?: string): RemoteKind {
  return { isValid: objectOf<Fields<M>>(guards), ...replyKind !== undefined && { replyKind } }
}
