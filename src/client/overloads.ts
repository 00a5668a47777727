/**
 * The types that tell safe calls from unsafe ones. Released calls must keep compiling, so such a method has three
 * overloads:
 *
 * 1. One for calls that are safe for certain. It comes first, because editors show its comment, and `any` matches it.
 * 2. A deprecated one for calls that are unsafe for certain.
 * 3. The released signature, for arguments whose type leaves the question open. It comes last, because `Parameters`,
 *    `ReturnType` and `bind` use the last one.
 *
 * TypeScript cannot call a union of several overloaded methods, as in `client[kind](options)`. So of related methods,
 * only the most common one has the overloads in its class, and `strict.ts` has them for the others.
 */
import type { Bytes } from './arguments.ts'
import type { DelayConditions } from './delayed/delay-conditions.ts'
import type { MessageToSend } from './producer/message-to-send.ts'

type Has<Option extends string, Field extends string> = Readonly<Record<Option, Readonly<Record<Field, object>>>>
type Lacks<Option extends string> = Partial<Record<Option, { key?: undefined } | { value?: undefined }>>

type Reads<T, Field extends string> = [Buffer] extends [T] ? unknown : Has<'deserializers', Field>
type Writes<T, Field extends string> = [T] extends [Bytes | null | undefined] ? unknown : Has<'serializers', Field>

/** Options that have a deserializer for each type that a `Buffer` does not fit. */
export type Deserializing<Key, Value> = Reads<Key, 'key'> & Reads<Value, 'value'>
/** Options that have a serializer for each type other than text and bytes. */
export type Serializing<Key, Value> = Writes<Key, 'key'> & Writes<Value, 'value'>

export type LacksDeserializer = Lacks<'deserializers'>
export type LacksSerializer = Lacks<'serializers'>

/** Further parameters that no call can supply, unless a type needs a serializer. They exclude `client.producer()`. */
export type IfSerialized<Key, Value> = [Key | Value] extends [Bytes | null | undefined] ? [never] : []

type Condition = Exclude<keyof DelayConditions, 'ownId' | 'idempotencyKey'>

/** A message that has a delay, or no field that needs one. */
export type Effective = { delay: NonNullable<unknown> } | Partial<Record<Condition, undefined>>
/** A message that a transaction takes too, so that `(tx ?? producer).send(message)` has a common overload. */
export type Undated<Message> = Omit<Message, 'delay'> & Pick<MessageToSend, 'delay'>
/** A message with a field that acts only together with a delay, but without one. */
export type LacksDelay = { delay?: undefined } & { [Name in Condition]: Record<Name, unknown> }[Condition]
