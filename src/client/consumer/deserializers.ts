/** Turns the keys and values of messages into a program's own types. */
import { types } from 'node:util'
import { optionsProblem } from '../arguments.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { ConsumedMessage } from './consumed-message.ts'

/**
 * Functions that convert the bytes of keys and values to your own types. They must be synchronous, and are not called
 * for null. An error that they throw becomes the `cause` of a `DESERIALIZER_FAILED` error, which counts as a handler
 * failure for that message.
 *
 * @example const deserializers = { key: String, value: (bytes: Buffer) => JSON.parse(String(bytes)) as Order }
 */
export interface Deserializers<Key = Buffer, Value = Buffer> {
  readonly key?: ((bytes: Buffer) => Key) | undefined
  readonly value?: ((bytes: Buffer) => Value) | undefined
}

/** Options of consumers and readers that convert keys and values to your own types. */
export interface DeserializerOptions<Key = Buffer, Value = Buffer> {
  /** Functions that convert the bytes of keys and values. Their return types determine the type of the messages. */
  readonly deserializers?: Deserializers<Key, Value> | undefined
}

const names = ['key', 'value'] as const
const asItIs = (bytes: Buffer): unknown => bytes

/** Applies the deserializers. If there are none, it returns its input without allocating. */
export class Deserializer<Key, Value> {
  readonly #isNeeded: boolean
  readonly #key: (bytes: Buffer) => unknown
  readonly #value: (bytes: Buffer) => unknown

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (deserializers: Deserializers<Key, Value> = {}) {
    const isObject = typeof deserializers === 'object' && deserializers !== null
    if (
      !isObject || names.some(name => deserializers[name] !== undefined && typeof deserializers[name] !== 'function')
    ) {
      throw invalidArgument('deserializers', deserializers, 'an object of functions, such as { value: String }')
    }
    const problem = optionsProblem(deserializers, names)
    if (problem !== undefined) throw problem
    if (names.some(name => types.isAsyncFunction(deserializers[name]))) {
      throw new RingMQError('INVALID_ARGUMENT', 'deserializers cannot be async: do asynchronous work in the handler')
    }
    const { key = asItIs, value = asItIs } = deserializers
    this.#isNeeded = key !== asItIs || value !== asItIs
    this.#key = key
    this.#value = value
  }

  one<M extends ConsumedMessage> (message: M): Omit<M, 'key' | 'value'> & ConsumedMessage<Key, Value> {
    if (!this.#isNeeded) return message as never
    const key = deserialized(message, 'key', this.#key) as Key | null
    return { ...message, key, value: deserialized(message, 'value', this.#value) as Value | null }
  }

  all (messages: readonly ConsumedMessage[]): ReadonlyArray<ConsumedMessage<Key, Value>> {
    return this.#isNeeded ? messages.map(message => this.one(message)) : messages as never
  }
}

function deserialized (message: ConsumedMessage, name: 'key' | 'value', convert: (bytes: Buffer) => unknown): unknown {
  const bytes = message[name]
  try {
    return bytes === null ? null : convert(bytes)
  } catch (cause) {
    const place = `the ${name} at offset ${message.offset} in partition ${message.partition} of ${message.topic}`
    throw new RingMQError('DESERIALIZER_FAILED', `${place} cannot be deserialized: ${String(cause)}`, { cause })
  }
}
