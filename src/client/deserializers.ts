/** Turns the keys and values of messages into a program's own types. */
import { optionsProblem } from './arguments.ts'
import { invalidArgument } from './error.ts'
import type { ConsumedMessage } from './message-feed.ts'

/**
 * Functions that turn the bytes of keys and values into anything else. They are not called for null. What they throw
 * counts as a failure of the work for this message.
 *
 * @example const deserializers = { key: String, value: (bytes: Buffer) => JSON.parse(String(bytes)) as Order }
 */
export interface Deserializers<Key = Buffer, Value = Buffer> {
  readonly key?: ((bytes: Buffer) => Key) | undefined
  readonly value?: ((bytes: Buffer) => Value) | undefined
}

/** Options of consumers and readers that give out keys and values of the program's own types. */
export interface DeserializerOptions<Key = Buffer, Value = Buffer> {
  /** Turn the bytes of keys and values into anything else. Their results give the messages their types. */
  readonly deserializers?: Deserializers<Key, Value> | undefined
}

const names = ['key', 'value'] as const
const asItIs = (bytes: Buffer): unknown => bytes

/** Without deserializers it returns what it is given, and costs no allocation. */
export class Deserializer<Key, Value> {
  readonly #isNeeded: boolean
  readonly #key: (bytes: Buffer) => unknown
  readonly #value: (bytes: Buffer) => unknown

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (deserializers: Deserializers<Key, Value> = {}) {
    const isObject = typeof deserializers === 'object' && deserializers !== null
    if (!isObject || names.some(name => deserializers[name] !== undefined && typeof deserializers[name] !== 'function')) {
      throw invalidArgument('deserializers', deserializers, 'an object of functions, such as { value: String }')
    }
    const problem = optionsProblem(deserializers, names)
    if (problem !== undefined) throw problem
    const { key = asItIs, value = asItIs } = deserializers
    this.#isNeeded = key !== asItIs || value !== asItIs
    this.#key = key
    this.#value = value
  }

  one<M extends ConsumedMessage> (message: M): Omit<M, 'key' | 'value'> & ConsumedMessage<Key, Value> {
    if (!this.#isNeeded) return message as never
    const { key, value } = message
    return { ...message, key: key === null ? null : this.#key(key) as Key, value: value === null ? null : this.#value(value) as Value }
  }

  all (messages: readonly ConsumedMessage[]): ReadonlyArray<ConsumedMessage<Key, Value>> {
    return this.#isNeeded ? messages.map(message => this.one(message)) : messages as never
  }
}
