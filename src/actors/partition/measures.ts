/** What monitoring reads from a partition: its gauges, and its use of limits and quotas. Nothing here changes it. */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { PlacedReplica } from '../../replication/replica/placed-replica.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { Holders, ReportLimit } from '../../runtime/metrics/shared-limits.ts'
import type { MeasureQuotas, QuotasMeasured, QuotaUse, ReportUse } from '../common/quota-messages.ts'
import type { Admission } from '../common/state-memory.ts'
import type { Tiering } from './archive/tiering.ts'
import type { Compaction, CompactionStatus } from './cleanup/compaction.ts'
import type { QueueCounts } from './jobs/leader-queue.ts'
import type { PendingJobs } from './jobs/pending-jobs.ts'
import type { Maintenance } from './maintenance.ts'
import type { ArchiveStatus, PartitionConfig } from './messages.ts'
import type { ProducerQuota } from './writing/producer-quota.ts'
import type { PartitionState } from './partition-state.ts'
import { nothingPending, type PendingMessages, type PendingSize } from './pending/pending-messages.ts'
import type { Pending } from './pending/pending.ts'
import type { ScheduleStatus } from './pending/schedules/schedules.ts'
import type { BlockedKeyStats } from './share/operator/blocked-keys.ts'
import type { ShareLoader } from './share/share-loader.ts'
import { abortedMax } from './transactions/joins.ts'
import type { Markers } from './transactions/markers.ts'

interface MeasuredParts {
  readonly placed: PlacedReplica
  readonly state: PartitionState
  readonly stateMemory: Admission
  readonly quota: ProducerQuota
  readonly limits: () => PartitionConfig
  readonly pending: Pending
  /** One of these two is the same object as `pending`. */
  readonly messages: PendingMessages | undefined
  readonly jobs: PendingJobs | undefined
  readonly compaction: Compaction
  readonly tiering: Tiering
  readonly maintenance: Maintenance
  readonly markers: Markers
  readonly shares: ShareLoader
}

export class PartitionMeasures {
  readonly #parts: MeasuredParts

  constructor (parts: MeasuredParts) {
    this.#parts = parts
  }

  /** The size of the partition's undelivered (pending) messages, reported only while this replica leads. */
  get pendingSize (): PendingSize {
    return this.#parts.messages?.size ?? nothingPending
  }

  /** The free space that pending messages, jobs or uploads need, if the disk has less; otherwise 0. */
  get neededBytes (): number {
    const { pending, tiering } = this.#parts
    return pending.isShortOfSpace ? pending.floorBytes : tiering.archiver?.neededBytes ?? 0
  }

  measureLimits (report: ReportLimit, topic: Holders): void {
    const { placed, limits, jobs, state } = this.#parts
    if (!placed.leads) return
    report('waiting_messages', this.pendingSize.messages, limits().pendingMax, topic)
    const schedules = this.scheduleStatus
    const owners = jobs === undefined ? topic : () => schedules!.countByTube
    if (schedules !== undefined) report('schedules', schedules.count, schedules.countMax, owners)
    report('aborted_transactions', state.transactions?.abortedCount ?? 0, abortedMax, topic)
    jobs?.measureLimits(report)
  }

  measureQuotas ({ replyTo, correlation }: MeasureQuotas, out: Outbox, now: number): void {
    const { placed, jobs, pending, stateMemory: { topic = '', quotas } } = this.#parts
    const used = new Map<string, QuotaUse>()
    const report: ReportUse = ({ name, limits }, kind, amount) => {
      const key = `${kind} ${name}`
      if (amount > 0 && kind in limits) used.set(key, [name, kind, amount + (used.get(key)?.[2] ?? 0)])
    }
    const isKnown = placed.leads && (jobs?.measureQuotas(report) ?? pending.isLoaded)
    for (const quota of jobs === undefined ? quotas?.().matching(topic) ?? [] : []) {
      report(quota, 'waitingMessages', this.pendingSize.messages)
      if ('producers' in quota.limits) report(quota, 'producers', this.#parts.quota.used(now))
    }
    for (const [tube, count] of this.scheduleStatus?.countByTube ?? []) {
      for (const quota of quotas?.().matching(tube || topic) ?? []) report(quota, 'schedules', count)
    }
    const errorCode = isKnown ? ErrorCode.NONE : ErrorCode.NOT_LEADER_OR_FOLLOWER
    out.tell<QuotasMeasured>(replyTo, { kind: 'quotas-measured', correlation, errorCode, uses: [...used.values()] })
  }

  measureOverdueMs (dateMs: number): number {
    return this.#parts.messages?.measureOverdueMs(dateMs) ?? 0
  }

  measureShares (now: number): Iterable<BlockedKeyStats> {
    return this.#parts.shares.groups?.measure(now) ?? []
  }

  get scheduleStatus (): ScheduleStatus | undefined {
    return this.#parts.pending.scheduleStatus
  }

  /** How far the job store has applied the log (an exclusive offset). */
  get jobsEnd (): number {
    return this.#parts.pending.store?.end ?? 0
  }

  get jobsLoadProgress (): number {
    return this.#parts.jobs?.loadProgress ?? 0
  }

  get jobCounts (): QueueCounts | undefined {
    return this.#parts.jobs?.counts
  }

  get compactionStatus (): CompactionStatus | undefined {
    return this.#parts.compaction.status
  }

  get archiveStatus (): ArchiveStatus | undefined {
    return this.#parts.tiering.archiver?.status
  }

  get hasArchivedExtents (): boolean {
    return this.#parts.state.archive?.hasExtents === true
  }

  get isRetentionPaused (): boolean {
    return this.#parts.maintenance.isRetentionPaused
  }

  get hangingTransactions (): number {
    return this.#parts.placed.leads ? this.#parts.markers.hangingCount : 0
  }
}
