import { recogniseCopies } from '../../base/host/copies.ts'

/**
 * A deserializer throws this error to say that the message is not at fault, for example because a schema registry is
 * down. The consumer or reader tells `onError`, waits, and calls the deserializer again, for as long as it takes. The
 * message keeps its place and uses up no retry. In a table it is an error like any other.
 *
 * A handler that throws it uses up no retry either, and gets its message or job again after the back-off.
 *
 * @example throw new TryAgainError('the schema registry is unavailable')
 */
export class TryAgainError extends Error {
  override name = 'TryAgainError'
}
recogniseCopies(TryAgainError, 'TryAgainError')
