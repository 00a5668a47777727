/**
 * Changes the end of a log: appends batches, writes and syncs them, starts new segments, truncates, and repairs the
 * newest file after a disk failure. {@link Log} documents the calls that it passes on.
 *
 * ```
 *           a failed write or sync                     the repair fails
 *   accepts ----------------------> full, sync-failed -----------------> broken
 *     ^ ^ |                                 |                              ^
 *     | | +-- truncate, restart --> truncating ---------- fails -----------+
 *     | +------------- done ------------+   |
 *     +------- repaired, and has space -----+
 * ```
 * One operation at a time uses the newest file, and batches appended meanwhile go into the next write. For writes, this
 * object itself is the `Effect`, so that no closure is allocated.
 */
import { assert } from '../../../base/assert.ts'
import type { Effect, EffectSink, Post } from '../../../base/effect.ts'
import type { Offset, Term } from '../../../base/ids.ts'
import { type Disk, isDiskFull } from '../../disk/disk.ts'
import { crcOf, isControl } from '../../../protocol/record/record-batch.ts'
import type { Journal } from '../journal/journal.ts'
import type { LogConfig } from '../log-config.ts'
import type { LogFiles } from '../log-files.ts'
import type { LogJobs, Work } from '../log-jobs.ts'
import { exclusiveJobs, journalEnded, type LogEvent, type LogRejection, type WriterJob } from '../log-message.ts'
import type { LogPoint } from '../recovery/checkpoint.ts'
import type { LogOptions } from '../recovery/log-opening.ts'
import type { LogRestart } from '../recovery/log-restart.ts'
import { segmentSpanMax } from '../segments/offset-index.ts'
import { Segment } from '../segments/segment.ts'
import type { Appender } from './appender.ts'
import { FailurePause } from './failure-pause.ts'
import { GroupWriter } from './group-writer.ts'
import { SyncSchedule } from './sync-schedule.ts'

/** After the disk was full, the log accepts appends again once this many bytes are free. */
export const spaceBytesMin = 4 << 20
/**
 * After a failed fsync, a segment file up to this size is repaired at once, by replacing it with a copy. A larger one
 * is repaired when the log is reopened, which copies less and has no time limit.
 */
export const copyBytesMax = 16 << 20

/**
 * Called with each appended batch and its future file position, so that the owner need not read it back from the log.
 * The bytes are valid only during the call.
 */
export type OnAppend = (batch: Uint8Array, offset: Offset, term: Term, segment: Offset, position: number) => void

export class LogWriter implements Effect {
  readonly group: GroupWriter
  config: LogConfig
  /** See {@link Log.lastCrc}. */
  lastCrc = -1
  readonly #appender: Appender
  readonly #files: LogFiles
  readonly #jobs: LogJobs
  readonly #pause = new FailurePause()
  readonly #syncSchedule = new SyncSchedule()
  /** The last segment, which receives appends. Its file may not exist yet. */
  #active: Segment
  #logEndOffset: Offset
  #unflushedBytes = 0
  #rejection: LogRejection | undefined
  /** The kind of operation that has exclusive use of the newest file. */
  #busy: 'no' | 'write' | 'job' = 'no'
  /** Set if a sync failed while the file was busy. The log discards its unsynced data once the file is free. */
  #cutWanted: LogRejection | undefined
  #truncateWanted: Offset | undefined
  /** A full log stays full. Otherwise new batches would take the freed bytes, and pin the old segment. */
  #rejectionBeforeTruncation: LogRejection | undefined
  #restartWanted: (() => Promise<boolean>) | undefined
  onAppend: OnAppend | undefined
  /**
   * A write that begins below this offset counts as durable only after a sync, in any flush mode; see
   * {@link Log.syncAppended}.
   */
  #syncedBelow = 0 as Offset

  constructor (options: LogOptions, files: LogFiles, appender: Appender, jobs: LogJobs) {
    this.config = options.config
    this.group = new GroupWriter(appender, files, options)
    this.#appender = appender
    this.#files = files
    this.#jobs = jobs
    this.#active = files.writing
    this.#logEndOffset = files.written.offset
  }

  get endOffset (): Offset {
    return this.#logEndOffset
  }

  get unflushedBytes (): number {
    return this.#unflushedBytes
  }

  get rejection (): LogRejection | undefined {
    return this.#rejection
  }

  /** Whether the newest file is free, and no batch waits for it. */
  get isIdle (): boolean {
    return this.#busy === 'no' && !this.#appender.hasUnwritten
  }

