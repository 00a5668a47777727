/** Loads a thread's support for tiered topics when it is first needed. */
import type { RunArchiveJob } from '../../archive/requests.ts'
import { RateLimitedLogger } from '../../net/rate-limited-logger.ts'
import type { ArchiveSupport, ArchiveSupportOptions } from './archive-support.ts'
import type { OpenArchive } from './open-archive.ts'

const unloadable = 'cannot load the code that serves tiered topics'

export class ArchiveLoader {
  readonly #options: ArchiveSupportOptions
  readonly #open: () => Promise<OpenArchive>
  readonly #warnings: RateLimitedLogger
  #loading: Promise<ArchiveSupport | undefined> | undefined
  support: ArchiveSupport | undefined

  constructor (options: ArchiveSupportOptions, open: () => Promise<OpenArchive>) {
    this.#options = options
    this.#open = open
    this.#warnings = new RateLimitedLogger(options.logger)
  }

  /** Returns undefined after a failure, which it logs. The next call tries again. */
  async load (): Promise<ArchiveSupport | undefined> {
    this.#loading ??= this.#open().then(({ Support, helper }) => (this.support = new Support(this.#options, helper)))
      .catch((error: unknown) => {
        this.#warnings.warn('load', this.#options.clock.monotonicMs(), { error }, unloadable)
        return (this.#loading = undefined)
      })
    return await this.#loading
  }

  readonly run: RunArchiveJob = async (job, request) =>
    await (await this.load())?.run(job, request) ?? { failure: { problem: 'local', message: unloadable } }

  /** Call it once a second on one thread. The other brokers need this one's marker even if it has no tiered replica. */
  announce (): void {
    const { init: { config }, metadata } = this.#options
    if (config.archiveStore !== '' && metadata()?.hasSeenTiering) this.load().then(support => support?.announce())
  }

  async close (): Promise<void> {
    await (await this.#loading)?.close()
  }
}
