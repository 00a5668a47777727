/**
 * Turns the keys and values of messages into a program's own types. Nothing is awaited unless a deserializer returns a
 * promise or asks to be called again.
 *
 * The wait happens in the message's own place, which keeps every order. A stop, pause or seek, or the loss of the
 * partition, ends it, and the message then counts neither as done nor as failed. A transaction begins only after the
 * wait, which could outlast it.
 */
import { realTimers } from '../../base/host/real-timers.ts'
import { requireKnownOptions } from '../arguments.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { errorText } from '../errors/error-text.ts'
import { TryAgainError } from '../errors/try-again-error.ts'
import { untilAborted } from '../timers.ts'
import { warnOnce } from '../warnings.ts'
import type { ConsumedMessage } from './consumed-message.ts'
import { pauseAfter } from './failure-policy.ts'

/**
 * Functions that convert the bytes of keys and values to your own types. They are not called for null. An error that
 * they throw becomes the `cause` of a `DESERIALIZER_FAILED` error, which counts as a handler failure for that message,
 * unless it is a `TryAgainError`.
 *
 * @example const deserializers = { key: String, value: (bytes: Buffer) => JSON.parse(String(bytes)) as Order }
 */
export interface Deserializers<Key = Buffer, Value = Buffer> {
  readonly key?: ((bytes: Buffer) => Key) | undefined
  readonly value?: ((bytes: Buffer) => Value) | undefined
}

/** Options of consumers and readers that convert keys and values to your own types. */
export interface DeserializerOptions<Key = Buffer, Value = Buffer> {
  /**
   * Functions that convert the bytes of keys and values. If one returns a promise, it is awaited. Their results
   * determine the type of the messages.
   */
  readonly deserializers?: Deserializers<Key | PromiseLike<Key>, Value | PromiseLike<Value>> | undefined
}

/**
 * Type arguments convert nothing. This makes the compiler ask for a deserializer for each type that a `Buffer` does not
 * fit.
 *
 * @opaque
 */
export type RequiredDeserializers<Key, Value> = NoInfer<DeserializerFor<Key, 'key'> & DeserializerFor<Value, 'value'>>
type DeserializerFor<T, Field extends string> = [Buffer] extends [T] ? unknown
  : { readonly deserializers: Readonly<Record<Field, object>> }

/** What a deserializer that is wrapped in `withContext` learns about its message. */
export interface DeserializerContext {
  /** The message's topic. For a retried message, it is the original one. */
  readonly topic: string
  /** The message's headers. They are empty in a table, which does not keep them. */
  readonly headers: Readonly<Record<string, Buffer | null>>
}

/** The symbol is registered, so that all copies of the library recognise it. */
const takesContext = Symbol.for('ringmq.takesContext')

/**
 * Returns a deserializer that also gets the topic and headers of each message. Other deserializers get only the bytes,
 * because generated Protobuf decoders would take a second argument for a length.
 *
 * @example const value = withContext((bytes, { topic }) => topic === 'prices' ? Number(bytes) : String(bytes))
 */
export function withContext<T> (deserialize: (bytes: Buffer, context: DeserializerContext) => T): (bytes: Buffer) => T {
  if (typeof deserialize !== 'function') throw invalidArgument('withContext', deserialize, 'a function')
  const wrapped = (bytes: Buffer, context?: DeserializerContext): T => deserialize(bytes, context!)
  return Object.assign(wrapped, { [takesContext]: true })
}

const names = ['key', 'value'] as const
const causeBytesMax = 2000
const slowMs = 10_000

type Name = typeof names[number]
type Convert = (bytes: Buffer, message: ConsumedMessage) => unknown
type Typed<M, Key, Value> = Omit<M, Name> & ConsumedMessage<Key, Value>

/**
 * A conversion that has to wait. Call it at once, so that no rejection goes unhandled. It resolves with undefined as
 * soon as the signal is aborted.
 */
export type Deferred<T> = (until: AbortSignal) => Promise<T | undefined>

/** Thrown in place of calling a handler, if the wait for a deserializer was ended. The message has not failed. */
export class WaitEnded extends Error {
  override name = 'AbortError'
}

