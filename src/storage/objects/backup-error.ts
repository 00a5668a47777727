/** The failures of backups, imports and restores. */
import { printable } from '../../base/text/printable.ts'

/**
 * What kind of failure ended a backup or restore. The command line chooses its exit code by it.
 * - `usage`: an argument or setting is invalid.
 * - `notFound`: a store, backup or topic does not exist.
 * - `unreachable`: the store did not respond, even after retries.
 * - `denied`: the store rejected the credentials, or they lack a right.
 * - `rejected`: the request is valid, but the state of the store, folder or cluster forbids it.
 * - `damaged`: a part of a backup is missing or has changed.
 */
export type BackupProblem = 'usage' | 'notFound' | 'unreachable' | 'denied' | 'rejected' | 'damaged' | 'failed'

/** A failure whose message names the cause, and can be shown to the user as it is. */
export class BackupError extends Error {
  override name = 'BackupError'
  readonly problem: BackupProblem

  constructor (problem: BackupProblem, message: string, options?: ErrorOptions) {
    super(message, options)
    this.problem = problem
  }
}

/** A failure with several causes. Its message has a line for each, and no other line breaks. */
export class SeveralCauses extends BackupError {
  constructor (problem: BackupProblem, heading: string, causes: readonly string[]) {
    super(problem, [`${heading}:`, ...causes].map(printable).join('\n  - '))
  }
}

/** An object cannot be read until it is brought back from an archive. It is not lost, so this is no damage. */
export class ObjectArchived extends BackupError {
  constructor (message: string, options?: ErrorOptions) {
    super('rejected', message, options)
  }
}

/** A retention rule of the bucket forbids removing or replacing an object. */
export class ObjectLocked extends BackupError {
  constructor (message: string, options?: ErrorOptions) {
    super('denied', message, options)
  }
}

/** A write has failed because the store's disk or quota is used up. */
export class StoreFull extends BackupError {
  constructor (message: string, options?: ErrorOptions) {
    super('failed', message, options)
  }
}

/** A handler for `catch` that lets a damaged or archived object count as absent. Use it only where nothing is lost. */
export function unlessUnusable (error: unknown): undefined {
  return error instanceof ObjectArchived ? undefined : ifDamaged(() => undefined)(error)
}

/** A handler for `catch` that also passes over what is forbidden or too new, as another team's objects may be. */
export function unlessUnreadable (error: unknown): undefined {
  if (error instanceof BackupError && error.problem !== 'unreachable') return undefined
  throw error
}

/** Returns a handler for `catch` that accepts only an archived object. */
export const ifArchived = <Result>(handle: (error: BackupError) => Result) =>
  accepting(error => error instanceof ObjectArchived, handle)

/** Returns a handler for `catch` that accepts only a missing right. */
export const ifDenied = <Result>(handle: (error: BackupError) => Result) =>
  accepting(({ problem }) => problem === 'denied', handle)

/** Returns a handler for `catch` that accepts only damage. A store that cannot be read has lost nothing. */
export const ifDamaged = <Result>(handle: (error: BackupError) => Result) =>
  accepting(({ problem }) => problem === 'damaged', handle)

function accepting<Result> (accepts: (error: BackupError) => boolean, handle: (error: BackupError) => Result) {
  return (error: unknown): Result => {
    if (error instanceof BackupError && accepts(error)) return handle(error)
    throw error
  }
}
