/** Creates the partitions of a reactor thread: opens and replays each log, and wires it to the thread's services. */
import { TableMemory } from '../../actors/partition/table-memory.ts'
import { CheckpointPace } from '../../actors/partition/checkpoint-pace.ts'
import type { PartitionSpec } from '../../actors/controller/partition-spec.ts'
import type { TopicCatalog } from '../../actors/coordinator/groups/assigned/topic-index.ts'
import type { TubeRights } from '../../actors/partition/jobs/job-access.ts'
import { jobLimitsOf } from '../../actors/partition/jobs/job-limits.ts'
import type { PendingJobs } from '../../actors/partition/jobs/pending-jobs.ts'
import { nothingPending } from '../../actors/partition/pending/pending-messages.ts'
import type { ScheduleSupport } from '../../actors/partition/pending/pending.ts'
import { readsOf } from '../../actors/partition/pending/reads.ts'
import type { OwnerRights } from '../../actors/partition/pending/schedules/parts.ts'
import type { Schedules } from '../../actors/partition/pending/schedules/schedules.ts'
import type { TurnShare } from '../../actors/partition/pending/turn-share.ts'
import { SignalAction } from '../../protocol/domain/conditions.ts'
import { debouncedKickText } from '../../protocol/domain/debounced-kicks.ts'
import { PendingStatus } from '../../protocol/domain/pending-status.ts'
import type { ArchiveLoader } from '../archive/archive-loader.ts'
import { deliveryShare } from '../reactor/delivery-share.ts'
import { JoinCapacity } from '../../actors/partition/transactions/join-capacity.ts'
import { Partition, type PartitionHandover, type PartitionMetrics } from '../../actors/partition/partition.ts'
import type { PartitionConfig } from '../../actors/partition/messages.ts'
import { PartitionState } from '../../actors/partition/partition-state.ts'
import { QuarantinedPartition } from '../../actors/partition/quarantined.ts'
import { Traffic } from '../../actors/partition/traffic.ts'
import { CoordinatorShard } from '../../actors/coordinator/coordinator-shard.ts'
import type * as Coordinators from './coordinator-shards.ts'
import type { Shard } from './coordinator-shards.ts'
import type { CoordinatedEntries } from '../../actors/coordinator/coordinated-entries.ts'
import { countRound, measureCompaction } from './compaction-metrics.ts'
import { partitionConfig } from '../../actors/partition/partition-config.ts'
import type { GuardedClock } from '../clock/guarded-clock.ts'
import { heldBy, isInternal, jobsTopic } from '../../protocol/domain/internal-topics.ts'
import type { RandomSource } from '../../base/prng.ts'
import type { ZoneTable } from '../../base/timing/zones.ts'
import type { Replica } from '../../replication/replica/replica.ts'
import type { LostLeaders } from '../watchdogs/lost-leaders.ts'
import type { BulkWatch } from '../../runtime/linux/bulk-watch.ts'
import type { Balancer } from '../thread-balance/balancer.ts'
import { moverOf } from './partition-moves.ts'
import type { ActorId, RaftGroupKey } from '../../base/ids.ts'
import { visibleOffsetsLevel } from '../../protocol/domain/versions.ts'
import type { Descriptors } from '../../storage/disk/descriptors.ts'
import type { SegmentReader } from '../../storage/log/reading/segment-reader.ts'
import type { AmnesiaNotes } from '../../replication/replica/amnesia-notes.ts'
import { metrics } from '../../runtime/metrics/metrics.ts'
import { topicMetrics, type TopicCounts, type TopicMetrics } from '../../runtime/metrics/topic-metrics.ts'
import { controllerId, networkId, wheelId, type ReactorInit } from '../actor-specs.ts'
import type { ReactorLogs } from './reactor-logs.ts'
import type { ReplicaFactory } from './replica-factory.ts'
import { RetentionReport, type RetentionReportOptions } from '../../storage/maintenance/retention-lines.ts'
import type { Actor } from '../../runtime/actor.ts'
import type { ActorContext } from '../../runtime/actors/cell.ts'
import { heapBytesMax } from '../../runtime/threads/heap-guard.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import type { MovedScrub, Scans } from '../../storage/maintenance/scans.ts'
import { ShareSupport, type ShareSupportOptions } from './share-support.ts'
import { type Service, StallWatch } from '../watchdogs/stall-watch.ts'
import { jobHeapBytes } from '../reactor/thread-budgets.ts'
import { StateMemory, type StateMemoryOptions } from '../../actors/common/state-memory.ts'
import { LimitWatch } from '../watchdogs/limit-watch.ts'
import { memoryLimit } from '../../runtime/linux/memory-limits.ts'

