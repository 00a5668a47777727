/** Gives the tiered partitions of a thread their code, the helper, their metrics and their log lines. */
import { Archiver } from '../../actors/partition/archive/archiver.ts'
import { ColdFiles, type ColdFilesOptions } from '../../actors/partition/archive/cold-files.ts'
import { ColdReads } from '../../actors/partition/archive/cold-reads.ts'
import type { ArchiveDependencies } from '../../actors/partition/archive/dependencies.ts'
import type { LoadedArchive } from '../../actors/partition/archive/tiering.ts'
import type { ArchiveHelper } from '../../storage/tiering/archive-service.ts'
import type {
  ArchiveJob,
  ArchiveOutcome,
  ArchiveRequests,
  ArchiveResults,
  RunArchiveJob,
  Sharers
} from '../../storage/tiering/requests.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { archiveProblems, type ThreadCounters, countersByThread, metrics } from '../../runtime/metrics/metrics.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { archiveUrlOf } from '../../config/tiering.ts'
import { coldFolderOf } from '../../storage/disk/data-directory.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import { type Decompress, findAsPlanned } from '../../storage/log/reading/timestamp-search.ts'
import { walkBatches } from '../../storage/log/recovery/scan.ts'
import type { MetadataCache } from '../../net/gateway/metadata-cache.ts'
import { RateLimitedLogger } from '../../net/rate-limited-logger.ts'
import type { ReactorInit } from '../actor-specs.ts'
import { ArchiveGauges } from './archive-gauges.ts'
import { StoreProbe } from './store-probe.ts'

export interface ArchiveSupportOptions extends Pick<ColdFilesOptions, 'thread' | 'threads' | 'every'> {
  readonly init: ReactorInit
  readonly clock: Clock
  readonly disk: Disk
  readonly logger: Logger
  readonly metrics: ThreadCounters
  readonly decompress: Decompress
  readonly metadata: () => MetadataCache | undefined
  readonly history: () => Pick<Sharers, 'mayHaveHistory' | 'keepers'>
}

/**
 * The most checks that a thread has at the helper. All partitions ask for one at a start, and each request copies all
 * extents of its partition to the other threads.
 */
export const sentChecksMax = 8

const failureTexts: Record<ArchiveJob, string> = {
  upload: 'cannot upload to the archive; the local files stay',
  index: 'cannot read an index in the archive',
  existence: 'cannot look for objects in the archive; the local files stay',
  check: 'cannot check the archive',
  download: 'cannot download archived messages',
  remove: 'cannot remove objects from the archive',
  note: 'cannot write a note about a topic to the archive',
  announce: "cannot confirm that this broker uses the cluster's archive"
}

export class ArchiveSupport {
  readonly gauges: ArchiveGauges
  readonly probe: StoreProbe
  readonly #options: ArchiveSupportOptions
  readonly #helper: ArchiveHelper
  readonly #coldFiles: ColdFiles
  readonly #warnings: RateLimitedLogger
  readonly #checks = new Semaphore(sentChecksMax)
  #isClosed = false