/** Applies the deserializers. If there are none, it returns its input without allocating. */
export class Deserializer<Key, Value> {
  readonly #key: Convert | undefined
  readonly #value: Convert | undefined
  readonly #isNeeded: boolean
  readonly #onError: (error: unknown) => void
  /** The fields whose promises are awaited, the oldest first. */
  readonly #pending = new Set<readonly [ConsumedMessage, Name]>()
  #isWatching = false

  /**
   * @param onError  is told whenever a deserializer asks to be called again, and never throws
   * @throws RingMQError  INVALID_ARGUMENT
   */
  constructor ({ deserializers = {} }: DeserializerOptions<Key, Value>, onError: (error: unknown) => void) {
    const isObject = typeof deserializers === 'object' && deserializers !== null
    if (
      !isObject || names.some(name => deserializers[name] !== undefined && typeof deserializers[name] !== 'function')
    ) {
      throw invalidArgument('deserializers', deserializers, 'an object of functions, such as { value: String }')
    }
    requireKnownOptions(deserializers, names)
    this.#key = deserializers.key && converterOf(deserializers.key)
    this.#value = deserializers.value && converterOf(deserializers.value)
    this.#onError = onError
    this.#isNeeded = this.#key !== undefined || this.#value !== undefined
  }

  /** Converts a message, at once if it can. @throws RingMQError  DESERIALIZER_FAILED */
  one<M extends ConsumedMessage> (message: M): Typed<M, Key, Value> | Deferred<Typed<M, Key, Value>> {
    if (!this.#isNeeded) return message as never
    const key = attempt(message, 'key', message.key, this.#key)
    if (isThenable(key)) return this.#defer(message, key)
    const value = attempt(message, 'value', message.value, this.#value)
    return isThenable(value) ? this.#defer(message, key, value) : { ...message, key, value } as never
  }

  /**
   * Converts messages one after another, and returns what `use` makes of them. If the signal ends a wait, `use` gets
   * only the messages before the one that was waiting.
   */
  all<R> (
    messages: readonly ConsumedMessage[],
    until: AbortSignal,
    use: (typed: ReadonlyArray<ConsumedMessage<Key, Value>>) => R
  ): R | Promise<R> {
    if (!this.#isNeeded) return use(messages as never)
    const all: Array<ConsumedMessage<Key, Value>> = []
    const untilDeferred = (): Deferred<ConsumedMessage<Key, Value>> | undefined => {
      while (all.length < messages.length) {
        const typed = this.one(messages[all.length]!)
        if (typeof typed === 'function') return typed
        all.push(typed)
      }
      return undefined
    }
    let deferred = untilDeferred()
    const finish = async (): Promise<R> => {
      for (let typed; (typed = await deferred?.(until)) !== undefined; deferred = untilDeferred()) all.push(typed)
      return use(all)
    }
    return deferred === undefined ? use(all) : finish()
  }

  /**
   * Returns a handler of raw messages that passes them to `work` converted.
   * @param untilOf  returns the signal that ends a wait, so that the handler throws {@link WaitEnded}
   */
  before<M extends ConsumedMessage, Context> (
    work: (message: Typed<M, Key, Value>, context: Context) => unknown,
    untilOf: (context: Context) => AbortSignal
  ): (message: M, context: Context) => unknown {
    if (!this.#isNeeded) return work as never
    const later = async (deferred: Deferred<Typed<M, Key, Value>>, context: Context): Promise<unknown> => {
      const typed = await deferred(untilOf(context))
      if (typed === undefined) throw new WaitEnded('the consumer no longer waits for the deserializer')
      return await work(typed, context)
    }
    return (message, context) => {
      const typed = this.one(message)
      return typeof typed === 'function' ? later(typed, context) : work(typed, context)
    }
  }

  /** Converts one field for a caller that cannot wait, and so gets a promise as it is. */
  withoutWaiting (message: ConsumedMessage, name: Name, bytes: Buffer): unknown {
    const convert = name === 'key' ? this.#key : this.#value
    try {
      return convert === undefined ? bytes : convert(bytes, message)
    } catch (cause) {
      throw failure(message, name, cause)
    }
  }

  /** @param firstValue  undefined if the value's deserializer has not been called yet */
  #defer (message: ConsumedMessage, firstKey: unknown, firstValue?: unknown): Deferred<never> {
    const tryKey = (): unknown => attempt(message, 'key', message.key, this.#key)
    const tryValue = (): unknown => attempt(message, 'value', message.value, this.#value)
    return async until => {
      const key = isThenable(firstKey) ? await this.#settle(message, 'key', firstKey, tryKey, until) : firstKey
      const value = await this.#settle(
        message,
        'value',
        firstValue ?? (until.aborted ? null : tryValue()),
        tryValue,
        until
      )
      return until.aborted ? undefined : { ...message, key, value } as never
    }
  }

  /** Warns of a promise that does not settle. A timer for each promise would triple the cost of awaiting it. */
  #watchOldest (): void {
    const [oldest] = this.#pending
    this.#isWatching = oldest !== undefined
    if (oldest === undefined) return
    realTimers.setTimeout(() => {
      if (this.#pending.has(oldest)) warnOfWait(...oldest)
      this.#watchOldest()
    }, slowMs).unref()
  }

  /** Awaits a deserializer's result, and calls it again for as long as it asks for that. */
  async #settle (
    message: ConsumedMessage,
    name: Name,
    result: unknown,
    again: () => unknown,
    until: AbortSignal
  ): Promise<unknown> {
    for (let failures = 1; isThenable(result); failures++) {
      const field = [message, name] as const
      this.#pending.add(field)
      if (!this.#isWatching) this.#watchOldest()
      try {
        const value = await untilAborted(Promise.resolve(result), until)
        if (value !== undefined || until.aborted) return value
        throw new TypeError("the deserializer's promise resolved with undefined; return null for no value")
      } catch (cause) {
        if (!(cause instanceof TryAgainError)) throw failure(message, name, cause)
        this.#onError(failure(message, name, cause, true))
      } finally {
        this.#pending.delete(field)
      }
      await pauseAfter(failures, until)
      result = until.aborted ? undefined : again()
    }
    return result
  }
}

export const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof value === 'object' && value !== null && typeof (value as PromiseLike<unknown>).then === 'function'

const converterOf = (deserialize: (bytes: Buffer, context?: DeserializerContext) => unknown): Convert =>
  Object.hasOwn(deserialize, takesContext)
    ? (bytes, { topic, headers }) => deserialize(bytes, { topic, headers })
    : bytes => deserialize(bytes)

/** Calls a deserializer. A {@link TryAgainError} becomes a rejected promise, because it calls for a wait too. */
function attempt (message: ConsumedMessage, name: Name, bytes: Buffer | null, convert: Convert | undefined): unknown {
  if (bytes === null || convert === undefined) return bytes
  try {
    const result = convert(bytes, message)
    if (result === undefined) throw new TypeError('the deserializer returned undefined; return null for no value')
    return result
  } catch (cause) {
    if (cause instanceof TryAgainError) return Promise.reject(cause)
    throw failure(message, name, cause)
  }
}

const placeOf = ({ topic, partition, offset }: ConsumedMessage, name: Name): string =>
  `the ${name} at offset ${offset} in partition ${partition} of ${topic}`

function warnOfWait (message: ConsumedMessage, name: Name): void {
  const text = `the deserializer's promise for ${placeOf(message, name)} has not settled for ${slowMs / 1000} s, ` +
    'and holds up later messages; give the deserializer a timeout'
  warnOnce(text, `slow deserializer of the ${name}`)
}

function failure (message: ConsumedMessage, name: Name, cause: unknown, canRetry = false): RingMQError {
  const place = placeOf(message, name)
  const reason = errorText(cause, causeBytesMax)
  const lacksContext = /^TypeError: .*'(topic|headers)'/.test(reason)
  const hint = lacksContext ? ' (a deserializer gets the topic and headers only if you wrap it in withContext)' : ''
  const text = `${place} cannot be deserialized${canRetry ? ' yet' : ''}: ${reason}${hint}`
  return new RingMQError('DESERIALIZER_FAILED', text, { canRetry, cause })
}