/** A partition with more unflushed bytes rejects appends. This is several times one thread's limit in flight. */
const pendingBytesMax = 64 * 1024 * 1024
/** The most bytes of produced batches, per thread, that may wait for a reply from their transaction coordinator. */
const joinBytesMax = 4 * 1024 * 1024
export const jobLimits = jobLimitsOf(jobHeapBytes(heapBytesMax(), memoryLimit())) // lower in simulations

/**
 * How long a gauge shows that schedules have missed runs. Runs are typically missed just after a start, before the
 * first scrape, so a counter would show no increase.
 */
const missedTicksShownMs = 15 * 60_000
/** The shortest time between two log lines about kicks, because a client may kick thousands of jobs one by one. */
const kickLogPauseMs = 1000
/** A thread with more partitions updates their gauges less often, or that would be most of its work at rest. */
const measuredPerSecond = 500
const unmeasuredSecondsMax = 10

type Handover = PartitionHandover & { readonly scrub: MovedScrub | undefined, readonly hadScheduler: boolean }

export interface PartitionFactoryOptions extends RetentionReportOptions, ShareSupportOptions {
  readonly context: ThreadContext<ReactorInit>
  readonly clock: GuardedClock
  readonly random: RandomSource
  readonly descriptors: Descriptors | undefined
  readonly logs: ReactorLogs
  readonly replicas: ReplicaFactory
  readonly reader: SegmentReader
  readonly scans: Scans
  readonly archive: ArchiveLoader
  readonly bulk: BulkWatch
  readonly balancer: Balancer
  readonly topics: TopicMetrics
  readonly leaders: LostLeaders
  readonly coordinators: () => Promise<typeof Coordinators>
  readonly pendingJobs: () => Promise<typeof PendingJobs>
  readonly schedules: () => Promise<typeof Schedules>
  readonly zones?: ZoneTable | undefined
  /** The cluster's feature level; 0 until this thread knows it. */
  readonly featureLevel: () => number
  /** The ACL checks for tubes, and (below) for the owners of schedules. Both are undefined if security is off. */
  readonly tubeRights: TubeRights | undefined
  readonly catalog: TopicCatalog
  readonly brokers: StateMemoryOptions['brokers']
  readonly ownerRights: ((topic: string) => OwnerRights) | undefined
}

export class PartitionFactory {
  readonly limits: LimitWatch
  readonly #options: PartitionFactoryOptions
  readonly #open = new Map<Replica, { readonly topic: string, readonly counts: TopicCounts, readonly actor: Actor }>()
  readonly #retention: RetentionReport
  readonly #shards = new Set<Shard>()
  /** The code of the group and transaction coordinators, which is loaded when their first partition opens. */
  #coordinators!: typeof Coordinators
  /** The class that runs schedules. Its code is loaded when a partition first needs it. */
  #Schedules: typeof Schedules | undefined
  /** The monotonic time at which a schedule last skipped runs because they were too late. */
  #missedAt = 0
  #kickLoggedAt = -Infinity
  readonly #stalls: StallWatch
  /** Limits how much of each event loop turn is spent on delivering pending messages. */
  readonly #checkpoints = new CheckpointPace()
  readonly #share: TurnShare
  readonly #joinCapacity: JoinCapacity
  readonly #shareGroups: ShareSupport
  readonly #stateMemory: StateMemory
  readonly #tableMemory: TableMemory
  /** The number of running partitions. */
  #count = 0
  /** The number of partitions that are being opened. */
  #begun = 0
  /** The number of partitions that could not reopen their logs, at the last measurement. */
  #unrecovered = 0
  #postponed = 0
  #unmeasuredSeconds = 0

