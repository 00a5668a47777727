/** Gives the share groups of a thread's partitions their code, memory, files, metrics and log lines. */
import { Partition } from '../../actors/partition/partition.ts'
import type { LoadShareGroups } from '../../actors/partition/share/share-loader.ts'
import { ShareMemory } from '../../actors/partition/share/memory.ts'
import type { ShareClock, ShareEvents, ShareServices } from '../../actors/partition/share/io.ts'
import type { ShareGroups } from '../../actors/partition/share/share-groups.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { AcknowledgeType } from '../../protocol/record/acknowledge-type.ts'
import type { SegmentReader } from '../../storage/log/reading/segment-reader.ts'
import { RateLimitedLogger } from '../../net/rate-limited-logger.ts'
import type { Actor } from '../../runtime/actor.ts'
import type { MemoryBudget } from '../../runtime/memory-budget.ts'
import type { Holders, ReportLimit } from '../../runtime/metrics/shared-limits.ts'
import { shareLimits } from '../../actors/partition/share/limits.ts'
import { ShareReads } from './share-reads.ts'

export interface ShareSupportOptions {
  readonly shareGroups: () => Promise<typeof ShareGroups>
  readonly reader: SegmentReader
  readonly clock: Clock & ShareClock
  readonly memory: MemoryBudget
  readonly logger: Logger
  readonly metrics: ThreadCounters
}

const skipTexts = {
  rejected: "a share consumer has given up on a record; RingMQ's SDK first stores it as a dead letter",
  operator: 'share group skips a record at the request of an operator',
  exhausted: 'share group skips a record that has reached share.delivery.count.limit'
}

export class ShareSupport {
  readonly #options: ShareSupportOptions
  readonly #memory = new ShareMemory(() => this.#options.memory.fullness)
  readonly #reads = new ShareReads(shareLimits.openReadsMax)
  readonly #warnings: RateLimitedLogger

  constructor (options: ShareSupportOptions) {
    this.#options = options
    this.#warnings = new RateLimitedLogger(options.logger)
    options.memory.report('groups', () => this.#memory.windowBytes + this.#memory.cacheBytes)
  }

  loaderOf (topic: string, directory: string): LoadShareGroups {
    return async io => {
      const { shareGroups, clock } = this.#options
      try {
        const Groups = await shareGroups()
        return new Groups({
          ...io,
          clock,
          memory: this.#memory,
          events: this.#eventsOf(topic, io.partition),
          read: this.readerOf(topic, directory)
        })
      } catch (error) {
        this.#warnings.warn('load', clock.monotonicMs(), { error }, 'cannot load the code that serves share groups')
        return undefined
      }
    }
  }

  readerOf (topic: string, directory: string): ShareServices['read'] {
    return (plan, bytesMax, done) =>
      this.#reads.begin(
        topic,
        () =>
          this.#options.reader.read(directory, plan, bytesMax, true, (error, lease, position) => {
            this.#reads.end()
            done(error, lease, position)
          })
      )
  }

  /** Updates the gauges. @param actors  the actors of all partitions of the thread */
  measure (actors: Iterable<Actor>): void {
    const { clock, metrics: counters } = this.#options
    const { windowBytes, cacheBytes } = this.#memory
    let [fullCount, failingMs] = [0, 0]
    for (const actor of windowBytes > 0 ? actors : []) {
      if (!(actor instanceof Partition)) continue
      for (const blockage of actor.measures.measureShares(clock.monotonicMs())) {
        if (blockage.isWindowFull) fullCount++
        failingMs = Math.max(failingMs, blockage.failingMs)
      }
    }
    counters.set(metrics.shareWindowsFull, fullCount)
    counters.set(metrics.shareFailingSeconds, failingMs / 1000)
    counters.set(metrics.shareMemoryBytes, windowBytes + cacheBytes)
  }

  measureLimits (report: ReportLimit, topics: Holders): void {
    report('share_windows', this.#memory.windowBytes, shareLimits.windowBytesMax, topics)
  }

  #eventsOf (topic: string, partition: number): ShareEvents {
    const { clock, metrics: counters } = this.#options
    return {
      acquired: count => counters.add(metrics.shareAcquired, count),
      acknowledged: (type, count) => {
        if (type <= AcknowledgeType.renew) counters.add(metrics.shareAcknowledged, count, type)
      },
      expired: count => counters.add(metrics.shareLocksExpired, count),
      lost: (group, count, logStart) => {
        counters.add(metrics.shareLost, count)
        const fields = { group, topic, partition, count, logStart }
        const text = 'share group has lost records that were deleted before it had finished them'
        this.#warnings.warn(`lost ${topic} ${partition} ${group}`, clock.monotonicMs(), fields, text)
      },
      skipped: (group, offset, reason) => {
        if (reason === 'exhausted') counters.add(metrics.shareExhausted)
        const fields = { group, topic, partition, offset }
        this.#warnings.warn(`${reason} ${group}`, clock.monotonicMs(), fields, skipTexts[reason])
      }
    }
  }
}
