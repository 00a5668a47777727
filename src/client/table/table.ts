/** The public API of tables. The first call of `ready` or `catchUp` loads the implementation. */
import { types } from 'node:util'
import { isPromise } from '../../base/host/realms.ts'
import {
  type Bytes,
  type CallOptions,
  isBytes,
  optionsProblem,
  requireKnownOptions,
  requireObject,
  requireTopic,
  type Size,
  sizeBytes
} from '../arguments.ts'
import { guarded } from '../callbacks.ts'
import { Deserializer, type Deserializers, isThenable } from '../consumer/deserializers.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { OpenClient } from '../open-client.ts'
import type { Producer } from '../producer/producer.ts'
import { type AnySerializers, checkSerializers, serialized, type SerializerOptions } from '../producer/serializers.ts'
import { type CloseOptions, Runs } from '../runs.ts'
import { warnOnce } from '../warnings.ts'
import { type Entry, type EntryListener, packed } from './table-entries.ts'
import type { TableFollower, TableFollowerOptions } from './table-follower.ts'
import { TableWriter } from './table-writer.ts'

/** A key or value as a table accepts it. Where the table returns a Buffer, it accepts text or any bytes. */
export type TableInput<T> = [T] extends [Buffer] ? Bytes : T

/** A change of one key of a table. */
export interface TableChange<Key = Buffer, Value = Buffer> {
  readonly key: Key
  /** The new value, or undefined if the key was deleted. */
  readonly value: Value | undefined
  /** The value before, or undefined if there was none or it cannot be deserialized. */
  readonly previous: Value | undefined
}

