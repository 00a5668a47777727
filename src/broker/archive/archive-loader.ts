/** Loads a thread's support for tiered topics when it is first needed. */
import type { ControllerArchive } from '../../actors/controller/options.ts'
import type { RunArchiveJob } from '../../storage/tiering/requests.ts'
import { type Metric, metrics } from '../../runtime/metrics/metrics.ts'
import { archiveUrlOf, isTiered } from '../../config/tiering.ts'
import type { MetadataCache } from '../../net/gateway/metadata-cache.ts'
import { RateLimitedLogger } from '../../net/rate-limited-logger.ts'
import type { ArchiveSupport, ArchiveSupportOptions } from './archive-support.ts'
import { ClosedLogs } from './closed-logs.ts'
import type { OpenArchive } from './open-archive.ts'

const unloadable = 'cannot load the code that serves tiered topics'
/** Every request to the helper carries the sets of replicas, and a wrong store is refused if it lacks any one. */
const keepersMax = 100

export interface ArchiveLoaderOptions extends Omit<ArchiveSupportOptions, 'history'> {
  /** Sums a metric over the broker's threads. */
  readonly total: (metric: Metric) => number
}

export class ArchiveLoader {
  readonly closedLogs: ClosedLogs
  readonly #options: ArchiveLoaderOptions & ArchiveSupportOptions
  readonly #open: () => Promise<OpenArchive>
  readonly #warnings: RateLimitedLogger
  #loading: Promise<ArchiveSupport | undefined> | undefined
  #hasStarted = false
  #hasController = false
  #keepers: number[][] | undefined
  support: ArchiveSupport | undefined

  constructor (options: ArchiveLoaderOptions, open: () => Promise<OpenArchive>) {
    this.#options = { ...options, history: () => this.#history() }
    this.#open = open
    this.closedLogs = new ClosedLogs(options.metadata, this.run)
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

  /** Returns what the controller needs, and makes its thread the one that probes the store. */
  forController (): Pick<ControllerArchive, 'run' | 'access'> {
    this.#hasController = true
    // The controller begins before its thread knows the brokers. It tries again, so that is worth no warning.
    const run: RunArchiveJob = async (job, request) =>
      this.#options.metadata()?.hasSeenController === true
        ? await this.run(job, request)
        : { failure: { problem: 'unavailable', message: 'the broker is starting' } }
    return { run, access: () => this.support?.probe.access }
  }

  /** Call it once a second. The other brokers need this one's marker even if it has no tiered replica. */
  tick (): void {
    this.closedLogs.tick()
    const { init: { config }, metadata } = this.#options
    if (!this.#checkStarted() || !this.#hasController || !metadata()?.hasSeenTiering) return
    this.load().then(support => support?.probe.tick(metadata()!, archiveUrlOf(config) !== undefined))
  }

  #history (): ReturnType<ArchiveSupportOptions['history']> {
    const { init: { membership }, metadata, total } = this.#options
    const hasStarted = this.#checkStarted()
    const keepers = this.#keepers ?? metadata()?.cluster.brokers.map(({ member }) => [member]) ?? []
    const hasUnopened = total(metrics.quarantinedPartitions) + total(metrics.crashingActors) > 0 &&
      keepers.some(members => members.includes(membership.member))
    const mayHaveHistory = !hasStarted || hasUnopened || total(metrics.archiveReplicas) > 0
    return { mayHaveHistory, keepers: keepers.slice(0, keepersMax) }
  }

  /** Returns whether all threads have opened the partitions that the broker had at its start. */
  #checkStarted (): boolean {
    const { metadata, total } = this.#options
    if (metadata()?.hasSeenController === true) this.#keepers ??= keepersOf(metadata()!)
    this.#hasStarted ||= this.#keepers !== undefined && total(metrics.openingPartitions) === 0
    return this.#hasStarted
  }

  async close (): Promise<void> {
    await (await this.#loading)?.close()
  }
}

/** Returns the distinct sets of members that hold a tiered partition. */
function keepersOf (metadata: MetadataCache): number[][] {
  const sets = new Map<string, number[]>()
  for (const { config, partitions } of metadata.topics()) {
    for (const { replicas, adding } of isTiered(config) ? partitions : []) {
      const members = replicas.filter(id => !adding.includes(id)).flatMap(id => metadata.broker(id)?.member ?? [])
      if (members.length > 0) sets.set(members.sort().join(), members)
    }
  }
  return [...sets.values()]
}
