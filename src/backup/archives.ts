/** The archives that one command uses. Each is opened at its first use, because most commands need none. */
import { BackupError } from '../storage/objects/backup-error.ts'
import { checkRecordedUrl } from '../storage/objects/s3-place.ts'
import type { Store } from '../storage/objects/store.ts'

export type OpenArchive = (url: string, options: { readonly create: boolean }) => Promise<Store>

export class Archives {
  readonly #open: OpenArchive
  readonly #stores = new Map<string, Promise<Store>>()

  constructor (open: OpenArchive) {
    this.#open = open
  }

  /** @param url  must come from the user */
  async get (url: string, create = false): Promise<Store> {
    if (!this.#stores.has(url)) this.#stores.set(url, this.#open(url, { create }))
    return await this.#stores.get(url)!
  }

  /** Opens a URL that a backup or a broker has supplied. It is trusted only if the user has named the same one. */
  async recorded (url: string): Promise<Store> {
    if (!this.#stores.has(url)) checkRecordedUrl(url)
    return await this.get(url)
  }

  /** Opens the archive that `--archive` names, or else the one that the brokers report. */
  async ofBrokers (named: string | undefined, reported: string): Promise<Store> {
    if (named !== undefined) return await this.get(named)
    return await this.recorded(reported)
      .catch(archiveFailure("cannot use the brokers' archive", 'give its place with --archive'))
  }

  /** Yields a recorded archive, unless it no longer exists. Other failures are thrown, because they are no loss. */
  async *ifPresent (url: string | undefined, remedy: string): AsyncGenerator<Store> {
    const store = url === undefined ? undefined : await this.recorded(url).catch((error: unknown) => {
      if (error instanceof BackupError && error.problem === 'notFound') return undefined
      return archiveFailure('the backup has left history in the archive', remedy)(error)
    })
    if (store !== undefined) yield store
  }

  close (): void {
    for (const opening of this.#stores.values()) opening.then(store => store.close(), () => {})
  }
}

/** Returns a handler for `catch` that tells a failure of the archive from one of the backups' store. */
export const archiveFailure = (subject: string, remedy: string) => (cause: unknown): never => {
  if (!(cause instanceof BackupError)) throw cause
  throw new BackupError(cause.problem, `${subject}: ${cause.message}; ${remedy}`, { cause })
}
