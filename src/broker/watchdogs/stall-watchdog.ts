/**
 * Detects a stuck job queue or coordinator: one whose leader runs on this thread but completes no requests. An election
 * or a startup raises no alarm, because it either makes progress or ends well within the time limit.
 */
import type { Logger } from '../../base/logging/logger.ts'
import type { Replica } from '../../replication/replica/replica.ts'

/**
 * A service is stalled after this many checks without progress, which run once a second. Checks are counted instead of
 * measuring time, so that a process that was suspended raises no false alarm.
 */
export const stalledChecksMin = 15
/** The log mentions the loading of jobs once it has made progress in this many checks. */
export const longLoadChecks = 3
/** A new leader may have much to read, so it is allowed one extra second per this many bytes of log. */
export const loadBytesPerCheck = 32 << 20

export interface Service {
  readonly replica: Pick<Replica, 'role'> & {
    readonly log: Pick<Replica['log'], 'logEndOffset' | 'bytes' | 'rejection'>
  }
  readonly topic: string
  readonly partition: number
  /** Whether the service accepts requests. */
  isServing(): boolean
  /** Returns the exclusive end of the entries that the service has applied. */
  appliedEnd(): number
  /** For the job queue, returns a number that changes while it loads. Its applied end stands still for most of that. */
  loadProgress?(): number
}

export class StallWatchdog {
  readonly #logger: Logger
  /** For each service, how far it has got, and how many checks in a row have found it stuck there. */
  readonly #services = new Map<Service, { progress: number, checks: number, loadChecks: number, isStalled: boolean }>()

  constructor (logger: Logger) {
    this.#logger = logger
  }

  /** @returns a function that stops watching */
  add (service: Service): () => void {
    this.#services.set(service, { progress: -1, checks: 0, loadChecks: 0, isStalled: false })
    return () => this.#services.delete(service)
  }

  /** @returns the number of stalled services */
  check (): number {
    let stalled = 0
    for (const [service, seen] of this.#services) {
      const { replica: { role, log }, topic, partition } = service
      const appliedEnd = service.appliedEnd()
      const isServing = service.isServing()
      // A log that rejects writes is reported separately, so it does not count as stalled.
      const waits = role === 'leader' && log.rejection === undefined && (!isServing || appliedEnd < log.logEndOffset)
      const loadProgress = waits && !isServing ? service.loadProgress?.() : undefined
      const progress = loadProgress ?? appliedEnd
      if (loadProgress === undefined) {
        if (isServing && seen.loadChecks >= longLoadChecks) this.#logger.info({}, 'the job queue has loaded its jobs')
        seen.loadChecks = 0
      } else if (progress !== seen.progress && ++seen.loadChecks === longLoadChecks) {
        this.#logger.info({}, 'the job queue is loading its jobs, and serves no requests until that is done')
      }
      seen.checks = waits && progress === seen.progress ? seen.checks + 1 : 0
      seen.progress = progress
      const isStalled = seen.checks >= stalledChecksMin + (isServing ? 0 : Math.floor(log.bytes / loadBytesPerCheck))
      if (isStalled && !seen.isStalled) {
        this.#logger.error({ topic, partition }, 'partition is stalled: it leads, but completes no requests')
      }
      seen.isStalled = isStalled
      if (isStalled) stalled++
    }
    return stalled
  }
}