  constructor (options: PartitionFactoryOptions) {
    this.#options = options
    this.#retention = new RetentionReport(options)
    this.limits = new LimitWatch(options)
    this.#stalls = new StallWatch(options.logger)
    this.#share = deliveryShare(options.context)
    this.#joinCapacity = new JoinCapacity(joinBytesMax)
    this.#shareGroups = new ShareSupport(options)
    const { context: { init }, memory, brokers, clock } = options
    this.#tableMemory = new TableMemory(
      memory,
      options.context.threads,
      () => this.#open.values().flatMap(({ actor }) => actor instanceof Partition ? [actor.tables] : [])
    )
    this.#stateMemory = new StateMemory({
      self: { member: init.membership.member, name: init.config.nodeId },
      memory,
      brokers,
      monotonicMs: () => clock.monotonicMs(),
      onRefusal: () => options.metrics.add(metrics.memoryRefusals)
    })
  }

  /** Updates the gauges of the partitions. Call it once a second. */
  measure (): void {
    const { context: { system: { unrecoveredCount, postponedCount } }, metrics: row } = this.#options
    this.#stateMemory.refresh()
    this.#tableMemory.renew()
    row.set(metrics.stalledPartitions, this.#stalls.check())
    row.add(metrics.refusingPartitions, unrecoveredCount - this.#unrecovered)
    this.#unrecovered = unrecoveredCount
    this.countPostponed(postponedCount - this.#postponed)
    if (++this.#unmeasuredSeconds < Math.min(unmeasuredSecondsMax, this.#count / measuredPerSecond)) return
    this.#unmeasuredSeconds = 0
    this.#measureAll()
  }

  /** A partition that waits for space is still opening, so a broker that starts with one is not ready. */
  countPostponed (change: number): void {
    this.#postponed += change
    this.#options.metrics.add(metrics.openingPartitions, change)
  }

  #measureAll (): void {
    const { metrics: row } = this.#options
    const topics = new Map<TopicCounts, { bytes: number, pending: number }>()
    const sum = { logBytes: 0, leaderless: 0, messages: 0, inDoubt: 0, bytes: 0, keptBytes: 0, hanging: 0 }
    const conditions = { held: 0, signals: 0 }
    const dateMs = this.#options.clock.dueMs()
    let overdueMs = 0
    let neededBytes = 0
    let paused = 0
    for (const [{ log, undecided }, { counts, actor }] of this.#open) {
      const size = actor instanceof Partition ? actor.pendingSize : nothingPending
      const { messages, inDoubt, bytes, keptBytes } = size
      const logBytes = log.bytes
      const topic = topics.get(counts) ?? { bytes: 0, pending: 0 }
      topics.set(counts, { bytes: topic.bytes + logBytes, pending: topic.pending + messages })
      sum.logBytes += logBytes
      sum.messages += messages
      sum.inDoubt += inDoubt
      conditions.held += size.held
      conditions.signals += size.signals
      sum.bytes += bytes
      sum.keptBytes += keptBytes
      if (undecided) sum.leaderless++
      if (!(actor instanceof Partition)) continue
      neededBytes = Math.max(neededBytes, actor.neededBytes)
      if (actor.isRetentionPaused) paused++
      sum.hanging += actor.hangingTransactions
      overdueMs = Math.max(overdueMs, actor.measureOverdueMs(dateMs))
    }
    for (const [counts, { bytes, pending }] of topics) {
      counts.set(topicMetrics.logBytes, bytes)
      counts.set(topicMetrics.pendingMessages, pending)
    }
    const jobs = this.#open.values().map(({ actor }) => actor instanceof Partition ? actor.jobCounts : undefined).find(
      counts => counts !== undefined
    )
    row.set(metrics.jobsReady, jobs?.ready ?? 0)
    row.set(metrics.jobsDelayed, jobs?.delayed ?? 0)
    row.set(metrics.jobsReserved, jobs?.reserved ?? 0)
    row.set(metrics.jobsBuried, jobs?.buried ?? 0)
    row.set(metrics.jobsBlocked, jobs?.blocked ?? 0)
    row.set(metrics.jobsFailed, jobs?.failed ?? 0)
    row.set(metrics.jobsDone, jobs?.done ?? 0)
    row.set(metrics.jobsAwaited, jobs?.awaited ?? 0)
    row.set(metrics.jobResultBytes, jobs?.resultBytes ?? 0)
    row.set(metrics.jobResultsDropped, jobs?.droppedResults ?? 0)
    row.set(metrics.jobResultsEvicted, jobs?.evictedResults ?? 0)
    row.set(metrics.logBytes, sum.logBytes)
    row.set(metrics.leaderlessReplicas, sum.leaderless)
    row.set(metrics.pendingMessages, sum.messages)
    row.set(metrics.halfMessagesInDoubt, sum.inDoubt)
    row.set(metrics.pendingHeld, conditions.held)
    row.set(metrics.signalsWaiting, conditions.signals)
    row.set(metrics.pendingOverdueSeconds, overdueMs / 1000)
    row.set(metrics.diskNeededBytes, neededBytes)
    row.set(metrics.pendingBytes, sum.bytes)
    row.set(metrics.pendingKeptBytes, sum.keptBytes)
    row.set(metrics.transactionsHanging, sum.hanging)
    this.#retention.setPaused(paused)
    this.#tableMemory.measure()
    row.set(metrics.producers, this.#tableMemory.producerCount)
    this.#measureSchedules(dateMs)
    this.#measureTransactions()
    this.#measureLimits()
    this.#shareGroups.measure(this.#open.values().map(({ actor }) => actor))
    row.set(metrics.archiveReplicas, this.#open.values().filter(({ actor }) => hasHistory(actor)).toArray().length)
    this.#options.archive.support?.gauges.measure(this.#open)
    measureCompaction(row, this.#open.values().map(({ actor }) => actor))
  }

  /** Yields a warning for each schedule on this thread that has no owner or is suspended. */
  *scheduleWarnings (): Generator<string> {
    for (const { topic, actor } of this.#open.values()) {
      if (actor instanceof Partition) yield* actor.scheduleStatus?.ownerWarnings(topic) ?? []
    }
  }

  #measureSchedules (dateMs: number): void {
    const { metrics: row } = this.#options
    let [count, suspended, nextTickMs] = [0, 0, dateMs]
    for (const { actor } of this.#Schedules === undefined ? [] : this.#open.values()) {
      const status = actor instanceof Partition ? actor.scheduleStatus : undefined
      count += status?.count ?? 0
      suspended += status?.suspended ?? 0
      nextTickMs = Math.min(nextTickMs, status?.nextTickMs ?? Infinity)
    }
    row.set(metrics.schedules, count)
    row.set(metrics.schedulesSuspended, suspended)
    if (this.#options.clock.monotonicMs() > this.#missedAt + missedTicksShownMs) row.set(metrics.scheduleMissedTicks, 0)
    row.set(metrics.scheduleOverdueSeconds, (dateMs - nextTickMs) / 1000)
  }

  #measureLimits (): void {
    this.limits.measure(note => {
      for (const { topic, actor } of this.#open.values()) {
        if (actor instanceof Partition) actor.measureLimits(note, () => [[topic, 1]])
      }
      for (const { coordinator } of this.#shards) coordinator?.measureLimits(note)
      this.#shareGroups.measureLimits(note)
    })
  }

  #measureTransactions (): void {
    const { clock, metrics: row } = this.#options
    const all = Array.from(this.#shards, shard => this.#coordinators.takeTransactionCounts(shard))
    const oldestAt = all.reduce((oldest, { oldestAt }) => Math.min(oldest, oldestAt), Infinity)
    row.set(metrics.transactionsOpen, all.reduce((sum, { open }) => sum + open, 0))
    row.set(
      metrics.transactionsOldestSeconds,
      oldestAt === Infinity ? 0 : Math.max(0, clock.wallMs() - oldestAt) / 1000
    )
    row.add(metrics.transactionsCommitted, all.reduce((sum, { committed }) => sum + committed, 0))
    row.add(metrics.transactionsAborted, all.reduce((sum, { aborted }) => sum + aborted, 0))
  }

  get count (): number {
    return this.#count
  }

  /** The number of members in the consumer groups that this thread coordinates. */
  get groupMembers (): number {
    return this.#shards.values().reduce((count, shard) => count + this.#coordinators.membersOf(shard), 0)
  }

  /**
   * @param config  the topic's settings as this thread knows them. The state is rebuilt with these, because the spec's
   *   settings may be outdated after a move or a restart. Without `ringmq.dedup`, for example, the partition would
   *   forget the messages that it has seen.
   * @throws Error  if too few file descriptors are free
   */
  async make ({ self, fresh, handover }: ActorContext, spec: PartitionSpec, config = spec.config): Promise<Actor> {
    const { descriptors } = this.#options
    const shortage = descriptors?.shortageFor(++this.#begun, descriptors.keptLast)
    try {
      if (shortage !== undefined) throw new Error(shortage)
      return await this.#make(self, fresh ? spec : { ...spec, config }, fresh, handover as Handover)
    } finally {
      this.#begun--
    }
  }

  async #make (id: ActorId, spec: PartitionSpec, fresh: boolean, handover?: Handover): Promise<Actor> {
    const { balancer, context, clock, logs, logger, metrics: row, replicas, scans, topics } = this.#options
    const { topicId, topic, partition } = spec
    // Clients stamp messages with the real time, which runs ahead of a manual clock, so allow future timestamps.
    const defaults = clock.isManual && { 'message.timestamp.after.max.ms': `${Number.MAX_SAFE_INTEGER}` }
    const featureLevel = (): number => Math.max(spec.featureLevel, this.#options.featureLevel())
    const configOf = (settings: Readonly<Record<string, string>>, level = 0): PartitionConfig =>
      partitionConfig(context.init.config, { ...defaults, ...settings }, Math.max(level, featureLevel()))
    const config = configOf(spec.config)
    const Jobs = heldBy(spec) === jobsTopic.holds ? await this.#options.pendingJobs() : undefined
    const schedules = this.#scheduleSupportOf(spec)
    // Without the scheduler's code, this thread would reject requests that the previous one served.
    if (handover?.hadScheduler === true) await schedules.load()
    // A newly added replica replays the Raft log from the start. If this broker was a replica before, old member lists
    // in that log still name it. Mark the log as incomplete, so that it does not vote or lead because of those lists.
    const notes = logs.notes(topicId, partition)
    if (spec.initial.length === 0 && !await logs.exists(topicId, partition)) await notes.write('surely')
    // A lost log is fetched again only if there are other replicas. A partition with one replica restarts empty.
    const hasOthers = [...spec.initial, ...spec.voters].some(voter => voter !== context.init.membership.member)
    if (hasOthers && await logs.isLost(topicId, partition, fresh) && await notes.read() !== 'surely') {
      logger.error(
        { topic, partition },
        'log is missing; fetching it again from the other replicas, and not voting until it is complete'
      )
      await notes.write('surely')
    }
    if (await notes.isDiverged()) {
      await logs.giveUp(topicId, partition)
      await notes.removeDiverged()
    }
    let derived = await this.#derivedOf(spec, config)
    let state = replicas.state(spec.initial, derived)
    // The partition's callbacks would keep the whole handover in memory if this one referred to it.
    const open = async (handedOver?: Handover['snapshot']): ReturnType<ReactorLogs['open']> =>
      await logs.open(topicId, partition, config, state, {
        topic,
        notes,
        handedOver,
        onExpired: (expired, limits) => {
          if (!isInternal(spec)) this.#retention.add(topic, expired, limits)
        }
      })
    let opened = await open(handover?.snapshot)
    if (opened.state === 'damaged' && await this.#isHeldByOthers(spec, notes, hasOthers)) {
      logger.error({ topic, partition, ...opened.damage }, 'log is damaged; fetching it again from the other replicas')
      await logs.giveUp(topicId, partition)
      derived = await this.#derivedOf(spec, config)
      state = replicas.state(spec.initial, derived)
      opened = await open()
    }
    if (opened.state === 'damaged') {
      row.add(metrics.quarantinedPartitions)
      logger.error({ topic, partition, ...opened.damage }, 'partition quarantined: its log is damaged')
      return new QuarantinedPartition(() => row.add(metrics.quarantinedPartitions, -1))
    }
    if (opened.cutBytes > 0) {
      logger.info(
        { topic, partition, bytes: opened.cutBytes },
        'truncated the log after its last complete batch (the rest was an interrupted write)'
      )
    }
    // The log now fsyncs every write but did not before, so a power failure may have lost acknowledged entries. Save
    // that fact to disk now, because the next checkpoint erases the evidence of the earlier flush mode.
    const isUnsure = context.init.amnesia && opened.relaxed && config.flush === 'always'
    let amnesia
    let kept: string | undefined
    try {
      if (isUnsure) await notes.write('maybe')
      amnesia = await notes.read()
      if (amnesia === 'surely' && await notes.keepsDamaged()) kept = notes.damagedDirectory
    } catch (error) {
      await opened.log.abandon()
      throw error
    }
    this.#add(1)
    const replica = replicas.make(
      `${topicId}-${partition}` as RaftGroupKey,
      opened.log,
      state,
      { amnesia, notes, acceptsLoss: () => this.#acceptsLoss(spec, kept) },
      spec.voters,
      {
        quotaOf: follower => replicas.quotas.of(topicId, partition, follower),
        isInternal: isInternal(spec),
        wasAway: fresh && !spec.mayBegin,
        handover: handover?.raft
      }
    )
    let closes = false
    const stateMemory = this.#stateMemory.of(replica)
    const common = {
      topicId,
      partition,
      replica,
      controller: controllerId(context.threads),
      stateMemory,
      metrics: this.#metricsOf(spec, () => closes),
      wallMs: () => clock.wallMs(),
      expiryMs: clock.expiryMs
    }
    const restartedAtMs = fresh ? 0 : clock.monotonicMs()
    const traffic = new Traffic({ own: context.thread, threads: context.threads, now: clock.monotonicMs(), fresh })
    const actor = !(derived instanceof PartitionState)
      ? this.#coordinators.openShard(
        derived,
        { ...common, configOf, restartedAtMs },
        { ...this.#options, config: context.init.config, network: networkId(context.thread), stateMemory }
      )
      : new Partition({
        ...common,
        state: derived,
        config,
        configOf,
        awaitsSettings: context.init.raftAddress !== undefined,
        pendingBytesMax,
        budget: this.#options.memory,
        returningIdEnd: spec.returningIdEnd,
        traffic,
        handover,
        hasThreadAddress: context.init.threadPorts.length > 0,
        Jobs,
        jobLimits,
        hasManualClock: clock.isManual,
        tubeRights: this.#options.tubeRights,
        onDebouncedKick: (tube, count) => this.#logDebouncedKick(tube, count),
        featureLevel,
        move: thread => ({ run: () => balancer.follow(id, thread) }),
        wheel: wheelId(context.threads, context.thread),
        machineMs: clock.machineMs,
        isDateEstimated: clock.isEstimate,
        clockJump: clock.unconfirmedJump,
        schedules,
        reads: readsOf(this.#options.reader, logs.directory(topicId, partition)),
        checkpoints: this.#checkpoints,
        tableMemory: this.#tableMemory,
        replayMemory: this.#options.memory,
        onReplayBehind: isBehind => this.#logReplay(topic, partition, isBehind),
        share: this.#share,
        leaders: networkId(context.thread),
        loadShareGroups: this.#shareGroups.loaderOf(topic, logs.directory(topicId, partition)),
        loadArchive: async parts => (await this.#options.archive.load())?.open(topic, parts),
        joinCapacity: this.#joinCapacity
      })
    const endReport = actor instanceof CoordinatorShard
      ? this.#coordinators.reportMemory(actor, this.#options.memory)
      : undefined
    if (actor instanceof CoordinatorShard) this.#shards.add(actor)
    else {
      const handOver = actor.handOver.bind(actor)
      actor.handOver = (): Handover => ({
        ...handOver(),
        scrub: scans.handOver(opened.log),
        hadScheduler: this.#Schedules !== undefined
      })
      balancer.add({
        id,
        name: `${topic}-${partition}`,
        // A move holds the state twice, and buffers the requests that arrive meanwhile.
        canMove: () => actor.canMove && !this.#options.memory.isShort,
        size: () => actor.size,
        hasBacklog: () => actor.hasBacklog,
        takeWork: () => traffic.takeWork(),
        move: moverOf(spec, this.#options)
      }, fresh)
    }
    scans.add(`${topic}-${partition}`, opened.log, handover?.scrub)
    const counts = topics.of(topicId)
    this.#open.set(replica, { topic, counts, actor })
    // The check of the archive's store relies on this gauge as soon as the partition is open.
    if (hasHistory(actor)) row.add(metrics.archiveReplicas)
    const endWatch = isInternal(spec) ? this.#stalls.add(serviceOf(spec, actor, replica)) : undefined
    const close = actor.close.bind(actor)
    actor.close = async () => {
      closes = true
      endWatch?.()
      balancer.remove(id)
      this.#add(-1)
      scans.remove(opened.log)
      this.#open.delete(replica)
      this.#options.archive.closedLogs.add(topicId, partition, replica)
      if (actor instanceof CoordinatorShard) this.#shards.delete(actor)
      endReport?.()
      // These gauges also cover the topic's other partitions on this thread. The next `measure` adds those back.
      counts.set(topicMetrics.logBytes, 0)
      counts.set(topicMetrics.pendingMessages, 0)
      await close()
      // After a clean stop, the next start assumes that nothing was lost. If this replica may still lack writes from an
      // earlier failure, record that on disk.
      if (replica.amnesia) await notes.write('maybe')
      await notes.settled()
    }
    return actor
  }

  /**
   * Whether a partition's only replica may go on after losing records. It may not while a damaged log is preserved in
   * `kept`, because going on would delete that log.
   */
  #acceptsLoss ({ topic, partition }: PartitionSpec, kept: string | undefined): boolean {
    const outcome = kept === undefined ? 'it continues without them' : 'it has no leader while its damaged log is kept'
    this.#options.logger.error(
      { topic, partition, kept },
      `the only replica of a partition has lost records: ${outcome}`
    )
    return kept === undefined
  }

  /** Returns the empty state that a log is replayed into: a partition's state, or a coordinator's table. */
  async #derivedOf (spec: PartitionSpec, config?: PartitionConfig): Promise<PartitionState | CoordinatedEntries> {
    const holds = heldBy(spec)
    if (holds === undefined || holds === jobsTopic.holds) {
      const state = new PartitionState(config?.dedup)
      // Below this feature level, the offsets that a new log reports to clients still count the broker's internal
      // batches. For an existing log, its snapshot decides this instead.
      if (spec.featureLevel < visibleOffsetsLevel) state.starts.agreement = undefined
      return state
    }
    this.#coordinators = await this.#options.coordinators()
    return this.#coordinators.coordinatedEntries(holds) ?? new PartitionState(config?.dedup)
  }

  /**
   * Whether a damaged log can be discarded: true if its Raft group has other voters or does not rely on this replica
   * yet. The voters are read from the log's last snapshot, because the controller's assignment may not apply yet.
   *
   * @param hasOthers whether the controller's assignment has other voters
   */
  async #isHeldByOthers (spec: PartitionSpec, notes: AmnesiaNotes, hasOthers: boolean): Promise<boolean> {
    const { topicId, partition } = spec
    const { context, logs, replicas } = this.#options
    if (await notes.read() === 'surely') return true
    const snapshot = await logs.newestSnapshot(topicId, partition)
    // Without a snapshot the voters are unknown. Only an internal topic's log may then be discarded, because nothing in
    // it could be recovered anyway.
    if (snapshot === undefined) return hasOthers && isInternal(spec)
    const state = replicas.state([], await this.#derivedOf(spec))
    state.restore(snapshot)
    const { voters, outgoing } = state.configurations.current
    return [...voters, ...outgoing].some(voter => voter !== context.init.membership.member)
  }

  /** @param closes  returns whether the partition is closing, which is not logged as a loss of leadership */
  #metricsOf ({ topic, topicId, partition }: PartitionSpec, closes: () => boolean): PartitionMetrics {
    const { clock, leaders, logger, metrics: row, topics } = this.#options
    const counts = topics.of(topicId)
    return {
      appended: (batches, records, bytes) => {
        row.add(metrics.appendedBatches, batches)
        row.add(metrics.appendedRecords, records)
        row.add(metrics.appendedBytes, bytes)
        counts.add(topicMetrics.appendedRecords, records)
        counts.add(topicMetrics.appendedBytes, bytes)
        this.#options.bulk.stored(batches, bytes)
      },
      replicated: (records, bytes) => {
        row.add(metrics.replicatedRecords, records)
        row.add(metrics.replicatedBytes, bytes)
        this.#options.bulk.stored(1, bytes)
      },
      leading: leads => {
        row.add(metrics.leaderPartitions, leads ? 1 : -1)
        if (!leads && !closes()) leaders.lost(`${topic}-${partition}`)
      },
      duplicate: () => row.add(metrics.duplicateBatches),
      repeated: records => row.add(metrics.repeatedRecords, records),
      delivered: lateMs => {
        row.add(metrics.pendingDelivered)
        row.observe(metrics.pendingLateSeconds, lateMs / 1000)
      },
      compacted: outcome => countRound(row, outcome, clock.wallMs()),
      cancelled: outcome => {
        if (outcome === PendingStatus.replaced) row.add(metrics.pendingReplaced)
        else row.add(outcome === PendingStatus.expired ? metrics.pendingExpired : metrics.pendingCancelled)
      },
      signalled: (action, hasTarget) => {
        row.add(metrics.signals)
        if (!hasTarget && action !== SignalAction.replace) row.add(metrics.signalsUnmatched)
      },
      undelivered: count => row.add(metrics.pendingRetried, count),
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
        row.add(metrics.refusingPartitions)
        logger.error({ topic, partition, reason, error }, 'partition rejects writes; reads still work')
      },
      accepting: () => {
        row.add(metrics.refusingPartitions, -1)
        if (!closes()) logger.info({ topic, partition }, 'partition accepts writes again')
      }
    }
  }

  #logReplay (topic: string, partition: number, isBehind: boolean): void {
    const { logger } = this.#options
    if (!isBehind) return logger.info({ topic, partition }, 'the replica no longer waits for memory')
    logger.warn(
      { topic, partition },
      'the replica lacks the memory for its backlog, and lets others lead; drain the backlog, or raise the memory limit'
    )
  }

  #logDebouncedKick (tube: string, count: number): void {
    const { clock, logger } = this.#options
    if (clock.monotonicMs() < this.#kickLoggedAt + kickLogPauseMs) return
    this.#kickLoggedAt = clock.monotonicMs()
    logger.warn({ tube, problem: debouncedKickText(tube, count) }, 'kicked jobs may be outdated')
  }

  #scheduleSupportOf ({ topic, partition, featureLevel }: PartitionSpec): ScheduleSupport {
    const { schedules, zones, clock, logger, metrics: row } = this.#options
    return {
      loaded: () => this.#Schedules,
      load: async () => {
        try {
          this.#Schedules = await schedules()
        } catch (error) {
          logger.error({ topic, partition, error }, 'cannot load the code that runs schedules; trying again')
        }
      },
      zones,
      ownerRights: this.#options.ownerRights?.(topic),
      featureLevel: () => Math.max(featureLevel, this.#options.featureLevel()),
      events: {
        ticked: (runs, droppedTicks) => {
          row.add(metrics.scheduleRuns, runs)
          row.add(metrics.scheduleDroppedTicks, droppedTicks)
        },
        missed: ticks => {
          row.add(metrics.scheduleMissedTicks, ticks)
          this.#missedAt = clock.monotonicMs()
        },
        warn: ({ name: schedule, tube }, problem) =>
          logger.warn(
            { topic, partition, ...tube !== '' && { tube }, schedule, problem },
            'schedule drops ticks or may run at wrong times'
          )
      }
    }
  }

  #add (change: number): void {
    this.#count += change
    this.#options.metrics.set(metrics.partitions, this.#count)
  }
}

const hasHistory = (actor: Actor): boolean => actor instanceof Partition && actor.hasArchivedRows

/** Wraps a partition of the job queue or of a coordinator for the watchdog that detects stuck leaders. */
function serviceOf ({ topic, partition }: PartitionSpec, actor: Partition | Shard, replica: Replica): Service {
  const common = { topic, partition, replica }
  return actor instanceof Partition
    ? { ...common, isServing: () => actor.jobCounts !== undefined, appliedEnd: () => actor.jobsEnd }
    : { ...common, isServing: () => actor.coordinator !== undefined, appliedEnd: () => replica.highWatermark }
}