  /** Whether no failure or truncation leaves the state of the newest file unknown. */
  get isSound (): boolean {
    return this.#cutWanted === undefined && (this.#rejection === undefined || this.#rejection === 'full')
  }

  /** Whether a checkpoint may be written, because no job is in flight that changes what it would record. */
  get canSave (): boolean {
    return this.#rejection !== 'broken' && !this.#jobs.has('repair') && !this.#jobs.has('truncate') &&
      !this.#jobs.has('restart')
  }

  append (batch: Uint8Array, term: Term, lastOffsetDelta: number, maxTimestamp: number, lender?: EffectSink): Offset {
    assert(this.#rejection === undefined, 'the log accepts appends')
    const { segmentBytesMax, indexIntervalBytes } = this.config
    const { epochs } = this.#files
    const base = this.#logEndOffset
    const bytes = batch.length
    const end = base + lastOffsetDelta + 1 as Offset
    const { size } = this.#active
    if (size > 0 && (size + bytes > segmentBytesMax || end - this.#active.base > segmentSpanMax)) this.#addSegment()
    const segment = this.#active
    if (term !== epochs.lastTerm) epochs.assign(term, base)
    this.#appender.append(
      batch,
      segment.base,
      segment.size,
      base,
      term,
      end,
      lender !== undefined && this.#busy === 'no'
    )
    this.onAppend?.(batch, base, term, segment.base, segment.size)
    // Control batches have no timestamp for retention or for searches by time.
    segment.add(base, bytes, isControl(batch, 0) ? -1 : maxTimestamp, indexIntervalBytes)
    this.#logEndOffset = end
    this.lastCrc = crcOf(batch, 0)
    this.#unflushedBytes += bytes
    if (lender !== undefined) this.flush(lender)
    return base
  }

  syncAppended (): void {
    this.#syncedBelow = this.#logEndOffset
  }

  /** Directs further appends to a new segment, whose file is created when its first batches are written. */
  #addSegment (): void {
    this.#active = new Segment(this.#logEndOffset, 0)
    this.#files.segments.push(this.#active)
  }

  endSegment (out: EffectSink): void {
    if (this.#rejection !== undefined && this.#rejection !== 'full') return
    if (this.#active.size > 0) this.#addSegment()
    if (this.#active !== this.#files.writing && this.isIdle) {
      this.#startJob('roll', out, () => this.#files.roll())
    }
  }

  flush (out: EffectSink): void {
    if (this.#busy !== 'no' || !this.#appender.hasUnwritten || this.#rejection !== undefined) return
    this.#busy = 'write'
    out.effect(this)
  }

  /**
   * Writes one segment's buffered batches in a single write, after {@link flush} has scheduled it. If the log must
   * first start a new segment, sync, or register with the shared journal, this starts that step instead.
   */
  run (post: Post): void {
    const files = this.#files
    const sync = files.flush === 'always'
    if (this.#appender.unwrittenSegmentBase !== files.writing.base) this.#runJob('roll', post, () => files.roll())
    // The flush mode was changed to `always`, so the data written under the old mode is synced first.
    else if (sync && !files.isSynced && files.dirtyMarker === undefined) {
      this.#runJob('sync-first', post, () => files.sync())
    } else {
      const journal = this.group.journalToJoin()
      if (journal !== undefined) this.#markDirty(journal, post)
      else this.group.write(sync, this.config, this.#logEndOffset, post)
    }
    this.#appender.copyLent()
  }

  #markDirty (journal: Journal, post: Post): void {
    this.#runJob('take-ticket', post, () => this.#files.markDirty(journal, () => post(journalEnded)))
  }

  handleWritten (out: EffectSink): LogEvent {
    const error = this.group.takeError()
    this.#busy = 'no'
    if (error !== undefined) {
      this.#groupFailed(error)
      return this.#cut(isDiskFull(error) ? 'full' : 'sync-failed', out)
    }
    const isForced = this.#files.written.offset < this.#syncedBelow && !this.group.synced
    if (this.group.needsSync || (isForced && this.#cutWanted === undefined)) {
      this.#startJob('sync-group', out, () => this.#files.sync())
      return 'none'
    }
    this.#groupWritten(this.group.synced)
    if (this.#cutWanted !== undefined) return this.#cut(this.#cutWanted, out)
    this.#next(out)
    return 'durable'
  }

  #groupFailed (error: unknown): void {
    this.#appender.groupFailed()
    this.#files.failure = error
    // If a write that includes a sync fails, the file can no longer be trusted and must be replaced by a copy. A full
    // disk has no room for a copy, so there the file is only truncated, which frees the unwritten blocks.
    if (this.group.synced && !isDiskFull(error)) this.#files.distrust(error)
  }

  #groupWritten (synced: boolean): void {
    const { end, bytes } = this.group
    this.#appender.groupDone()
    this.#pause.written()
    this.#files.written = end
    this.#files.writing.writtenSize = end.segmentSize
    if (synced) this.#files.synced = end
    this.#unflushedBytes -= bytes
  }

  /** Handles the completion of a job that this writer has started. Call {@link resume} afterwards. */
  handleJob (job: WriterJob, error: unknown, value: unknown, out: EffectSink): LogEvent {
    if (exclusiveJobs.has(job)) this.#busy = 'no'
    switch (job) {
      case 'roll':
        if (error !== undefined) return this.#cut(isDiskFull(error) ? 'full' : 'sync-failed', out)
        this.group.rolled()
        return 'rolled'
      case 'sync-group':
        if (error !== undefined) {
          this.#appender.groupFailed()
          return this.#cut('sync-failed', out)
        }
        this.#groupWritten(true)
        return 'durable'
      case 'sync-first':
        return error === undefined ? 'durable' : this.#cut('sync-failed', out)
      case 'sync':
        return error === undefined ? 'none' : this.#cut('sync-failed', out)
      case 'return-ticket':
        return error === undefined ? 'none' : this.break()
      case 'clear':
      case 'repair':
        if (error !== undefined) return this.break()
        return this.#rejection === 'full' || this.#pause.repaired() ? 'none' : this.#accept()
      case 'resume':
        return this.#accept()
      case 'probe-space':
        return error === undefined && (value as number) >= spaceBytesMin && this.#rejection === 'full'
          ? this.#accept()
          : 'none'
      case 'restart':
        if (error !== undefined) return this.break()
        if (value === false) return this.#cut('full', out)
        this.#wasCut()
        // Cancel any repair that a failed sync requested meanwhile, because the reset has deleted the affected file.
        this.#rejection = this.#cutWanted = undefined
        return 'truncated'
      case 'truncate':
        if (error !== undefined) return this.break()
        if (value === undefined) return this.#cut('full', out)
        this.#files.truncated(value as LogPoint)
        this.#wasCut()
        this.#rejection = this.#rejectionBeforeTruncation
        return 'truncated'
      case 'take-ticket':
        return 'none'
    }
  }

  /**
   * Starts what has waited for the newest file, if that is free.
   * @returns the event of a cut that had to wait, which replaces that of the job that has just ended
   */
  resume (out: EffectSink): LogEvent | undefined {
    if (this.#busy !== 'no') return undefined
    if (this.#cutWanted !== undefined) return this.#cut(this.#cutWanted, out)
    this.#next(out)
    return undefined
  }

  /** Starts the next operation now that the file is free: a reset of the log, a truncation or a write. */
  #next (out: EffectSink): void {
    if (this.maybeClearDirty(out)) return
    const truncation = this.#truncateWanted
    const restart = this.#restartWanted
    if (restart !== undefined) {
      this.#restartWanted = undefined
      this.#appender.clear()
      this.#startJob('restart', out, async () => {
        await this.#jobs.settled('others')
        return await restart()
      })
    } else if (this.#files.isSuspect) {
      // A background sync has failed. Start another sync, which is bound to fail too and so triggers the repair.
      this.#startJob('sync-first', out, () => this.#files.sync())
    } else if (this.#files.flush !== 'always' && this.#files.writing.preallocatedEnd > 0) {
      this.#startJob('sync-first', out, () => this.#files.dropZeros())
    } else if (truncation !== undefined && truncation <= this.#files.written.offset) {
      this.#truncateWanted = undefined
      this.#appender.clear()
      this.#startJob('truncate', out, async () => {
        await this.#jobs.settled('others')
        return this.#files.truncate(truncation)
      })
    } else if (this.#appender.hasUnwritten && (this.#rejection === undefined || truncation !== undefined)) {
      this.#busy = 'write'
      out.effect(this)
    }
  }

  maybeClearDirty (out: EffectSink): boolean {
    if (this.#busy !== 'no' || !this.#files.mustClearDirty) return false
    this.#startJob('return-ticket', out, () => this.#files.clearDirty())
    return true
  }

  /** Handles a disk failure: discards the batches that were never reported as durable, and repairs the file. */
  #cut (reason: LogRejection, out: EffectSink): LogEvent {
    if (this.#rejection === 'broken') return 'none'
    const files = this.#files
    this.#rejection = reason
    if (this.#busy !== 'no') {
      this.#cutWanted = reason
      return 'none'
    }
    this.#cutWanted = this.#truncateWanted = this.#restartWanted = undefined
    const { isSuspect, isSynced, synced, dirtyMarker, writing, written } = files
    // A failed sync may also affect batches that were already acknowledged. In that case mark the log as broken,
    // because only a full recovery can restore them from the page cache or the journal.
    const needsRecovery = !isSynced || dirtyMarker !== undefined || synced.segmentBase !== writing.base
    if (isSuspect && (needsRecovery || writing.size > copyBytesMax)) return this.break()
    this.#appender.clear()
    files.cutTo(written)
    this.#wasCut()
    if (!isSuspect) this.#startJob('clear', out, () => files.clear())
    else {
      this.#startJob('repair', out, async () => {
        await this.#jobs.settled('others')
        await files.repair()
      })
    }
    return 'cut'
  }

  #wasCut (): void {
    this.#active = this.#files.writing
    this.#logEndOffset = this.#files.written.offset
    this.lastCrc = -1
    this.#syncedBelow = 0 as Offset
    this.#unflushedBytes = 0
  }

