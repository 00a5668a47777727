/** Counts and logs what retention deletes. Each check logs one line per topic, summed over the topic's partitions. */
import type { Logger } from '../../base/logging/logger.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import type { Expired, OnExpired } from '../log/segments/retention.ts'

/** Partitions check retention at about the same time. Their deletions within this time go into one line. */
const gatherMs = 2000

interface Report {
  partitions: number
  segments: number
  records: number
  bytes: number
  tooOld: number
  limits: Parameters<OnExpired>[1]
}

export interface RetentionReportOptions {
  /** Calls back every `periodMs`, until the returned function is called. */
  readonly every: (periodMs: number, callback: () => void) => () => void
  readonly metrics: ThreadCounters
  readonly logger: Logger
}

export class RetentionReport {
  readonly #every: RetentionReportOptions['every']
  readonly #metrics: ThreadCounters
  readonly #logger: Logger
  /** The deletions that are not logged yet, by topic. */
  readonly #reports = new Map<string, Report>()

  constructor (options: RetentionReportOptions) {
    this.#every = options.every
    this.#metrics = options.metrics
    this.#logger = options.logger
  }

  add (topic: string, { segments, records, bytes, tooOld }: Expired, limits: Report['limits']): void {
    this.#metrics.add(metrics.expiredRecords, records)
    this.#metrics.add(metrics.expiredBytes, bytes)
    if (this.#reports.size === 0) {
      const end = this.#every(gatherMs, () => {
        end()
        this.#write()
      })
    }
    const report = this.#reports.get(topic) ?? { partitions: 0, segments: 0, records: 0, bytes: 0, tooOld: 0, limits }
    this.#reports.set(topic, report)
    report.partitions++
    report.segments += segments
    report.records += records
    report.bytes += bytes
    report.tooOld += tooOld
    report.limits = limits
  }

  /** Reports how many of this thread's replicas wait for a controller before they delete. */
  setPaused (partitions: number): void {
    const wasPaused = this.#metrics.at(metrics.retentionPaused) > 0
    this.#metrics.set(metrics.retentionPaused, partitions)
    if (wasPaused && partitions === 0) this.#logger.info({}, 'retention is no longer paused')
    if (wasPaused || partitions === 0) return
    this.#logger.warn(
      { partitions },
      'retention by age and size is paused until an active controller confirms the settings, so the disk may fill'
    )
  }

  #write (): void {
    for (const [topic, { partitions, segments, records, bytes, tooOld, limits }] of this.#reports) {
      const reasons = [
        ...tooOld > 0 ? [`older than retention.ms=${limits.retentionMs}`] : [],
        ...tooOld < segments ? [`more than retention.bytes=${limits.retentionBytes}`] : []
      ]
      this.#logger.info({ topic, partitions, records, bytes, reason: reasons.join(', ') }, 'retention deleted records')
    }
    this.#reports.clear()
  }
}