/** Options of `client.table()`. */
export interface TableOptions<Key = Buffer, Value = Buffer> extends SerializerOptions<Key, Value> {
  /** A topic with `cleanup.policy=compact`. If it is missing, the table tells `onError` and waits for it. */
  readonly topic: string
  /** Synchronous functions that convert the bytes of keys and values. Their return types determine the table's. */
  readonly deserializers?: Deserializers<Key, Value> | undefined
  /**
   * The memory limit for keys and values, counting 200 bytes of overhead per key; 256 MiB by default, and at most 2
   * GiB. A table that needs more stops with `TABLE_FULL`.
   */
  readonly maxBytes?: Size | undefined
  /**
   * Called once for each key when `ready` has loaded the table, and then after each change. It should be synchronous:
   * if it returns a promise, neither the table nor `close` waits for it, and a warning is emitted once. Its errors go
   * to `onError`.
   */
  readonly onChange?: ((change: TableChange<Key, Value>) => void) | undefined
  /**
   * Called with each error that the table recovers from, and with one that stops it after it has loaded. By default the
   * error is emitted as a process warning.
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

const optionNames = [
  'topic',
  'maxBytes',
  'onChange',
  'onError',
  'serializers',
  'deserializers'
] as const satisfies ReadonlyArray<keyof TableOptions>
const defaultBytesMax = 256 * 2 ** 20
/** The largest allowed `maxBytes`. It keeps the number of keys below the 2^24 that a Map can hold. */
const bytesMaxLimit = 2 ** 31

/**
 * The newest committed value of each key of a compacted topic, kept in memory. Keys are equal if their bytes are.
 *
 * Reads are synchronous and deserialize anew each time, so you may modify what they return. Reads and writes throw
 * `NOT_READY` until the table has loaded. Once it has stopped, they throw the error that stopped it, or `CLOSED`.
 */
export class Table<Key = Buffer, Value = Buffer> implements Iterable<[Key, Value]> {
  readonly #options: TableFollowerOptions
  readonly #serializers: AnySerializers | undefined
  readonly #deserializer: Deserializer<Key, Value>
  readonly #writer: TableWriter
  readonly #clientRuns: Runs
  readonly #load: () => Promise<OpenClient>
  readonly #closed = new AbortController()
  readonly #runs = new Runs('table', undefined, {
    drain: async () => {},
    release: () => this.#closed.abort(closedError())
  })
  #follower: TableFollower | undefined

  /** Get an instance from `client.table()`. @internal */
  constructor (
    options: TableOptions<Key, Value>,
    producer: Producer,
    clientRuns: Runs,
    load: () => Promise<OpenClient>
  ) {
    requireObject('options', options, "{ topic: 'prices' }")
    const warn = (error: unknown): void => process.emitWarning(`table ${topic}: ${String(error)}`, 'RingMQWarning')
    const { topic, maxBytes = defaultBytesMax, onChange, onError = warn, serializers } = options
    requireKnownOptions(options, optionNames)
    requireTopic(topic)
    const bytesMax = sizeBytes(maxBytes)
    if (bytesMax === undefined || bytesMax < 1 || bytesMax > bytesMaxLimit) {
      throw invalidArgument('maxBytes', maxBytes, "bytes, or a text such as '64MiB'; at most 2GiB")
    }
    for (const [name, value] of Object.entries({ onChange, onError })) {
      if (value !== undefined && typeof value !== 'function') throw invalidArgument(name, value, 'a function')
    }
    const report = guarded(onError)
    this.#options = {
      topic,
      bytesMax,
      onChange: onChange && guarded(this.#deserializing(onChange), report),
      onError: report,
      closed: this.#closed.signal
    }
    this.#serializers = serializers === undefined ? undefined : checkSerializers(serializers)
    this.#deserializer = new Deserializer<Key, Value>(options, report)
    if (Object.values(options.deserializers ?? {}).some(types.isAsyncFunction)) {
      throw new RingMQError('INVALID_ARGUMENT', "a table's deserializers cannot be async, because its reads are not")
    }
    if (types.isAsyncFunction(onChange)) {
      throw new RingMQError('INVALID_ARGUMENT', 'onChange cannot be async; use a consumer for asynchronous work')
    }
    this.#writer = new TableWriter(topic, producer)
    this.#clientRuns = clientRuns
    this.#load = load
  }

  /**
   * Loads the table, and resolves when it has everything that was committed before the load began. It waits for
   * transactions that were open then, and through outages of any length. Later calls wait only during a reload.
   *
   * @throws RingMQError  INVALID_CONFIG if the topic is not compacted, TABLE_FULL, or CLOSED if the table or the client
   *   begins to close meanwhile
   */
  async ready (options: CallOptions = {}): Promise<void> {
    const signal = this.#signalOf(options)
    const closing = [this.#runs.draining, this.#clientRuns.draining]
    const follower = await this.#start()
    try {
      await follower.ready(AbortSignal.any(signal === undefined ? closing : [signal, ...closing]))
    } catch (error) {
      throw closing.some(({ aborted }) => aborted) ? closedError() : error
    }
  }

  /**
   * Resolves when the table has everything that any program committed before this call. It waits for transactions that
   * are open in the topic, so call it before your own transaction writes there.
   *
   * @throws RingMQError  TIMEOUT or a connection error after the client's `timeout`
   *
   * @example
   * await table.catchUp()
   * console.log(table.get('lamp'))
   */
  async catchUp (options: CallOptions = {}): Promise<void> {
    const signal = this.#signalOf(options)
    await this.#runs.track(async () => {
      const follower = await this.#start()
      await follower.admitted(async () => await follower.catchUp(signal))
    })
  }

  /** The number of keys. */
  get size (): number {
    return this.#entries.size
  }

  /** Returns the value of a key, or undefined if it has none. @throws RingMQError  DESERIALIZER_FAILED */
  get (key: TableInput<Key>): Value | undefined {
    return this.#valueOf(this.#entries.get(packed(this.#keyBytes(key))))
  }

  /** Returns whether a key has a value. */
  has (key: TableInput<Key>): boolean {
    return this.#entries.has(packed(this.#keyBytes(key)))
  }

  /** Iterates over the keys, in no particular order. */
  keys (): IterableIterator<Key> {
    return this.#entries.entries().map(([key, entry]) => this.#keyOf(key, entry))
  }

  /** Iterates over the values, in no particular order. */
  values (): IterableIterator<Value> {
    return this.#entries.values().map(entry => this.#valueOf(entry) as Value)
  }

  /**
   * Iterates over the keys with their values, in no particular order. As with a `Map`, a loop that awaits something can
   * see later changes.
   *
   * @example for (const [key, value] of table) console.log(String(key), String(value))
   */
  [Symbol.iterator] (): IterableIterator<[Key, Value]> {
    return this.entries()
  }

  /** Iterates over the keys with their values. This is the same as looping over the table itself. */
  entries (): IterableIterator<[Key, Value]> {
    return this.#entries.entries().map(([key, entry]) => [this.#keyOf(key, entry), this.#valueOf(entry) as Value])
  }

  /** Calls a function with each value and its key, in no particular order. */
  forEach (callback: (value: Value, key: Key, table: this) => void, thisArg?: unknown): void {
    for (const [key, value] of this) callback.call(thisArg, value, key, this)
  }

  /**
   * Writes a value to the topic, and resolves when this table shows it or a later one. Concurrent writes of a key take
   * effect in the order of the calls.
   *
   * @throws RingMQError  NOT_APPLIED if the value is stored, but the table has not read it back within the client's
   *   `timeout`; otherwise as `producer.send`
   *
   * @example await table.set('lamp', '20')
   */
  async set (key: TableInput<Key>, value: TableInput<Value>): Promise<void> {
    const bytes = serialized<{ value: unknown }>({ value }, this.#serializers).value
    if (!isBytes(bytes)) {
      throw invalidArgument('value', bytes, 'text or a Uint8Array; use a serializer for other types, or call delete')
    }
    await this.#write(key, bytes)
  }

  /** Deletes a key by writing a tombstone. It resolves and fails as {@link set} does. */
  async delete (key: TableInput<Key>): Promise<void> {
    await this.#write(key, null)
  }

  /** Lets writes and `catchUp` calls in flight finish, stops following the topic, and frees the memory. */
  async close (options?: CloseOptions): Promise<void> {
    await this.#runs.close(options)
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.close()
  }

  async #start (): Promise<TableFollower> {
    if (this.#follower !== undefined) return this.#follower
    const { followTable } = await this.#load()
    return (this.#follower ??= followTable(this.#options))
  }

  async #write (key: TableInput<Key>, value: Bytes | null): Promise<void> {
    const follower = this.#follower
    if (this.#runs.draining.aborted) throw closedError()
    if (follower === undefined) throw this.#notReadyError()
    const bytes = this.#keyBytes(key)
    await this.#runs.track(() => follower.admitted(() => this.#writer.write(follower, bytes, value)))
  }

  #signalOf (options: CallOptions): AbortSignal | undefined {
    const problem = this.#runs.draining.aborted ? closedError() : optionsProblem(options, ['signal'])
    if (problem !== undefined) throw problem
    return options.signal
  }

  get #entries (): ReadonlyMap<string, Entry> {
    this.#closed.signal.throwIfAborted()
    const entries = this.#follower?.entries
    if (entries === undefined) throw this.#notReadyError()
    return entries.newest
  }

  #notReadyError (): RingMQError {
    return new RingMQError('NOT_READY', `the table of ${this.#options.topic} is not loaded: await table.ready() first`)
  }

  #keyBytes (key: TableInput<Key>): Uint8Array {
    const bytes = serialized<{ key: unknown }>({ key }, this.#serializers).key
    if (!isBytes(bytes)) throw invalidArgument('key', bytes, 'text or a Uint8Array; use a serializer for other types')
    return typeof bytes === 'string' ? Buffer.from(bytes) : bytes
  }

  #keyOf (key: string, entry: Entry): Key {
    return this.#deserialized('key', key, entry) as Key
  }

  #valueOf (entry: Entry | undefined): Value | undefined {
    return entry && this.#deserialized('value', entry.value, entry) as Value
  }

  #deserialized (name: 'key' | 'value', text: string, { partition, offset, timestamp }: Entry): unknown {
    const message = { topic: this.#options.topic, partition, offset, timestamp, key: null, value: null, headers: {} }
    const result = this.#deserializer.withoutWaiting(message, name, Buffer.from(text, 'latin1'))
    if (isThenable(result)) {
      warnOnce(
        `table ${message.topic}: the deserializer of the ${name} returned a promise, which a table does not await`
      )
    }
    return result
  }

  #deserializing (onChange: (change: TableChange<Key, Value>) => unknown): EntryListener {
    return (key, entry, before) => {
      let previous: Value | undefined
      try {
        previous = this.#valueOf(before)
      } catch {
        // Report the change without the old value. Its deserialization error was reported when that value arrived.
      }
      const result = onChange({ key: this.#keyOf(key, (entry ?? before)!), value: this.#valueOf(entry), previous })
      // The table cannot await the listener, which may itself await a write that the table has to read back.
      if (isPromise(result)) {
        warnOnce(
          `table ${this.#options.topic}: onChange returned a promise, which neither the table nor close awaits, so ` +
            'calls overlap without limit and finish in any order; use a consumer for asynchronous work'
        )
      }
      return result
    }
  }
}

const closedError = (): RingMQError => new RingMQError('CLOSED', 'the table was closed')