  #accept (): LogEvent {
    this.#rejection = undefined
    return 'ready'
  }

  /** Gives up: the owner must close and reopen the log. */
  break (): LogEvent {
    this.#rejection = 'broken'
    this.#busy = 'job'
    return 'broken'
  }

  truncate (offset: Offset, out: EffectSink): void {
    this.#rejectionBeforeTruncation = this.#rejection
    this.#rejection = 'truncating'
    this.#truncateWanted = offset
    if (this.#busy === 'no') this.#next(out)
  }

  /** @param borrowing  on a full disk, the disk that may use the reserve */
  restart (restart: LogRestart, out: EffectSink, borrowing?: Disk): void {
    this.#rejection = 'truncating'
    this.#restartWanted = () => this.#files.restart(restart, borrowing)
    if (this.#busy === 'no') this.#next(out)
  }

  maintain (nowMs: number, out: EffectSink, mustSync: boolean): void {
    const files = this.#files
    const isTime = this.#syncSchedule.isDue(files, this.config.flushIntervalMs, nowMs)
    if (this.#rejection === 'full' && this.#busy === 'no' && !this.#jobs.has('probe-space')) {
      this.#startJob('probe-space', out, () => files.freeBytes())
    } else if (this.#rejection === 'sync-failed' && this.#busy === 'no' && this.#pause.isOver(nowMs)) {
      this.#startJob('resume', out, async () => {})
    }
    const defersSyncs = files.flush !== 'always' || files.dirtyMarker !== undefined
    const isWanted = mustSync ? defersSyncs : isTime && this.#rejection !== 'full'
    if (!isWanted || !this.canSave || files.isSynced || this.#jobs.has('sync')) return
    this.#syncSchedule.began(nowMs)
    this.#startJob('sync', out, () => files.sync())
  }

  #startJob (job: WriterJob, out: EffectSink, work: Work): void {
    if (exclusiveJobs.has(job)) this.#busy = 'job'
    this.#jobs.start(job, out, work)
  }

  #runJob (job: WriterJob, post: Post, work: Work): void {
    this.#busy = 'job'
    this.#jobs.run(job, post, work)
  }

  checkInvariants (): void {
    const { segments, written } = this.#files
    const unwrittenBytes = segments.reduce((sum, { size, writtenSize }) => sum + size - writtenSize, 0)
    assert(this.#active === segments.at(-1), 'the last segment receives the appends')
    assert(this.#unflushedBytes === unwrittenBytes, 'the unflushed bytes are those that the files lack')
    assert((unwrittenBytes === 0) === (written.offset === this.#logEndOffset), 'every unwritten offset has bytes')
    // A truncation drops the buffer at its beginning, and the unwritten offsets at its end.
    this.#appender.checkInvariants(this.#jobs.has('truncate') ? 0 : unwrittenBytes)
    const running = [...exclusiveJobs].filter(job => this.#jobs.has(job))
    assert(running.length === (this.#busy === 'job' ? 1 : 0), 'one job at a time has the newest file')
    const isWaiting = (this.#cutWanted ?? this.#truncateWanted ?? this.#restartWanted) !== undefined
    assert(!isWaiting || this.#busy !== 'no', 'a cut, truncation or reset waits only while the file is in use')
  }

  /** Rejects further appends, and waits for the write in flight. */
  async close (): Promise<void> {
    this.#rejection = 'closed'
    await this.group.settled()
    if (this.#appender.groupTaken) {
      const error = this.group.takeError()
      if (error === undefined) this.#groupWritten(this.group.synced)
      else this.#groupFailed(error)
    }
  }
}
