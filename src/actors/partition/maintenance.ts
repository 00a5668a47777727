/**
 * The periodic work on a partition's log: snapshots of the derived state, syncs, checkpoints, retention and compaction.
 *
 * ```
 *  something was appended -> maintenance, each second until one round after the last append
 *  every 30 s             -> retention-check; more often for a compacted topic with short-lived segments
 * ```
 * Segments that were kept only for undelivered (pending) messages are removed by the maintenance that runs each second,
 * so that they cannot pile up between two retention checks.
 */
import { assert } from '../../base/assert.ts'
import { type Dates, expiryMsOf } from '../../base/timing/dates.ts'
import type { CheckpointThrottle } from './checkpoint-throttle.ts'
import type { Message } from '../../base/effect.ts'
import type { Offset } from '../../base/ids.ts'
import type { Log } from '../../storage/log/log.ts'
import { youngestMs } from '../../storage/log/segments/retention.ts'
import type { Replica } from '../../replication/replica/replica.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { Pending } from './pending/pending.ts'
import { fileAborted } from './transactions/aborted-filing.ts'
import type { Tiering } from './archive/tiering.ts'
import type { ProducerQuota } from './writing/producer-quota.ts'
import type { BatchCheck } from './writing/batch-check.ts'
import type { Compaction } from './cleanup/compaction.ts'
import type { Deletions } from './cleanup/deletions.ts'
import type { PartitionConfig } from './messages.ts'
import type { RecordsExpiry } from './share/messages.ts'
import type { PartitionState } from './partition-state.ts'
import type { TableMemory } from './table-memory.ts'
import type { RetentionGuard } from './cleanup/retention-guard.ts'
import type { UnreadRetries } from './cleanup/unread-retries.ts'
import type { MetadataRead } from '../controller/messages.ts'

/** The interval of checkpoints, and of syncs in flush mode `interval`, while a partition is being written to. */
const maintenanceMs = 1000
/** A round comes early by less than this, so that many partitions share one wake-up, but not all the same one. */
const gridMs = 100
/** A checkpoint that would spare recovery this many bytes does not wait for the {@link CheckpointThrottle}. */
const promptCheckpointBytes = 1024 * 1024
/** A steady trickle into the journal gets a checkpoint only in one of this many rounds, and at its end. */
const journaledRounds = 5
/** The number of appended bytes after which a snapshot is taken. It roughly bounds the replay after a crash. */
const snapshotBytes = 64 * 1024 * 1024
/**
 * A producer expires once the timestamp of its newest batch is this old, unless it has an open transaction or wrote
 * recently. Clients stop retrying long before.
 */
const producerIdleMsMax = 24 * 3600 * 1000
/**
 * To detect retries, a producer is remembered for at least this long after its last batch arrived, and up to twice as
 * long, even if the batch has old timestamps. By default, clients stop retrying sooner.
 */
const retryPeriodMs = 10 * 60_000
/** How often retention is checked, and the length of the first {@link retryPeriodMs}. Simulations shorten both. */
export const retentionTiming = { checkMs: 30_000, firstRetryPeriodMs: retryPeriodMs }

interface MaintenanceDue extends Message {
  readonly kind: 'maintenance'
}
interface RetentionCheck extends Message {
  readonly kind: 'retention-check'
}
interface CheckpointDue extends Message {
  readonly kind: 'checkpoint-due'
}
export type MaintenanceMessage = MaintenanceDue | RetentionCheck | CheckpointDue | MetadataRead
const checkpointDue: CheckpointDue = { kind: 'checkpoint-due' }
const maintenanceDue: MaintenanceDue = { kind: 'maintenance' }
const retentionCheck: RetentionCheck = { kind: 'retention-check' }

export interface MaintenanceOptions extends Dates {
  readonly replica: Replica
  readonly state: PartitionState
  readonly deletions: Deletions
  readonly pending: Pending
  readonly compaction: Compaction
  readonly tiering: Tiering
  readonly check: BatchCheck
  readonly quota: ProducerQuota
  readonly checkpoints: CheckpointThrottle | undefined
  readonly tableMemory?: TableMemory | undefined
  readonly limits: () => PartitionConfig
  readonly unread: UnreadRetries
  /** Omitted if the settings cannot be outdated, as on a standalone broker or in the partition of jobs. */
  readonly guard: RetentionGuard | undefined
}

interface Snapshot {
  readonly offset: Offset
  readonly bytes: Uint8Array
}

/**
 * Estimates which batches producers may still retry. Time is divided into periods of {@link retryPeriodMs}. The log
 * ended at `from` when the previous period began, and at `nextFrom` when this one did, which lasts until `untilMs`.
 */
