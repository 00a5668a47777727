/** A folder or an S3 bucket that holds backups or the archive. Names of objects are relative paths with slashes. */
import { staysInside } from '../../base/plain-name.ts'
import { BackupError } from './backup-error.ts'

export interface ListedObject {
  readonly name: string
  readonly bytes: number
  /** The time of the last write by the store's clock, in milliseconds since 1970. */
  readonly modifiedMs: number
  /** Whether the object lies in an archive. It is then readable only for a while, after a request to the provider. */
  readonly isArchived?: boolean
}

/** The names that sort between two others. */
export interface NameSpan {
  readonly after: string
  readonly before: string
}

/**
 * Recognizes what other programs add to a store: hidden files and folders, such as the `._NAME` of macOS or a file
 * server's `.snapshot`, the files of Windows' Explorer, and the empty objects that stand for folders in a bucket.
 * Pruning must not read or remove them, nor anything whose name a store would refuse.
 */
export const isForeign = (name: string): boolean =>
  /\/(\.|$|(desktop\.ini|thumbs\.db)$)/i.test(name) || !staysInside(name)

/** @throws BackupError  `damaged` if the name leads outside the store, as one from an altered document may */
export function checkName ({ url }: Store, name: string): void {
  if (!staysInside(name)) throw new BackupError('damaged', `${JSON.stringify(name)} lies outside ${url}`)
}

/**
 * A store retries failures that may pass, within bounds, and then throws a `BackupError`. A write or removal that has
 * failed or was retried may still take effect later, even after newer requests. A `signal` ends a request to a bucket,
 * while operations on files cannot be aborted.
 */
export interface Store {
  /** The store's path or URL, for messages. */
  readonly url: string
  /**
   * Durably stores the parts as one object. Readers see all of it or nothing. The caller may overwrite the parts once
   * the call has ended.
   * @param name  must be new, or belong to an object with the same content, because a store may refuse to replace one
   * @param replaces  asks the store to replace a damaged object nevertheless
   */
  put(name: string, parts: readonly Uint8Array[], signal?: AbortSignal, replaces?: boolean): Promise<void>
  /**
   * Returns undefined if there is no such object.
   * @param spare  memory that the store may use for the result
   */
  get(name: string, signal?: AbortSignal, spare?: Uint8Array): Promise<Uint8Array | undefined>
  /**
   * Lists all objects below a folder, at any depth and in no particular order. Foreign ones are left out. If an object
   * is written meanwhile, and one that sorts before it in its folder is then removed, one of the two is listed.
   * @param folder  ends with a slash
   * @param span  lets the store leave out all other names of a folder that has no subfolders
   */
  list(folder: string, signal?: AbortSignal, span?: NameSpan): AsyncIterable<ListedObject>
  /** Durably removes an object. A missing object is not an error. */
  remove(name: string, signal?: AbortSignal): Promise<void>
  /** Ends the store's connections. Requests in flight fail. */
  close(): void
}
