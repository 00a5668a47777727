/** Turns what happens to the partitions of a reactor thread into counters and log lines. */
import type { PartitionSpec } from '../../actors/controller/partition-spec.ts'
import type { ScheduleSupport } from '../../actors/partition/pending/pending.ts'
import { ConditionAction } from '../../protocol/domain/conditions.ts'
import { jobsTopic } from '../../protocol/domain/internal-topics.ts'
import { PendingStatus } from '../../protocol/domain/pending-status.ts'
import type { PartitionMetrics } from '../../actors/partition/partition.ts'
import type { GuardedClock } from '../clock/guarded-clock.ts'
import type { LostLeaders } from '../watchdogs/lost-leaders.ts'
import type { BulkDetector } from '../../runtime/linux/bulk-detector.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { type TopicCounts, topicMetrics, type TopicMetrics } from '../../runtime/metrics/topic-metrics.ts'
import { RetentionReport, type RetentionReportOptions } from '../../storage/maintenance/retention-lines.ts'
import type { RepairReport } from '../../replication/replica/repair/options.ts'
import type { RoundOutcome } from '../../storage/log/compaction/round.ts'

const repairObstacles = {
  'no-copy': 'no other replica has returned the batch; if none is down, see ' +
    'docs/operations/damaged-data.md#if-no-copy-is-intact',
  'other-version': 'the other replicas must first compact their logs; the broker tries again',
  'whole-log': 'the whole log must be copied, which needs an intact leader and a majority without this replica; ' +
    'if no broker is down, see docs/operations/damaged-data.md#replace-one-replica',
  busy: 'it is not committed yet, or compaction, a backup or a delayed message still needs it; the broker tries again',
  full: 'the disk has no room for a copy of it; free space, or enlarge the disk',
  failed: 'a disk operation has failed; check the disk'
}

/** Why a partition is quarantined. */
export type Obstacle = keyof typeof obstacles
const obstacles = {
  damaged: 'its log is damaged',
  missing: 'its log is missing; put its folder back and restart the broker, or see ' +
    'docs/operations/damaged-data.md#without-other-replicas',
  diverged: 'its leader lacks committed records that this replica has; see ' +
    'docs/operations/damaged-data.md#if-replicas-disagree'
}

export interface PartitionReportsOptions extends RetentionReportOptions {
  readonly clock: GuardedClock
  readonly bulk: BulkDetector
  readonly topics: TopicMetrics
  readonly leaders: LostLeaders
}

export class PartitionReports {
  readonly retention: RetentionReport
  /** The monotonic time at which a schedule last skipped runs because they were too late. */
  missedAt = 0
  readonly #options: PartitionReportsOptions

  constructor (options: PartitionReportsOptions) {
    this.#options = options
    this.retention = new RetentionReport(options)
  }