interface RecentBatches {
  readonly from: number
  readonly nextFrom: number
  untilMs?: number
}

/** The waits that go on after a move to another thread. If each move began them anew, they might never end. */
export interface MovedMaintenance {
  readonly checkAt: number
  readonly recent: RecentBatches
  readonly bytesSinceSnapshot: number
}

export class Maintenance {
  readonly #options: MaintenanceOptions
  readonly #replica: Replica
  readonly #deletions: Deletions
  readonly #pending: Pending
  readonly #compaction: Compaction
  #isScheduled = false
  /** Whether anything was appended since the last maintenance round. */
  #written = false
  #checkpointedAt = -Infinity
  #awaitsCheckpoint = false
  #journaledRounds = 0
  #bytesSinceCheckpoint = 0
  #bytesSinceSnapshot: number
  /** The snapshot that waits until the batches it covers are durable and committed. */
  #snapshot: Snapshot | undefined
  #snapshotVersion: number
  /** The log end offset when {@link watchLog} last ran, to detect that the log has grown. */
  #endSeen: Offset
  #recent: RecentBatches
  /** The time of the next retention check. */
  #checkAt = 0
  /** The offset of the saved snapshot when retention was last applied. */
  #retainedWith = 0

  constructor (options: MaintenanceOptions) {
    this.#options = options
    this.#replica = options.replica
    this.#deletions = options.deletions
    this.#pending = options.pending
    this.#compaction = options.compaction
    this.#snapshotVersion = options.replica.state.configurations.version
    this.#endSeen = options.replica.log.logEndOffset
    // After a start it is unknown when the log's batches arrived, so assume that producers may retry any of them.
    this.#recent = { from: 0, nextFrom: this.#endSeen }
    this.#bytesSinceSnapshot = bytesBehindSnapshot(options.replica.log)
    this.#noteSaved()
  }

  started (out: Outbox, now: number, moved?: MovedMaintenance): void {
    this.#recent = moved?.recent ?? this.#recent
    this.#bytesSinceSnapshot = moved?.bytesSinceSnapshot ?? this.#bytesSinceSnapshot
    this.#checkAfter(moved === undefined ? this.#checkMs() : Math.max(0, moved.checkAt - now), out, now)
    this.#options.tiering.step(out, now)
  }

  exportState (): MovedMaintenance {
    // A snapshot that is not saved yet is taken again after the next append.
    const bytesSinceSnapshot = this.#snapshot === undefined ? this.#bytesSinceSnapshot : snapshotBytes
    return { checkAt: this.#checkAt, recent: this.#recent, bytesSinceSnapshot }
  }

  #checkAfter (delayMs: number, out: Outbox, now: number): void {
    this.#checkAt = now + delayMs
    out.timer(delayMs, retentionCheck)
  }

