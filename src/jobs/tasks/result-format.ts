/** Converts a task's results to bytes and back: with its `resultSerializer`, or else as JSON. */
import { isBytes } from '../../client/arguments.ts'
import { invalidArgument, RingMQError } from '../../client/errors/error.ts'
import { parsed } from '../job-status.ts'
import { failureOf } from '../queue/feature-arguments.ts'
import { toJson } from './json-changes.ts'

/** Turns what a handler returns into the stored result, and that into what the job's readers get. */
export interface ResultSerializer<Result, Read = Result> {
  /** Returns the bytes to store. It is not called for `undefined`, which is stored as no bytes. */
  serialize(result: Result): string | Uint8Array
  /** Returns the result that the bytes represent. */
  deserialize(bytes: Buffer): Read
}

export class ResultFormat {
  readonly topic: string
  readonly #serializer: ResultSerializer<unknown> | undefined

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (topic: string, serializer: ResultSerializer<unknown> | undefined) {
    const isValid = typeof serializer?.serialize === 'function' && typeof serializer.deserialize === 'function'
    if (serializer !== undefined && !isValid) {
      throw invalidArgument('resultSerializer', serializer, 'an object with the functions serialize and deserialize')
    }
    this.topic = topic
    this.#serializer = serializer
  }

  write (result: unknown): string | Uint8Array {
    if (this.#serializer === undefined || result === undefined) return toJson('result', result) ?? ''
    try {
      const bytes = this.#serializer.serialize(result)
      if (isBytes(bytes)) return bytes
      // The rejection of an asynchronous serializer must not end the process.
      Promise.resolve(bytes).catch(() => {})
      throw invalidArgument('its return value', bytes, 'text or a Uint8Array')
    } catch (cause) {
      throw new Error('the resultSerializer failed', { cause })
    }
  }

  /**
   * Returns the result of a done job. Storages omit an empty one, which is a value in formats such as Protobuf.
   *
   * @throws RingMQError  DESERIALIZER_FAILED
   */
  read (id: number, bytes: Buffer | undefined): unknown {
    if (this.#serializer === undefined) return bytes && parsed(bytes)
    try {
      return this.#serializer.deserialize(bytes ?? Buffer.alloc(0))
    } catch (cause) {
      if (bytes === undefined) return undefined
      const message = `the resultSerializer of ${this.topic} cannot read the result of job ${id}`
      throw new RingMQError('DESERIALIZER_FAILED', `${message}: ${failureOf(cause).error}`, { cause })
    }
  }
}
