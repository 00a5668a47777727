/** Knows the open partitions of a reactor thread, and measures them for its gauges and watchdogs. */
import { TableMemory } from '../../actors/partition/table-memory.ts'
import type { PartitionSpec } from '../../actors/controller/partition-spec.ts'
import { nothingPending } from '../../actors/partition/pending/pending-messages.ts'
import type { ArchiveLoader } from '../archive/archive-loader.ts'
import { Partition } from '../../actors/partition/partition.ts'
import type * as Coordinators from './coordinator-shards.ts'
import type { MemoryBudget } from '../../runtime/memory-budget.ts'
import type { Shard } from './coordinator-shards.ts'
import type { GuardedClock } from '../clock/guarded-clock.ts'
import { isInternal } from '../../protocol/domain/internal-topics.ts'
import type { Replica } from '../../replication/replica/replica.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { topicMetrics, type TopicCounts, type TopicMetrics } from '../../runtime/metrics/topic-metrics.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { RetentionReportOptions } from '../../storage/maintenance/retention-lines.ts'
import type { Actor } from '../../runtime/actor.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import { ShareSupport } from './share-support.ts'
import { type Service, StallWatchdog } from '../watchdogs/stall-watchdog.ts'
import { LimitWatchdog } from '../watchdogs/limit-watchdog.ts'
import type { PartitionReports } from './partition-reports.ts'

/**
 * How long a gauge shows that schedules have missed runs. Runs are typically missed just after a start, before the
 * first scrape, so a counter would show no increase.
 */
const missedTicksShownMs = 15 * 60_000
/** A thread with more partitions updates their gauges less often, or that would be most of its work at rest. */
const measuredPerSecond = 500
/** However many partitions a thread has, their gauges are updated at least this often. */
const unmeasuredSecondsMax = 10

export interface PartitionGaugesOptions extends RetentionReportOptions {
  readonly context: ThreadContext<ReactorInit>
  readonly clock: GuardedClock
  readonly topics: TopicMetrics
  readonly archive: ArchiveLoader
  readonly memory: MemoryBudget
  readonly tableMemory: TableMemory
  readonly shareSupport: ShareSupport
  readonly report: PartitionReports
  /** Returns the code of the coordinators. It is called only while one of their partitions is open. */
  readonly coordinators: () => typeof Coordinators
}

export class PartitionGauges {
  readonly limits: LimitWatchdog
  /** Set on the controller's thread. Its damage counts like that of a partition. */
  metadataLog: Replica['log'] | undefined
  readonly #options: PartitionGaugesOptions
  readonly #open = new Map<Replica, { readonly topic: string, readonly counts: TopicCounts, readonly actor: Actor }>()
  readonly #shards = new Set<Shard>()
  readonly #stalls: StallWatchdog
  /** The number of partitions that could not reopen their logs, at the last measurement. */
  #unrecovered = 0
  #postponed = 0
  #unmeasuredSeconds = 0

  constructor (options: PartitionGaugesOptions) {
    this.#options = options
    this.limits = new LimitWatchdog(options)
    this.#stalls = new StallWatchdog(options.logger)
  }

  /** Measures a partition until the returned function is called. */
  add (spec: PartitionSpec, replica: Replica, actor: Partition | Shard): () => void {
    const { coordinators, memory, metrics: counters, topics } = this.#options
    const counts = topics.of(spec.topicId)
    const shard = actor instanceof Partition ? undefined : actor
    const endReport = shard && coordinators().reportMemory(shard, memory)
    if (shard !== undefined) this.#shards.add(shard)
    this.#open.set(replica, { topic: spec.topic, counts, actor })
    counters.set(metrics.partitions, this.count)
    // The check of the archive's store relies on this gauge as soon as the partition is open.
    if (hasHistory(actor)) counters.add(metrics.archiveReplicas)
    const stopWatching = isInternal(spec) ? this.#stalls.add(serviceOf(spec, actor, replica)) : undefined
    return () => {
      stopWatching?.()
      this.#open.delete(replica)
      counters.set(metrics.partitions, this.count)
      if (shard !== undefined) this.#shards.delete(shard)
      endReport?.()
      // These gauges also cover the topic's other partitions on this thread. The next `measure` adds those back.
      counts.set(topicMetrics.logBytes, 0)
      counts.set(topicMetrics.pendingMessages, 0)
    }
  }

