/** Says of a kind of message what other brokers may send as one: each field is looked at before anything is believed. */
import type { Message } from '../base/effect.ts'
import { type Guard, objectOf } from '../base/encoding/guards.ts'
import type { RemoteKind } from './link-messages.ts'

type Fields<M extends Message> = Omit<M, 'kind' | 'replyTo' | 'correlation'>
type Guards<M extends Message> = { readonly [Name in keyof Fields<M>]-?: Guard<Fields<M>[Name]> }

/** @param replyKind  the kind of its answer; left out: it has none */
export function remoteKind<M extends Message> (guards: Guards<M>, replyKind?: string): RemoteKind {
  return { isValid: objectOf<Fields<M>>(guards), ...replyKind !== undefined && { replyKind } }
}
