/**
 * Declares the messages that cross between brokers. One row gives a request's fields and its reply. The types of both,
 * the validation of what another broker sends, and the reply after an error are derived from that row.
 *
 * ```ts
 * const counted = fallibleReply('counted', { count: 0 }, { count: isCount })
 * const requests = { 'count-keys': request(counted, { prefix: isText }) }
 * type CountKeys = Declared<typeof requests, 'count-keys'>
 * type Counted = ReplyTo<CountKeys>
 * ```
 */
import { type Guard, type Guards, integerOf, type Shape, shapeOf } from '../../base/encoding/guards.ts'
import type { TopicId } from '../../base/ids.ts'
import type { Reply, Request } from '../../runtime/actor.ts'
import type { RemoteKind, RemoteKinds } from './link-messages.ts'

export const isErrorCode = integerOf(-1, 2 ** 15 - 1)
export const isTopicId: Guard<TopicId> = (value): value is TopicId =>
  typeof value === 'string' && /^[0-9a-f]{32}$/.test(value)

export interface ReplyRow {
  readonly kind: string
  readonly fields: Guards
}

interface Row {
  readonly fields: Guards
  /** Absent if the message gets no reply. */
  readonly reply?: ReplyRow
  /** Whether later messages must not overtake this one. */
  readonly isOrdered?: boolean
}

/** Rows by the kind of their message. */
type Table = Readonly<Record<string, Row>>

export function request<R extends ReplyRow, G extends Guards> (reply: R, fields: G) {
  return { reply, fields }
}

export function reply<Kind extends string, G extends Guards> (kind: Kind, fields: G) {
  return { kind, fields } as const
}

/** Declares a reply that also has an error code. After an error, its fields have the values of `empty`. */
export function fallibleReply<Kind extends string, G extends Guards> (kind: Kind, empty: NoInfer<Shape<G>>, fields: G) {
  return { kind, fields: { errorCode: isErrorCode, ...fields }, empty } as const
}

type Typed<Kind, G extends Guards> = { readonly kind: Kind } & Shape<G>
type Asking<R> = R extends ReplyRow ? Request<Reply & Typed<R['kind'], R['fields']>> : unknown

/** The type of a table's message of this kind, or the union of all its messages. */
export type Declared<T extends Table, Kind extends keyof T = keyof T> = {
  [K in Kind]: Typed<K, T[K]['fields']> & Asking<T[K]['reply']>
}[Kind]

/** Returns the reply to each kind of request after an error, without its error code. */
export function emptyRepliesOf<T extends Record<string, { reply: { kind: string, empty: object } }>> (table: T) {
  const entries = Object.entries(table).map(([kind, { reply }]) => [kind, { kind: reply.kind, ...reply.empty }])
  return Object.fromEntries(entries) as { [K in keyof T]: Pick<T[K]['reply'], 'kind'> & T[K]['reply']['empty'] }
}

/** Tells the links between brokers how to validate a table's messages and their replies. */
export function remoteKindsOf (table: Table): RemoteKinds {
  const kinds = new Map<string, RemoteKind>()
  for (const [kind, { fields, reply, isOrdered }] of Object.entries(table)) {
    kinds.set(kind, { isValid: shapeOf(fields), replyKind: reply?.kind, isOrdered })
    if (reply !== undefined) kinds.set(reply.kind, { isValid: shapeOf(reply.fields) })
  }
  return kinds
}