  logMissing ({ topic, partition }: PartitionSpec): void {
    this.#options.metrics.add(metrics.damagedSegments)
    this.#options.logger.error(
      { topic, partition },
      'log is missing; fetching it again from the other replicas, and not voting until it is complete'
    )
  }

  logDiscarded ({ topic, partition }: PartitionSpec, damage: object): void {
    const { logger, metrics: counters } = this.#options
    counters.add(metrics.damagedSegments)
    logger.error({ topic, partition, ...damage }, 'log is damaged; fetching it again from the other replicas')
  }

  /** @param kept  the folder that has the log's files, if there were any */
  logSetAside ({ topic, partition }: PartitionSpec, verdict: 'diverged' | 'givenUp', kept: string | undefined): void {
    const { logger, metrics: counters } = this.#options
    if (verdict === 'givenUp') return logger.warn({ topic, partition, kept }, 'a log was given up, and begins again')
    counters.add(metrics.damagedSegments)
    logger.error({ topic, partition, kept }, `set a log aside, because ${obstacles.diverged}`)
  }

  /** Counts the partition as quarantined, until the returned function is called. */
  quarantined ({ topic, partition }: PartitionSpec, damage: object, obstacle: Obstacle = 'damaged'): () => void {
    const { logger, metrics: counters } = this.#options
    counters.add(metrics.quarantinedPartitions)
    logger.error({ topic, partition, ...damage }, `partition quarantined: ${obstacles[obstacle]}`)
    return () => counters.add(metrics.quarantinedPartitions, -1)
  }

  repairAttempted (
    { topic, topicId, partition }: Pick<PartitionSpec, 'topic' | 'topicId' | 'partition'>,
    { outcome, ...place }: RepairReport
  ): void {
    const { logger, metrics: counters } = this.#options
    const fields = { topic, partition, group: `${topicId}-${partition}`, ...place }
    if (outcome === 'repaired') {
      counters.add(metrics.repairedSegments)
      logger.warn(fields, 'repaired a damaged segment; check the disk')
    } else if (outcome === 'readable') logger.warn(fields, 'a damaged segment can be read again; check the disk')
    else if (outcome === 'deleted') {
      logger.error(fields, 'no replica has the oldest segment any more, so the partition begins after it')
    } else logger.error(fields, `cannot repair a damaged segment yet, because ${repairObstacles[outcome]}`)
  }

  logTruncated ({ topic, partition }: PartitionSpec, bytes: number): void {
    this.#options.logger.info(
      { topic, partition, bytes },
      'truncated the log after its last complete batch (the rest was an interrupted write)'
    )
  }

  /** @param kept  the folder in which a damaged log is preserved, if there is one */
  recordsLost ({ topic, partition }: PartitionSpec, goesOn: boolean, kept: string | undefined): void {
    const outcome = goesOn ? 'it continues without them' : 'it has no leader until its log is given up'
    this.#options.logger.error(
      { topic, partition, kept },
      `the only replica of a partition has lost records: ${outcome}`
    )
  }

  memoryRefused (): void {
    this.#options.metrics.add(metrics.memoryRefusals)
  }

  /** @param closes  returns whether the partition is closing, which is not logged as a loss of leadership */
  metricsOf ({ topic, topicId, partition }: PartitionSpec, closes: () => boolean): PartitionMetrics {
    const { clock, leaders, logger, metrics: counters, topics } = this.#options
    const counts = topics.of(topicId)
    return {
      appended: (batches, records, bytes, arrived) => {
        this.#arrived(counts, arrived)
        counters.add(metrics.appendedBatches, batches)
        counters.add(metrics.appendedRecords, records)
        counters.add(metrics.appendedBytes, bytes)
        counts.add(topicMetrics.appendedRecords, records)
        counts.add(topicMetrics.appendedBytes, bytes)
        this.#options.bulk.stored(batches, bytes)
      },
      replicated: (records, bytes) => {
        counters.add(metrics.replicatedRecords, records)
        counters.add(metrics.replicatedBytes, bytes)
        this.#options.bulk.stored(1, bytes)
      },
      leading: leads => {
        counters.add(metrics.leaderPartitions, leads ? 1 : -1)
        if (!leads && !closes()) leaders.lost(`${topic}-${partition}`)
      },
      duplicate: () => counters.add(metrics.duplicateBatches),
      repeated: records => counters.add(metrics.repeatedRecords, records),
      delivered: lateMs => {
        this.#arrived(counts, 1)
        counters.add(metrics.pendingDelivered)
        counters.observe(metrics.pendingLateSeconds, lateMs / 1000)
      },
      compacted: outcome => countRound(counters, outcome, clock.wallMs()),
      cancelled: outcome => {
        if (outcome === PendingStatus.replaced) counters.add(metrics.pendingReplaced)
        else counters.add(outcome === PendingStatus.expired ? metrics.pendingExpired : metrics.pendingCancelled)
      },
      carriedOut: (action, hasTarget) => {
        counters.add(metrics.signals)
        if (!hasTarget && action !== ConditionAction.replace) counters.add(metrics.signalsUnmatched)
      },
      undelivered: count => counters.add(metrics.pendingRetried, count),
      abortedLost: (producerId, epoch) =>
        logger.warn(
          { topic, partition, producerId, epoch },
          'aborted a transaction: its coordinator no longer knows how it ended'
        ),
      rejectingTransactions: (open, aborted) =>
        logger.error(
          { topic, partition, open, aborted },
          'partition rejects new transactions: too many are open or were aborted'
        ),
      rejecting: (reason, error) => {
        counters.add(metrics.refusingPartitions)
        logger.error({ topic, partition, reason, error }, 'partition rejects writes; reads still work')
      },
      accepting: () => {
        counters.add(metrics.refusingPartitions, -1)
        if (!closes()) logger.info({ topic, partition }, 'partition accepts writes again')
      }
    }
  }

  #arrived (counts: TopicCounts, records: number): void {
    this.#options.metrics.add(metrics.arrivedRecords, records)
    counts.add(topicMetrics.arrivedRecords, records)
  }

  replayBehind ({ topic, partition }: PartitionSpec, isBehind: boolean): void {
    const { logger } = this.#options
    if (!isBehind) return logger.info({ topic, partition }, 'the replica no longer waits for memory')
    logger.warn(
      { topic, partition },
      'the replica lacks the memory for its backlog, and lets others lead; drain the backlog, or raise the memory limit'
    )
  }

  schedulerNotLoaded ({ topic, partition }: PartitionSpec, error: unknown): void {
    this.#options.logger.error({ topic, partition, error }, 'cannot load the code that runs schedules; trying again')
  }

  scheduleEventsOf ({ topic, topicId, partition }: PartitionSpec): ScheduleSupport['events'] {
    const { clock, logger, metrics: counters, topics } = this.#options
    const counts = topic === jobsTopic.name ? undefined : topics.of(topicId)
    return {
      ticked: (runs, droppedTicks) => {
        if (counts !== undefined) this.#arrived(counts, runs)
        counters.add(metrics.scheduleRuns, runs)
        counters.add(metrics.scheduleDroppedTicks, droppedTicks)
      },
      missed: ticks => {
        counters.add(metrics.scheduleMissedTicks, ticks)
        this.missedAt = clock.monotonicMs()
      },
      warn: ({ name: schedule, tube }, problem) =>
        logger.warn(
          { topic, partition, ...tube !== '' && { tube }, schedule, problem },
          'schedule drops ticks or may run at wrong times'
        )
    }
  }
}

function countRound (counters: ThreadCounters, outcome: RoundOutcome, wallMs: number): void {
  if (outcome.state === 'stopped') return
  if (outcome.state !== 'done') return counters.add(metrics.compactionFailedRounds)
  counters.add(metrics.compactionRounds)
  counters.add(metrics.compactionSeconds, outcome.tookMs / 1000)
  // Compaction can enlarge a log, because a removed batch leaves a placeholder that may be larger than the batch. Count
  // that as 0, because a counter must never decrease.
  counters.add(metrics.compactionRemovedBytes, Math.max(0, outcome.bytesBefore - outcome.bytesAfter))
  counters.set(metrics.compactionLastRound, wallMs / 1000)
}
