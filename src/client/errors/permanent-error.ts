import { recogniseCopies } from '../../base/host/copies.ts'

/**
 * An error that no retry can fix. If a handler throws it, a task buries the job at once, and a retrying consumer or a
 * share consumer makes the message a dead letter. Any other consumer stops, and rejects with the error.
 *
 * @example throw new PermanentError(`no user has the id ${id}`)
 */
export class PermanentError extends Error {
  override name = 'PermanentError'
}
recogniseCopies(PermanentError, 'PermanentError')