  /** Yields the running partitions, apart from those of coordinators. */
  *partitions (): Generator<Partition> {
    for (const { actor } of this.#open.values()) if (actor instanceof Partition) yield actor
  }

  /** The number of running partitions. */
  get count (): number {
    return this.#open.size
  }

  /** The number of members in the consumer groups that this thread coordinates. */
  get groupMembers (): number {
    return this.#shards.values().reduce((count, shard) => count + this.#options.coordinators().membersOf(shard), 0)
  }

  /** Updates the gauges of the partitions. Call it once a second. */
  measure (): void {
    const { context: { system: { unrecoveredCount, postponedCount } }, metrics: counters } = this.#options
    counters.set(metrics.stalledPartitions, this.#stalls.check())
    counters.add(metrics.refusingPartitions, unrecoveredCount - this.#unrecovered)
    this.#unrecovered = unrecoveredCount
    this.countPostponed(postponedCount - this.#postponed)
    if (++this.#unmeasuredSeconds < Math.min(unmeasuredSecondsMax, this.count / measuredPerSecond)) return
    this.#unmeasuredSeconds = 0
    this.#measureAll()
  }

  /** A partition that waits for space is still opening, so a broker that starts with one is not ready. */
  countPostponed (change: number): void {
    this.#postponed += change
    this.#options.metrics.add(metrics.openingPartitions, change)
  }

  #measureAll (): void {
    const { metrics: counters } = this.#options
    const topics = new Map<TopicCounts, { bytes: number, pending: number }>()
    const sum = { logBytes: 0, leaderless: 0, messages: 0, inDoubt: 0, bytes: 0, keptBytes: 0, hanging: 0 }
    const conditions = { held: 0, waiting: 0 }
    const dateMs = this.#options.clock.dueMs()
    let overdueMs = 0
    let neededBytes = 0
    let paused = 0
    let unrepaired = 0
    for (const [{ log, undecided }, { counts, actor }] of this.#open) {
      const size = actor instanceof Partition ? actor.measures.pendingSize : nothingPending
      const { messages, inDoubt, bytes, keptBytes } = size
      const logBytes = log.bytes
      const topic = topics.get(counts) ?? { bytes: 0, pending: 0 }
      topics.set(counts, { bytes: topic.bytes + logBytes, pending: topic.pending + messages })
      sum.logBytes += logBytes
      sum.messages += messages
      sum.inDoubt += inDoubt
      conditions.held += size.held
      conditions.waiting += size.conditions
      sum.bytes += bytes
      sum.keptBytes += keptBytes
      unrepaired += log.damage.count
      if (undecided) sum.leaderless++
      if (!(actor instanceof Partition)) continue
      neededBytes = Math.max(neededBytes, actor.measures.neededBytes)
      if (actor.measures.isRetentionPaused) paused++
      sum.hanging += actor.measures.hangingTransactions
      overdueMs = Math.max(overdueMs, actor.measures.measureOverdueMs(dateMs))
    }
    for (const [counts, { bytes, pending }] of topics) {
      counts.set(topicMetrics.logBytes, bytes)
      counts.set(topicMetrics.pendingMessages, pending)
    }
    const jobs = this.#open.values().map(({ actor }) =>
      actor instanceof Partition ? actor.measures.jobCounts : undefined
    ).find(
      counts => counts !== undefined
    )
    counters.set(metrics.jobsReady, jobs?.ready ?? 0)
    counters.set(metrics.jobsDelayed, jobs?.delayed ?? 0)
    counters.set(metrics.jobsReserved, jobs?.reserved ?? 0)
    counters.set(metrics.jobsBuried, jobs?.buried ?? 0)
    counters.set(metrics.jobsBlocked, jobs?.blocked ?? 0)
    counters.set(metrics.jobsFailed, jobs === undefined ? 0 : jobs.buried + jobs.failed + jobs.givenUp)
    counters.set(metrics.jobsDone, jobs?.done ?? 0)
    counters.set(metrics.jobsAwaited, jobs?.awaited ?? 0)
    counters.set(metrics.jobResultBytes, jobs?.resultBytes ?? 0)
    counters.set(metrics.jobResultsDropped, jobs?.droppedResults ?? 0)
    counters.set(metrics.jobResultsEvicted, jobs?.evictedResults ?? 0)
    counters.set(metrics.logBytes, sum.logBytes)
    counters.set(metrics.unrepairedSegments, unrepaired + (this.metadataLog?.damage.count ?? 0))
    counters.set(metrics.leaderlessReplicas, sum.leaderless)
    counters.set(metrics.pendingMessages, sum.messages)
    counters.set(metrics.halfMessagesInDoubt, sum.inDoubt)
    counters.set(metrics.pendingHeld, conditions.held)
    counters.set(metrics.signalsWaiting, conditions.waiting)
    counters.set(metrics.pendingOverdueSeconds, overdueMs / 1000)
    counters.set(metrics.diskNeededBytes, neededBytes)
    counters.set(metrics.pendingBytes, sum.bytes)
    counters.set(metrics.pendingKeptBytes, sum.keptBytes)
    counters.set(metrics.transactionsHanging, sum.hanging)
    this.#options.report.retention.setPaused(paused)
    this.#options.tableMemory.measure()
    counters.set(metrics.producers, this.#options.tableMemory.producerCount)
    this.#measureSchedules(dateMs)
    this.#measureTransactions()
    this.#measureLimits()
    this.#options.shareSupport.measure(this.#open.values().map(({ actor }) => actor))
    counters.set(metrics.archiveReplicas, this.#open.values().filter(({ actor }) => hasHistory(actor)).toArray().length)
    this.#options.archive.support?.gauges.measure(this.#open)
    measureCompaction(counters, this.#open.values().map(({ actor }) => actor))
  }

  /** Yields a warning for each schedule on this thread that has no owner or is suspended. */
  *scheduleWarnings (): Generator<string> {
    for (const { topic, actor } of this.#open.values()) {
      if (actor instanceof Partition) yield* actor.measures.scheduleStatus?.ownerWarnings(topic) ?? []
    }
  }

  #measureSchedules (dateMs: number): void {
    const { metrics: counters } = this.#options
    let [count, suspended, nextTickMs] = [0, 0, dateMs]
    for (const { scheduleStatus: status } of this.partitions().map(({ measures }) => measures)) {
      count += status?.count ?? 0
      suspended += status?.suspended ?? 0
      nextTickMs = Math.min(nextTickMs, status?.nextTickMs ?? Infinity)
    }
    counters.set(metrics.schedules, count)
    counters.set(metrics.schedulesSuspended, suspended)
    if (this.#options.clock.monotonicMs() > this.#options.report.missedAt + missedTicksShownMs) {
      counters.set(metrics.scheduleMissedTicks, 0)
    }
    counters.set(metrics.scheduleOverdueSeconds, (dateMs - nextTickMs) / 1000)
  }

  #measureLimits (): void {
    this.limits.measure(report => {
      for (const { topic, actor } of this.#open.values()) {
        if (actor instanceof Partition) actor.measures.measureLimits(report, () => [[topic, 1]])
      }
      for (const { coordinator } of this.#shards) coordinator?.measureLimits(report)
      const now = this.#options.clock.monotonicMs()
      this.#options.shareSupport.measureLimits(
        report,
        () =>
          this.#open.values().map(({ topic, actor }) =>
            [topic, actor instanceof Partition ? [...actor.measures.measureShares(now)].length : 0] as const
          )
      )
    })
  }

  #measureTransactions (): void {
    const { clock, metrics: counters } = this.#options
    const all = Array.from(this.#shards, shard => this.#options.coordinators().takeTransactionCounts(shard))
    const oldestAt = all.reduce((oldest, { oldestAt }) => Math.min(oldest, oldestAt), Infinity)
    counters.set(metrics.transactionsOpen, all.reduce((sum, { open }) => sum + open, 0))
    counters.set(
      metrics.transactionsOldestSeconds,
      oldestAt === Infinity ? 0 : Math.max(0, clock.wallMs() - oldestAt) / 1000
    )
    counters.add(metrics.transactionsCommitted, all.reduce((sum, { committed }) => sum + committed, 0))
    counters.add(metrics.transactionsAborted, all.reduce((sum, { aborted }) => sum + aborted, 0))
  }
}

const hasHistory = (actor: Actor): boolean => actor instanceof Partition && actor.measures.hasArchivedExtents

/** Wraps a partition of the job queue or of a coordinator for the watchdog that detects stuck leaders. */
function serviceOf ({ topic, partition }: PartitionSpec, actor: Partition | Shard, replica: Replica): Service {
  const common = { topic, partition, replica }
  return actor instanceof Partition
    ? {
      ...common,
      isServing: () => actor.measures.jobCounts !== undefined,
      appliedEnd: () => actor.measures.jobsEnd,
      loadProgress: () => actor.measures.jobsLoadProgress
    }
    : { ...common, isServing: () => actor.coordinator !== undefined, appliedEnd: () => replica.highWatermark }
}

function measureCompaction (counters: ThreadCounters, actors: Iterable<Actor>): void {
  let [dirtyShare, tombstones, awaitingMember] = [0, 0, 0]
  for (const actor of actors) {
    const status = actor instanceof Partition ? actor.measures.compactionStatus : undefined
    if (status === undefined) continue
    dirtyShare = Math.max(dirtyShare, status.dirtyShare)
    tombstones += status.tombstones
    if (status.awaitsMember) awaitingMember++
  }
  counters.set(metrics.compactionDirtyRatio, dirtyShare)
  counters.set(metrics.compactionTombstones, tombstones)
  counters.set(metrics.compactionAwaitingMember, awaitingMember)
}
