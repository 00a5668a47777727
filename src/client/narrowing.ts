/** Small functions that check a value at run time, so that a strictly typed program needs no cast. */
import { isError } from '../base/host/realms.ts'
import { allowedDuration, type Duration, durationMs, type Size, sizeBytes } from './arguments.ts'
import { invalidArgument, RingMQError, type RingMQErrorCode } from './errors/error.ts'
import { errorText } from './errors/error-text.ts'

type Literals<T> = T extends unknown ? string extends T ? never : T : never

/**
 * The codes that `RingMQErrorCode` lists by name, without its other strings. Later versions add codes.
 *
 * @opaque
 */
export type KnownErrorCode = Literals<RingMQErrorCode>

const errorBytesMax = 2000

/**
 * Whether a value is a `RingMQError` with one of these codes. A misspelt code does not compile here, as it does in a
 * comparison with `error.code`.
 *
 * @example await client.admin().deleteTopic('orders').catch(error => { if (!hasCode(error, 'TIMEOUT')) throw error })
 */
export function hasCode<Code extends KnownErrorCode> (
  error: unknown,
  ...codes: [Code, ...Code[]]
): error is RingMQError & { readonly code: Code } {
  return error instanceof RingMQError && codes.some(code => code === error.code)
}

/**
 * Returns an error as it is. JavaScript can throw any other value too, which becomes the `cause` of a new error.
 *
 * @example resize.on('failed', ({ error }) => console.log(asError(error).message))
 */
export function asError (thrown: unknown): Error {
  return isError(thrown) ? thrown : new Error(errorText(thrown, errorBytesMax), { cause: thrown })
}

/**
 * Checks that a text, such as an environment variable, is a duration with a unit.
 *
 * @throws RingMQError  INVALID_ARGUMENT, also for undefined
 * @example const delay = asDuration(process.env.PAYMENT_TIMEOUT ?? '30m')
 */
export function asDuration (text: string | number | undefined): Duration {
  if (text !== undefined && durationMs(text as Duration) !== undefined) return text as Duration
  throw invalidArgument('asDuration', text, allowedDuration.replace('milliseconds', 'a number of milliseconds'))
}

/**
 * Checks that a text, such as an environment variable, is a size, and returns its bytes.
 *
 * @throws RingMQError  INVALID_ARGUMENT, also for undefined
 * @example const batchBytes = asSize(process.env.BATCH_BYTES ?? '1MB')
 */
export function asSize (text: string | number | undefined): Size {
  const bytes = sizeBytes(text)
  if (bytes !== undefined && bytes >= 0) return bytes
  throw invalidArgument('asSize', text, "whole bytes, or a text such as '1MB' or '64KiB'")
}

/**
 * Wraps a handler of single messages, so that its `value` is never null. A message whose value is null, a tombstone,
 * counts as processed without a call. So does one whose deserializer returns null.
 *
 * @example
 * const consumer = client.consumer({ group: 'mails', topics: ['orders'] })
 * await consumer.forEach(skipTombstones(({ value }) => sendMail(value.toString())))
 */
export function skipTombstones<Message extends { readonly value: unknown }, Context, Result> (
  handler: (message: Message & { readonly value: NonNullable<Message['value']> }, context: Context) => Result
): (message: Message, context: Context) => Result | undefined {
  if (typeof handler !== 'function') throw invalidArgument('skipTombstones', handler, 'a function')
  return (message, context) => {
    if (Array.isArray(message)) throw invalidArgument('skipTombstones', message, 'single messages; use forEach')
    return message.value === null ? undefined : handler(message as Parameters<typeof handler>[0], context)
  }
}
