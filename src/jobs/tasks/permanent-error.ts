import { recogniseCopies } from '../../base/host/copies.ts'

/**
 * An error that no retry can fix. If a task's handler throws it, the job is buried at once.
 *
 * @example throw new PermanentError(`no user has the id ${id}`)
 */
export class PermanentError extends Error {
  override name = 'PermanentError'
}
recogniseCopies(PermanentError, 'PermanentError')
