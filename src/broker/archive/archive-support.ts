/** Gives the tiered partitions of a thread their code, the helper, their metrics and their log lines. */
import { Archiver } from '../../actors/partition/archive/archiver.ts'
import { ColdFiles, type ColdFilesOptions } from '../../actors/partition/archive/cold-files.ts'
import { ColdReads } from '../../actors/partition/archive/cold-reads.ts'
import type { ArchiveParts } from '../../actors/partition/archive/parts.ts'
import type { LoadedArchive } from '../../actors/partition/archive/tiering.ts'
import type { ArchiveHelper } from '../../archive/archive-service.ts'
import type { ArchiveJob, ArchiveOutcome, ArchiveRequests, RunArchiveJob } from '../../archive/requests.ts'
import { backOffMs } from '../../base/back-off.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { archiveProblems, type MetricRow, metrics } from '../../base/metrics/metrics.ts'
import { archiveUrlOf } from '../../config/tiering.ts'
import { coldFolderOf } from '../../disk/data-directory.ts'
import type { Disk } from '../../disk/disk.ts'
import { type Decompress, findAsPlanned } from '../../log/reading/timestamp-search.ts'
import { walkBatches } from '../../log/recovery/scan.ts'
import type { MetadataCache } from '../../net/gateway/metadata-cache.ts'
import { RateLimitedLogger } from '../../net/rate-limited-logger.ts'
import type { ReactorInit } from '../actor-specs.ts'
import { ArchiveGauges } from './archive-gauges.ts'

export interface ArchiveSupportOptions extends Pick<ColdFilesOptions, 'thread' | 'threads' | 'every'> {
  readonly init: ReactorInit
  readonly clock: Clock
  readonly disk: Disk
  readonly logger: Logger
  readonly metrics: MetricRow
  readonly decompress: () => Promise<Decompress>
  readonly metadata: () => MetadataCache | undefined
  readonly mayHaveHistory: () => boolean
}

const failureTexts: Record<ArchiveJob, string> = {
  upload: 'cannot upload to the archive; the local files stay',
  index: 'cannot read an index in the archive',
  thaw: 'cannot download archived messages',
  remove: 'cannot remove objects from the archive',
  announce: "cannot confirm that this broker uses the cluster's archive"
}
const announceBackOff = { firstMs: 1000, msMax: 30_000 }

export class ArchiveSupport {
  readonly gauges: ArchiveGauges
  readonly #options: ArchiveSupportOptions
  readonly #helper: ArchiveHelper
  readonly #coldFiles: ColdFiles
  readonly #warnings: RateLimitedLogger
  #announceAt = -Infinity
  #failedAnnouncements = 0
  /** The feature level and the live brokers at the last successful announcement. */
  #announcedTo: string | undefined
  #isClosed = false

  constructor (options: ArchiveSupportOptions, helper: ArchiveHelper) {
    this.#options = options
    this.#helper = helper
    this.#warnings = new RateLimitedLogger(options.logger)
    this.gauges = new ArchiveGauges(options.metrics, options.clock)
    const { dataDir, archiveCacheBytes } = options.init.config
    this.#coldFiles = new ColdFiles({
      ...options,
      directory: coldFolderOf(dataDir),
      bytesMax: archiveCacheBytes,
      remove: path => options.disk.remove(path),
      search: async plan => await findAsPlanned(options.disk, plan, await options.decompress()),
      walkBatches: (...walk) => walkBatches(options.disk, ...walk),
      onSize: bytes => options.metrics.set(metrics.archiveCacheBytes, bytes)
    })
  }

  open (topic: string, parts: ArchiveParts): LoadedArchive {
    const run: RunArchiveJob = (job, request) => this.#run(job, request, { topic, partition: parts.partition })
    const cold = new ColdReads(parts, this.gauges.watchReads(parts, run), this.#coldFiles)
    return { archiver: new Archiver(parts, run), cold }
  }

  /** Runs a job that belongs to no partition. */
  readonly run: RunArchiveJob = async (job, request) => {
    const outcome = await this.#run(job, request, {})
    this.gauges.noteOwnJob(job, outcome.failure)
    return outcome
  }

  /** Writes this broker's marker and looks for the others', again whenever the live brokers or the level change. */
  async announce (): Promise<void> {
    const { clock, metadata } = this.#options
    const known = metadata()
    const cluster = known && [known.cluster.featureLevel, ...known.live.map(({ member }) => member)].join()
    if (cluster === this.#announcedTo || clock.monotonicMs() < this.#announceAt) return
    this.#announceAt = Infinity
    const { failure } = await this.run('announce', null)
    this.#announcedTo = failure === undefined ? cluster : undefined
    this.#failedAnnouncements = failure === undefined ? 0 : this.#failedAnnouncements + 1
    this.#announceAt = clock.monotonicMs() + backOffMs(announceBackOff, this.#failedAnnouncements)
  }

  async close (): Promise<void> {
    this.#isClosed = true
    await this.#helper.close()
    await this.#coldFiles.removals
  }

  async #run<Job extends ArchiveJob> (job: Job, request: ArchiveRequests[Job], fields: object) {
    const { clock, metrics: row } = this.#options
    const outcome = await this.#call(job, request)
    if (outcome.failure !== undefined && !this.#isClosed) {
      const { problem, message: reason } = outcome.failure
      row.add(metrics.archiveFailures, 1, archiveProblems.indexOf(problem))
      this.#warnings.warn(`${job} ${problem}`, clock.monotonicMs(), { ...fields, problem, reason }, failureTexts[job])
    }
    return outcome
  }

  async #call<Job extends ArchiveJob> (job: Job, request: ArchiveRequests[Job]): Promise<ArchiveOutcome<Job>> {
    const { init: { config, membership }, metadata, mayHaveHistory } = this.#options
    const unavailable = (message: string): ArchiveOutcome<Job> => ({ failure: { problem: 'unavailable', message } })
    if (this.#isClosed) return unavailable('the broker is stopping')
    if (archiveUrlOf(config) === undefined) return unavailable('this broker lacks the setting archive.store')
    // Brokers write their markers only once they have seen a tiered topic.
    const needsMarkers = job === 'upload' || metadata()?.hasSeenTiering
    const brokers = metadata()?.cluster.brokers.map(({ member, name }) => ({ member, name })) ?? []
    if (needsMarkers && brokers.length === 0) return unavailable("the cluster's brokers are not known yet")
    const featureLevel = metadata()?.cluster.featureLevel ?? 0
    const sharers = needsMarkers
      ? { self: membership.member, brokers, mayHaveHistory: mayHaveHistory(), featureLevel }
      : undefined
    return await this.#helper.run({ job, request, sharers })
      .catch((error: Error) => unavailable(`the archive's thread has failed: ${error.message}`))
  }
}
