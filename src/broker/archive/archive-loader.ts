/** Loads a thread's support for tiered topics when it is first needed. */
import type { RunArchiveJob } from '../../archive/requests.ts'
import { type Metric, metrics } from '../../base/metrics/metrics.ts'
import { archiveUrlOf } from '../../config/tiering.ts'
import { RateLimitedLogger } from '../../net/rate-limited-logger.ts'
import type { ArchiveSupport, ArchiveSupportOptions } from './archive-support.ts'
import type { OpenArchive } from './open-archive.ts'

const unloadable = 'cannot load the code that serves tiered topics'

export interface ArchiveLoaderOptions extends Omit<ArchiveSupportOptions, 'mayHaveHistory'> {
  /** Sums a metric over the broker's threads. */
  readonly total: (metric: Metric) => number
}

export class ArchiveLoader {
  readonly #options: ArchiveLoaderOptions & ArchiveSupportOptions
  readonly #open: () => Promise<OpenArchive>
  readonly #warnings: RateLimitedLogger
  #loading: Promise<ArchiveSupport | undefined> | undefined
  #hasStarted = false
  support: ArchiveSupport | undefined

  constructor (options: ArchiveLoaderOptions, open: () => Promise<OpenArchive>) {
    const mayHaveHistory = (): boolean => !this.#checkStarted() || options.total(metrics.archiveReplicas) > 0
    this.#options = { ...options, mayHaveHistory }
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

  /** Call it once a second. The other brokers need this one's marker even if it has no tiered replica. */
  tick (): void {
    const { init: { config }, metadata, thread } = this.#options
    if (!this.#checkStarted() || thread !== 0 || !metadata()?.hasSeenTiering) return
    if (archiveUrlOf(config) !== undefined) this.load().then(support => support?.announce())
  }

  /** Returns whether all threads have opened the partitions that the broker had at its start. */
  #checkStarted (): boolean {
    const { metadata, total } = this.#options
    this.#hasStarted ||= metadata()?.hasSeenController === true && total(metrics.openingPartitions) === 0
    return this.#hasStarted
  }

  async close (): Promise<void> {
    await (await this.#loading)?.close()
  }
}