  constructor (options: ArchiveSupportOptions, helper: ArchiveHelper) {
    this.#options = options
    this.#helper = helper
    this.#warnings = new RateLimitedLogger(options.logger)
    this.gauges = new ArchiveGauges(options.metrics, countersByThread(options.init.metrics), options.clock)
    this.probe = new StoreProbe(options.clock, async () => (await this.run('announce', null)).failure)
    const mainCounters = countersByThread(options.init.metrics)[0]!
    const { dataDir, archiveCacheBytes } = options.init.config
    this.#coldFiles = new ColdFiles({
      ...options,
      directory: coldFolderOf(dataDir),
      bytesMax: archiveCacheBytes,
      startedThreads: () => mainCounters.at(metrics.startedThreads),
      remove: path => options.disk.remove(path),
      search: async plan => await findAsPlanned(options.disk, plan, options.decompress),
      walkBatches: (...walk) => walkBatches(options.disk, ...walk),
      onSize: bytes => options.metrics.set(metrics.archiveCacheBytes, bytes)
    })
  }

  open (topic: string, dependencies: ArchiveDependencies): LoadedArchive {
    const run: RunArchiveJob = (job, request) => this.#run(job, request, { topic, partition: dependencies.partition })
    const archiver = new Archiver(dependencies, run)
    const cold = new ColdReads(
      dependencies,
      this.gauges.watchReads(dependencies, archiver.checks.watchReads(run)),
      this.#coldFiles
    )
    archiver.checks.onIntact = () => {
      this.#coldFiles.indexes.forget(cold)
      this.gauges.forgetReads(dependencies.replica)
    }
    return { archiver, cold }
  }

  /** Runs a job that belongs to no partition. */
  readonly run: RunArchiveJob = async (job, request) => {
    const outcome = await this.#run(job, request, {})
    // Not every such job is repeated, so nothing might end its alert.
    if (job !== 'note') this.gauges.noteOwnJob(job, outcome.failure)
    return outcome
  }

  async close (): Promise<void> {
    this.#isClosed = true
    await this.#helper.close()
    await this.#coldFiles.removals
  }

  async #run<Job extends ArchiveJob> (job: Job, request: ArchiveRequests[Job], fields: object) {
    const { clock, metrics: counters } = this.#options
    const places = job === 'check' ? this.#checks : undefined
    if (places !== undefined) await places.acquire()
    const outcome = await this.#call(job, request).finally(() => places?.release())
    if (outcome.failure !== undefined && !this.#isClosed) {
      const { problem, message: reason } = outcome.failure
      counters.add(metrics.archiveFailures, 1, archiveProblems.indexOf(problem))
      this.#warnings.warn(`${job} ${problem}`, clock.monotonicMs(), { ...fields, problem, reason }, failureTexts[job])
    }
    if (job === 'check' && outcome.result) this.#logCheck(outcome.result as ArchiveResults['check'], fields)
    return outcome
  }

  #logCheck ({ losses, repaired }: ArchiveResults['check'], fields: object): void {
    const warn = (text: string, details: object): void =>
      this.#warnings.warn(text, this.#options.clock.monotonicMs(), { ...fields, ...details }, text)
    const loss = losses.flat().find(({ isDeleted }) => isDeleted !== true)
    if (loss !== undefined) warn('the archive has lost an object', { reason: loss.message })
    if (repaired.length > 0) {
      warn('stored lost objects of the archive again', { count: repaired.length, first: repaired[0] })
    }
  }

  async #call<Job extends ArchiveJob> (job: Job, request: ArchiveRequests[Job]): Promise<ArchiveOutcome<Job>> {
    const { init: { config, membership }, metadata, history } = this.#options
    const unavailable = (message: string): ArchiveOutcome<Job> => ({ failure: { problem: 'unavailable', message } })
    if (this.#isClosed) return unavailable('the broker is stopping')
    if (archiveUrlOf(config) === undefined) {
      return {
        failure: { problem: 'unavailable', message: 'this broker lacks the setting archive.store', outage: 'unset' }
      }
    }
    // Brokers write their markers only once they have seen a tiered topic.
    const needsMarkers = ['upload', 'existence', 'check', 'note'].includes(job) || metadata()?.hasSeenTiering
    const brokers = metadata()?.cluster.brokers.map(({ member, name, storeTag }) => ({ member, name, storeTag })) ?? []
    if (needsMarkers && brokers.length === 0) return unavailable("the cluster's brokers are not known yet")
    const sharers = needsMarkers ? { self: membership.member, brokers, ...history() } : undefined
    const outcome = await this.#helper.run({ job, request, sharers })
      .catch((error: Error) => unavailable(`the archive's thread has failed: ${error.message}`))
    // Without the markers, a lost object cannot be told from a missing mount.
    return outcome.failure?.problem === 'missing' && !needsMarkers ? unavailable(outcome.failure.message) : outcome
  }
}