  /**
   * The interval between retention checks. A compacted topic with a short `segment.ms` is checked more often, because
   * only this check closes segments by age, and only closed segments can be compacted.
   */
  #checkMs (): number {
    const { compaction, segmentMs } = this.#options.limits()
    return Math.min(retentionTiming.checkMs, compaction.isEnabled ? Math.max(maintenanceMs, segmentMs) : Infinity)
  }

  receive (message: MaintenanceMessage, out: Outbox, now: number): void {
    if (message.kind === 'maintenance') this.#runRound(out, now)
    else if (message.kind === 'checkpoint-due') {
      this.#awaitsCheckpoint = false
      this.#checkpoint(out)
    } else if (message.kind === 'metadata-read') {
      if (this.#options.guard?.confirms(message, now) === true) this.removeFiles(out, now, true)
    } else this.#checkAfter(this.#applyRetention(out, now) ? this.#checkMs() : 2 * maintenanceMs, out, now)
  }

  /**
   * Applies retention after a test has advanced the manual clock. Removing a segment takes several calls: it is closed,
   * a snapshot of its producers is saved, and only then is it deleted.
   * @returns whether there is more to do
   */
  followDate (out: Outbox, now: number): boolean {
    const { log } = this.#replica
    if (log.isWorking) return true
    const isCovered = this.#applyRetention(out, now, Infinity)
    if (this.#compaction.needsSnapshot && this.#snapshot === undefined) this.#takeSnapshot()
    if (this.#canSaveSnapshot()) this.#checkpoint(out)
    return log.isWorking || !isCovered || this.#pending.isDelivering || this.#compaction.isWorking ||
      this.#options.tiering.archiver?.isWorking === true || this.#options.unread.isAsking
  }

  /** Counts appended bytes towards the next checkpoint and snapshot. */
  took (bytes: number): void {
    this.#bytesSinceCheckpoint += bytes
    this.#bytesSinceSnapshot += bytes
    this.#options.tiering.archiver?.space.took(bytes)
    if (this.#bytesSinceSnapshot >= snapshotBytes) this.#takeRoutineSnapshot()
  }

  /** Called when the log is truncated. Discards the unsaved snapshot, which may cover batches that are now gone. */
  truncated (): void {
    this.#snapshot = undefined
  }

  /** Takes a snapshot if the Raft membership has changed, because retention may delete the change from the log. */
  noteGroup (): void {
    if (this.#replica.state.configurations.version !== this.#snapshotVersion) this.#takeSnapshot()
  }

  /** Schedules maintenance if the log has grown or other work is waiting, such as recovery from a disk failure. */
  watchLog (out: Outbox, now: number): void {
    const { log } = this.#replica
    if (log.logEndOffset !== this.#endSeen) {
      this.#endSeen = log.logEndOffset
      this.#written = true
      this.#options.quota.logEnded(this.#endSeen, now)
    }
    if (this.#isScheduled) return
    const isWaiting = log.needsMaintenance || this.#deletions.isWaiting || this.#canSaveSnapshot() ||
      this.#isDeletedUnsaved() || this.#mayFreeArchived() || this.#options.tableMemory?.wantsRoll(log) === true
    if (this.#written || isWaiting || this.#pending.needsMaintenance || this.#compaction.isPreparing) {
      this.#schedule(out, now)
    }
  }

  /**
   * Sets the maintenance timer. An idle partition has none: the first append after a pause starts the timer, and it
   * stops one round after the last append.
   */
  #schedule (out: Outbox, now: number): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    const { flush, flushIntervalMs } = this.#options.limits()
    const isExact = flush === 'interval' || flushIntervalMs < maintenanceMs
    out.timer(isExact ? Math.min(maintenanceMs, flushIntervalMs) : maintenanceMs - now % gridMs, maintenanceDue)
  }

  #runRound (out: Outbox, now: number): void {
    const { log } = this.#replica
    this.#isScheduled = false
    this.#noteSaved()
    const due = now - this.#checkpointedAt > maintenanceMs - gridMs
    if (due && this.#pending.needsMaintenance) {
      if (this.#pending.needsPromptRetention) this.#removeFiles(out, now)
      else this.#pending.releaseFiles(out, this.#compaction.isActive)
    }
    if (due && this.#options.tableMemory?.admitRoll(log) === true) log.endSegment(out)
    log.maintain(now, out, this.#pending.needsSync)
    if (due) {
      this.#checkpointedAt = now
      this.#compaction.step(out, now)
      this.#options.tiering.step(out, now)
      if (this.#mayFreeArchived()) this.#removeFiles(out, now)
      const needsSnapshot = this.#isDeletedUnsaved() || this.#compaction.needsSnapshot
      if (needsSnapshot && this.#snapshot === undefined) this.#takeSnapshot()
      if (this.#isDeletedUnsaved() && !this.#written && !this.#canSaveSnapshot()) this.#takeCommittedSnapshot()
      this.#requestCheckpoint(out, now)
      this.#fileAborted(out)
      this.#pending.checkSpace(out, now)
    }
    const again = this.#written || !due
    this.#written = false
    this.#deletions.move(out)
    if (again) this.#schedule(out, now)
    else this.watchLog(out, now)
  }

  #requestCheckpoint (out: Outbox, now: number): void {
    const { log } = this.#replica
    if (this.#canSaveSnapshot() || this.#bytesSinceCheckpoint >= promptCheckpointBytes) return this.#checkpoint(out)
    // After a crash, the journal restores the newest writes, so they need no checkpoint to prove that they existed.
    if (this.#written && log.isJournaled && ++this.#journaledRounds % journaledRounds !== 0) return
    if (!log.needsCheckpoint) return
    if (log.tryQuickCheckpoint(out, now)) this.#bytesSinceCheckpoint = 0
    else if (!this.#awaitsCheckpoint) this.#queueCheckpoint(out, now)
  }

  #queueCheckpoint (out: Outbox, now: number): void {
    const waitMs = this.#options.checkpoints?.reserve(now) ?? 0
    if (waitMs === 0) return this.#checkpoint(out)
    this.#awaitsCheckpoint = true
    out.timer(waitMs, checkpointDue)
  }

  #checkpoint (out: Outbox): void {
    this.#bytesSinceCheckpoint = 0
    this.#replica.log.checkpoint(out, this.#takeSavableSnapshot())
  }

  #fileAborted (out: Outbox): void {
    const { transactions } = this.#options.state
    if (transactions !== undefined) fileAborted(transactions, this.#replica.log, out)
  }

  /**
   * How far retention may move the log start. On a full disk it passes the snapshot, because only a snapshot that
   * deleted segments wait for may use the reserve.
   */
  #deletableEnd (): number {
    const { log } = this.#replica
    return log.rejection === 'full' || log.lacksSnapshotSpace ? Infinity : log.snapshotOffset
  }

  /** Archived files go as soon as a snapshot covers them, because a small disk could fill before the next check. */
  #mayFreeArchived (): boolean {
    return this.#options.state.archive?.hasExtents === true && this.#replica.log.snapshotOffset > this.#retainedWith
  }

  /** Allows the log to remove the files that the saved snapshot covers. */
  #noteSaved (): void {
    this.#options.state.savedEnd = this.#replica.log.snapshotOffset
  }

  /**
   * Whether deleted segments are waiting for a snapshot. Their files must stay until a snapshot has saved the state
   * built from those files: producers, transactions and the deduplication table.
   */
  #isDeletedUnsaved (): boolean {
    const { log } = this.#replica
    const savedEnd = Math.min(this.#options.state.savedEnd, log.snapshotOffset)
    return log.logStartOffset > savedEnd && log.readableSegments[0]!.base > savedEnd
  }

  #takeRoutineSnapshot (): void {
    const { tableMemory, state } = this.#options
    // Do not replace a snapshot that still waits for its commit, or under constant load none might ever be saved.
    if (this.#snapshot === undefined && tableMemory?.admitSnapshot(state) !== false) this.#takeSnapshot()
  }

  /** Captures the state at the log end offset. The snapshot is saved once that offset is committed. */
  #takeSnapshot (): void {
    this.#bytesSinceSnapshot = 0
    this.#snapshotVersion = this.#replica.state.configurations.version
    this.#snapshot = { offset: this.#replica.log.logEndOffset, bytes: this.#replica.state.snapshot() }
  }

  /** Captures the state without the log's uncommitted end, which may never commit while disks are full. */
  #takeCommittedSnapshot (): void {
    const { log, highWatermark, state } = this.#replica
    const offset = Math.min(highWatermark, log.durableEndOffset) as Offset
    this.#snapshot = { offset, bytes: state.snapshot(offset, undefined, this.#options.state.snapshotAt(offset)) }
  }

  /** Whether the batches that the snapshot covers are durable and committed, and so will not be truncated. */
  #canSaveSnapshot (): boolean {
    const { log, highWatermark } = this.#replica
    return this.#snapshot !== undefined && this.#snapshot.offset <= log.durableEndOffset &&
      this.#snapshot.offset <= highWatermark && !log.damage.distrustsState
  }

  /** Hands over the unsaved snapshot if it can be saved now. A restart replays the log only from the snapshot on. */
  #takeSavableSnapshot (): Snapshot | undefined {
    if (!this.#canSaveSnapshot()) return undefined
    const snapshot = this.#snapshot
    this.#snapshot = undefined
    return snapshot
  }

  /** Returns the offset where recent batches begin. They may still be retried, so their producers must not expire. */
  #recentFrom (now: number): number {
    this.#recent.untilMs ??= now + retentionTiming.firstRetryPeriodMs
    const { nextFrom, untilMs } = this.#recent
    if (now >= untilMs) this.#recent = { from: nextFrom, nextFrom: this.#endSeen, untilMs: now + retryPeriodMs }
    return this.#recent.from
  }

  /** Expires old segments and producer state. Returns false if a segment must stay until a snapshot covers it. */
  #applyRetention (out: Outbox, now: number, recentFrom = this.#recentFrom(now)): boolean {
    const { state, check, quota, unread, wallMs } = this.#options
    check.readClock(now)
    state.producers.expire(expiryMsOf(this.#options, now, producerIdleMsMax) - producerIdleMsMax, recentFrom)
    quota.trim(now)
    state.dedup?.expire(expiryMsOf(this.#options, now, state.dedup.ttlMs))
    const { log } = this.#replica
    state.transactions?.forgetBefore(log.logStartOffset)
    this.#fileAborted(out)
    this.#pending.checkSpace(out, now)
    this.#pending.shrink(out)
    this.#options.tiering.step(out, now)
    unread.check(() => state.archive?.hasExtents === true || this.#mayHaveExpired(now), wallMs(now), out)
    const isCovered = this.#removeFiles(out, now)
    this.#compaction.check(out, now)
    this.watchLog(out, now)
    return isCovered
  }

  /** Returns how long the unread records from this offset on are kept, or undefined if their age does not matter. */
  expiryFrom (offset: number, now: number): RecordsExpiry | undefined {
    const { retentionMs, retryGroup } = this.#options.limits()
    if (retentionMs < 0 || retryGroup !== undefined) return undefined
    const wallMs = this.#options.wallMs(now)
    const segment = this.#replica.log.segments.findLast(({ base }) => base <= offset)
    const writtenMs = segment === undefined
      ? this.#options.state.archive?.known.rows.find(({ end }) => end > offset)?.newestMs ?? 0
      : segment.writtenMs === undefined
      ? Math.max(segment.firstMs, segment.maxTimestamp ?? 0)
      : youngestMs(segment, wallMs)
    return {
      expiredMs: Math.max(0, Math.ceil(wallMs - retentionMs)),
      writtenMs: Math.floor(Math.min(writtenMs, wallMs))
    }
  }

  get isRetentionPaused (): boolean {
    return this.#options.guard?.isPaused === true
  }

  /** Whether retention may delete records at once. Otherwise it does so when the settings have been confirmed. */
  mayExpire (out: Outbox, now: number): boolean {
    const { guard, tiering } = this.#options
    if (guard === undefined) return true
    const { log } = this.#replica
    const isDue = tiering.archiver?.hasExpiredExtents(now) === true || tiering.archiver?.checks.isWaiting === true ||
      this.#mayHaveExpired(now)
    return guard.request(isDue, log.rejection === 'full' || this.#pending.needsPromptRetention, out, now)
  }

  #mayHaveExpired (now: number): boolean {
    const { log } = this.#replica
    return log.mayHaveExpired({
      local: this.#options.tiering.localRetention(now),
      wallMs: this.#options.wallMs(now),
      expiryMs: this.#logExpiryMs(now),
      limit: Math.min(this.#deletableEnd(), log.highWatermark) as Offset,
      hiddenBytes: this.#pending.hiddenBytes
    })
  }

  #logExpiryMs (now: number): number {
    if (this.#options.isDateEstimated?.() === true) this.#replica.log.dateSegments(this.#options.wallMs(now))
    const { retentionMs } = this.#options.tiering.localRetention(now) ?? this.#replica.log.config
    return expiryMsOf(this.#options, now, retentionMs)
  }

  /** Applies retention between its periodic checks. */
  removeFiles (out: Outbox, now: number, isConfirmed = false): void {
    this.#removeFiles(out, now, isConfirmed)
    this.watchLog(out, now)
  }

  /** Deletes the segments that are no longer needed. Returns false if one must first be covered by a snapshot. */
  #removeFiles (out: Outbox, now: number, isConfirmed = false): boolean {
    const { log } = this.#replica
    this.#pending.releaseFiles(out, this.#compaction.isActive)
    const neededFrom = this.#replica.state.neededFrom(log.snapshotOffset)
    this.#noteSaved()
    this.#retainedWith = log.snapshotOffset
    const { tiering, unread, wallMs } = this.#options
    const mayExpire = isConfirmed || this.mayExpire(out, now)
    if (mayExpire) tiering.archiver?.expire(out, now)
    if (isConfirmed) tiering.archiver?.checks.confirmed(out)
    const local = tiering.localRetention(now)
    const limit = mayExpire ? Math.min(this.#deletableEnd(), local === undefined ? unread.start : Infinity) : 0
    const expiryMs = this.#logExpiryMs(now)
    log.applyRetention(wallMs(now), out, limit, this.#pending.hiddenBytes, expiryMs, local)
    const [first, second = first] = log.readableSegments
    const isCovered = neededFrom === Infinity && second!.base <= log.snapshotOffset
    if (!isCovered) this.#takeRoutineSnapshot()
    return isCovered
  }

  checkInvariants (logEnd: number): void {
    assert(this.#isScheduled || !this.#written, 'a round of maintenance follows every append')
    assert((this.#snapshot?.offset ?? 0) <= logEnd, 'an unsaved snapshot covers only batches that are in the log')
  }
}

/**
 * Returns an upper bound on the bytes after the last snapshot, which a startup replays. They count towards the size
 * that triggers the next snapshot, so that repeated crashes do not make each startup longer.
 */
function bytesBehindSnapshot ({ segments, snapshotOffset, logEndOffset }: Log): number {
  return segments
    .filter((_, index) => (segments[index + 1]?.base ?? logEndOffset) > snapshotOffset)
    .reduce((bytes, { size }) => bytes + size, 0)
}
