/** Turns the typed keys and values of a program into the text or bytes that are sent. */
import { isPromise } from '../../base/host/realms.ts'
import { type Bytes, requireKnownOptions, withPlainHeaders } from '../arguments.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { withoutInheritedId } from './message-ids.ts'

/**
 * Functions that turn keys and values into text or bytes. They are not called for null, which stays a tombstone.
 *
 * @example const producer = client.producer({ serializers: { value: (order: Order) => JSON.stringify(order) } })
 */
export interface Serializers<Key = Bytes, Value = Bytes> {
  readonly key?: ((key: Key) => Bytes | null) | undefined
  readonly value?: ((value: Value) => Bytes | null) | undefined
}

/** Options of producers that accept keys and values of your own types. */
export interface SerializerOptions<Key = Bytes, Value = Bytes> {
  /** Functions that convert keys and values to text or bytes. Their parameter types determine the producer's types. */
  readonly serializers?: Serializers<Key, Value> | undefined
}

export interface AnySerializers extends Serializers<never, never> {
  /** The producer's option. It runs with the serializers, because the program may change its values afterwards. */
  readonly partitionBy?: ((message: never) => string) | undefined
}

/** The key under which a serialized message holds the result of the producer's `partitionBy`. */
export const partitionText = Symbol('partitionText')

const names = ['key', 'value'] as const

/** Returns the serializers if they are valid, and throws INVALID_ARGUMENT otherwise. */
export function checkSerializers (serializers: AnySerializers): AnySerializers {
  const isObject = typeof serializers === 'object' && serializers !== null
  if (!isObject || names.some(name => serializers[name] !== undefined && typeof serializers[name] !== 'function')) {
    throw invalidArgument('serializers', serializers, 'an object of functions, such as { value: JSON.stringify }')
  }
  requireKnownOptions(serializers, names)
  return serializers
}

/**
 * Returns the message with its key and value serialized, or the message itself if there are no serializers. The caller
 * validates the result like any other message.
 * @throws RingMQError  INVALID_ARGUMENT if a serializer throws
 */
export function serialized<Message> (given: object, serializers: AnySerializers | undefined): Message {
  const message = withPlainHeaders(given)
  if (serializers === undefined) return withoutInheritedId(message as Message)
  const result: { key?: unknown, value?: unknown } = { ...message }
  for (const name of names) {
    const serialize = serializers[name]
    if (serialize === undefined || result[name] === undefined || result[name] === null) continue
    try {
      result[name] = serialize(result[name] as never)
    } catch (cause) {
      throw new RingMQError('INVALID_ARGUMENT', `the serializer of the ${name} has failed: ${String(cause)}`, { cause })
    }
  }
  if (serializers.partitionBy !== undefined) placeBy(serializers.partitionBy, message, result)
  return withoutInheritedId(result as Message)
}

function placeBy (partitionBy: (message: never) => string, given: object, result: Record<PropertyKey, unknown>): void {
  let text: unknown
  try {
    text = partitionBy(given as never)
  } catch (cause) {
    throw new RingMQError('INVALID_ARGUMENT', `the function partitionBy has failed: ${String(cause)}`, { cause })
  }
  if (isPromise(text)) text.catch(() => {}) // a rejection would otherwise end the process
  if (typeof text !== 'string') throw invalidArgument('the result of partitionBy', text, 'a text')
  result[partitionText] = text
}
