/**
 * The log of one partition, which is also its Raft log. Batches are appended in memory and written to disk in groups. A
 * read returns a plan, which says where in memory or in the files the batches are.
 *
 * ```
 *  logStartOffset ….… durableEndOffset ….… logEndOffset
 *        [ on disk as `flush` promises ][ in memory, in flight ]
 * ```
 * The log never waits for I/O. It hands the work to the actor runtime as a task (an `Effect`), and gets the completion
 * through {@link Log.handle}. {@link LogWriter} changes the log's end, and this class does the rest: checkpoints,
 * snapshots, the log start, retention and compaction.
 */
import type { EffectSink } from '../../base/effect.ts'
import type { Offset, Term } from '../../base/ids.ts'
import { assert } from '../../base/assert.ts'
import { crcOf, isHidden, nextOffsetOf } from '../../protocol/record/record-batch.ts'
import type { SegmentAborted } from './segments/aborted-files.ts'
import { Appender } from './writing/appender.ts'
import { ignoreDiskFull } from '../disk/disk.ts'
import { LogCompaction } from './compaction/log-compaction.ts'
import { SwapError } from './compaction/segment-swap.ts'
import type { LogConfig } from './log-config.ts'
import type { LogFiles } from './log-files.ts'
import { LogJobs } from './log-jobs.ts'
import {
  isWriterJob,
  type JobName,
  journalEnded,
  type LogEvent,
  type LogJobDone,
  type LogMessage,
  type LogRejection
} from './log-message.ts'
import { type LogOptions, type Opened, openFiles, salvageFiles } from './recovery/log-opening.ts'
import type { LogRestart } from './recovery/log-restart.ts'
import { DamagedSegments, type KnownDamage } from './repair/damaged-segments.ts'
import { SegmentRebuilds } from './repair/segment-rebuilds.ts'
import { LogStart } from './log-start.ts'
import { type LogReplay, walkLog } from './recovery/replay.ts'
import { ReadableLog } from './readable-log.ts'
import { type Expired, isDue, type LocalRetention, Retention, type RetentionMoment } from './segments/retention.ts'
import type { Segment } from './segments/segment.ts'
import type { LoneSyncs } from './writing/lone-syncs.ts'
import { copyBytesMax, LogWriter, type OnAppend } from './writing/log-writer.ts'
import type { ProducerStates, StorePart, SavedStore } from './recovery/state-snapshots.ts'
import { saveUnlogged, type UnloggedDeletions } from './recovery/unlogged-deletions.ts'

export { defaultLogConfig, type FlushMode, type LogConfig } from './log-config.ts'
export type { LogEvent, LogMessage, LogRejection } from './log-message.ts'
export type { LogOptions } from './recovery/log-opening.ts'
export type { ReadPlan } from './reading/read-plan.ts'
export type { LogReplay } from './recovery/replay.ts'
export { spaceBytesMin } from './writing/log-writer.ts'
export type OpenedLog = Opened<Log>

/** A smaller log waits for space, because a reset might free too little to create its new files. */
const shrunkBytesMin = 1 << 20

export class Log extends ReadableLog {
  readonly compaction: LogCompaction
  readonly damage: DamagedSegments
  readonly rebuilds: SegmentRebuilds
  /** What {@link saveUnlogged} has made durable. */
  unlogged: UnloggedDeletions
  /** Whether its opening has created it. */
  isNew = false
  readonly #options: LogOptions
  readonly #files: LogFiles
  readonly #jobs = new LogJobs()
  readonly #writer: LogWriter
  readonly #start: LogStart
  readonly #retention: Retention
  /** After a failure, the next attempt waits for {@link maintain}. */
  #hasUnloggedFailed = false

  private constructor (options: LogOptions, files: LogFiles, logStartOffset: Offset, damage: KnownDamage) {
    super(options.directory, files, new Appender(options.pool))
    this.#options = options
    this.#files = files
    this.#writer = new LogWriter(options, files, this.appender, this.#jobs)
    this.#start = new LogStart(files, this.#jobs, logStartOffset)
    this.#retention = new Retention(options, files, this.#jobs)
    this.damage = new DamagedSegments(options, files, damage)
    const rewritten = {
      files,
      damage: this.damage,
      jobs: this.#jobs,
      start: this.#start,
      appender: this.appender,
      config: () => this.config,
      canSave: () => this.#writer.canSave && this.rejection !== 'truncating' && this.rejection !== 'closed'
    }
    this.compaction = new LogCompaction(options, rewritten)
    this.rebuilds = new SegmentRebuilds(options, rewritten)
  }

  /**
   * Recovers the log in `options.directory`, or creates a new one.
   *
   * @throws if I/O fails. Damage is returned as a result instead.
   */
  static async open (options: LogOptions, replay?: LogReplay): Promise<OpenedLog> {
    const opened = await openFiles(options, replay)
    if ('damage' in opened) return { state: 'damaged', damage: opened.damage }
    const { files, recovered } = opened
    const log = new Log(options, files, recovered.logStartOffset, opened.knownDamage)
    log.unlogged = opened.unlogged
    log.isNew = recovered.isNew === true
    return {
      state: 'ready',
      log,
      relaxed: recovered.checkpoint?.state.ordered === false,
      scannedBytes: recovered.scannedBytes,
      cutBytes: recovered.cutBytes
    }
  }

  get logStartOffset (): Offset {
    return this.#start.offset
  }

  /**
   * The requested log start offset, which takes effect once it is durable. A truncation before then lowers it to the
   * new log end.
   */
  get wantedStartOffset (): Offset {
    return this.#files.startOffset
  }

  /** The offset of the next append. Unwritten batches count too. */
  get logEndOffset (): Offset {
    return this.#writer.endOffset
  }

  /** The checksum of the last batch; -1 after the log was opened or cut, until it is known again. */
  get lastCrc (): number {
    return this.#writer.lastCrc
  }
  set lastCrc (crc: number) {
    this.#writer.lastCrc = crc
  }

  /** Reads {@link lastCrc} from the file, if it is unknown and the last batch is committed and written. */
  findLastCrc (out: EffectSink): void {
    const end = this.logEndOffset
    const isWanted = (): boolean =>
      this.lastCrc < 0 && end === this.logEndOffset && end === this.highWatermark && end === this.durableEndOffset
    const visit = (batch: Uint8Array): void => {
      if (isWanted() && nextOffsetOf(batch, 0) === end) this.lastCrc = crcOf(batch, 0)
    }
    const read = async (): Promise<void> => {
      if (isWanted()) {
        await walkLog(this.#options.disk, this.directory, [...this.segments], end - 1 as Offset, visit, end)
      }
    }
    // After a failure, the checksum merely stays unknown.
    const run = (): void => {
      this.#files.closed.run(read).catch(() => {})
    }
    if (isWanted()) out.effect({ run })
  }

  /** The number of bytes that are appended but not yet durable. */
  get unflushedBytes (): number {
    return this.#writer.unflushedBytes
  }

  /** The memory of the indexes that {@link endSegment} would free; 0 if waiting batches will free it anyway. */
  get indexBytes (): number {
    const { writing } = this.#files
    const active = this.segments.at(-1)
    if (writing.size === 0 || (active !== writing && active?.size !== 0)) return 0
    return (writing.index?.memoryBytes ?? 0) + (writing.timeIndex?.memoryBytes ?? 0)
  }

  /** The reason why appends are rejected, or undefined. Check it before every append. */
  get rejection (): LogRejection | undefined {
    return this.#writer.rejection
  }

  /** Whether the log needs {@link maintain} to be called, to recover from a failure, retry a step or sync. */
  get needsMaintenance (): boolean {
    const { flush, isSynced } = this.#files
    return this.rejection !== undefined || this.#start.needsRetry || (flush !== 'always' && !isSynced)
  }

  /** Whether a background job is in flight, such as a roll, a removal or a checkpoint. */
  get isWorking (): boolean {
    return this.#jobs.areInFlight
  }

  /** The last disk error, for use in diagnostic messages. */
  get failure (): unknown {
    return this.#files.failure
  }

  /** Lets synced writes run on this thread when `loneSyncs` allows it. */
  useLoneSyncs (loneSyncs: LoneSyncs): void {
    this.#writer.group.loneSyncs = loneSyncs
  }

  get onAppend (): OnAppend | undefined {
    return this.#writer.onAppend
  }
  set onAppend (onAppend: OnAppend | undefined) {
    this.#writer.onAppend = onAppend
  }

  get config (): LogConfig {
    return this.#writer.config
  }

  /**
   * Applies new settings immediately, with one exception: a change of the flush mode away from `always` takes effect
   * only after the next {@link maintain} has recorded it durably.
   */
  configure (config: LogConfig): void {
    this.#writer.config = config
    this.#files.changeFlush(config.flush)
  }

  advanceHighWatermark (offset: Offset): void {
    assert(offset <= this.logEndOffset, 'the high watermark is in the log')
    if (offset > this.#files.highWatermark) this.#files.highWatermark = offset
  }

  /**
   * Copies a valid batch to the end of the log, and stamps the copy with its offset and `term`. The caller must check
   * `rejection` first. It must also limit `unflushedBytes`, because the log never rejects an append for lack of memory.
   *
   * @param lastOffsetDelta  the batch's last offset minus its first; 0 or more
   * @param maxTimestamp     the batch's largest timestamp; -1 if it has none
   * @param lender           if set, the write is queued here at once, and `batch` must not change until that has run
   * @returns the batch's base offset
   */
  append (batch: Uint8Array, term: Term, lastOffsetDelta: number, maxTimestamp: number, lender?: EffectSink): Offset {
    const base = this.#writer.append(batch, term, lastOffsetDelta, maxTimestamp, lender)
    if (isHidden(batch, 0)) this.noteHidden(base, this.logEndOffset)
    else this.spans.append(base, this.logEndOffset, batch.length)
    return base
  }

  /**
   * Requires a sync before the batches appended so far count as durable, whatever the flush mode. Use it for the few
   * log entries that Raft must never lose.
   */
  syncAppended (): void {
    this.#writer.syncAppended()
  }

  /**
   * Directs further appends to a new segment. Its file is created when its first batches are written, or now if nothing
   * is waiting to be written. A full disk allows that too, so that the old segment can be deleted.
   */
  endSegment (out: EffectSink): void {
    this.#writer.endSegment(out)
  }

  /**
   * Starts writing the unwritten batches. If a write is already in flight, its completion starts the next one instead.
   */
  flush (out: EffectSink): void {
    this.#writer.flush(out)
  }

  /** Handles the completion of one of this log's writes or background jobs, and may start the next write. */
  handle (message: LogMessage, out: EffectSink): LogEvent {
    if (message.kind === 'log-written') return this.#writer.handleWritten(out)
    if (message.kind === journalEnded.kind) {
      this.#writer.maybeClearDirty(out)
      return 'none'
    }
    const { job, error, value } = message as LogJobDone
    this.#jobs.ended(job)
    if (error !== undefined) this.#files.failure = error
    const event = this.#handleJob(job, error, value, out)
    return this.#writer.resume(out) ?? event
  }

  #handleJob (job: JobName, error: unknown, value: unknown, out: EffectSink): LogEvent {
    switch (job) {
      case 'restart': {
        const event = this.#writer.handleJob(job, error, value, out)
        if (event === 'truncated') this.#start.offset = this.#files.startOffset
        return event
      }
      case 'relax':
        if (error === undefined) this.#files.leftAlways(this.config.flush)
        return 'none'
      case 'retention':
        if (error === undefined) {
          this.#removeExpired(this.#retention.expired(this.config, value as RetentionMoment), out)
        }
        return 'none'
      case 'move-start':
        if (error !== undefined) return 'none'
        this.#start.moved(value as Offset, this.#writer.canSave, out)
        return 'start-moved'
      case 'remove':
        if (error !== undefined) this.#start.notRemoved(value as Segment[])
        return 'none'
      case 'unlogged':
        if (error === undefined) this.unlogged = value as UnloggedDeletions
        else this.#hasUnloggedFailed = true
        return 'none'
      case 'swap-rebuilt':
        return error instanceof SwapError ? this.#writer.break() : 'none'
      case 'checkpoint':
      case 'aborted':
      case 'rows':
        return 'none'
      default: {
        if (isWriterJob(job)) return this.#writer.handleJob(job, error, value, out)
        const event = this.compaction.handle(job, error, value, out)
        return event === 'broken' ? this.#writer.break() : event
      }
    }
  }

  /**
   * Removes everything at and after `offset`, on a follower whose log conflicts with the leader's. Appends are rejected
   * until the event 'truncated'. If the disk fails meanwhile, the event is 'cut' instead, and the truncation must be
   * requested again. A full log stays full.
   *
   * @param offset  a batch boundary at or above the high watermark
   */
  truncate (offset: Offset, out: EffectSink): void {
    assert(offset >= this.highWatermark && offset <= this.logEndOffset, 'only what is not committed is truncated')
    assert(this.rejection === undefined || this.canShrink, 'the log is writable')
    this.#writer.truncate(offset, out)
  }

  /**
   * Discards the whole log and starts an empty one at `restart.offset`. A follower does this when the leader no longer
   * has the batches that the follower lacks. Appends are rejected until the event 'truncated'. If the disk fails or is
   * full before the restart has begun, the event is 'cut' instead.
   */
  restart (restart: LogRestart, out: EffectSink): void {
    assert(restart.offset > this.logStartOffset, "the log's start never decreases")
    assert(this.canRestart(0), 'the log accepts a reset')
    this.compaction.stop()
    this.#writer.restart(restart, out, this.rejection === 'full' ? this.#options.borrowingDisk : undefined)
  }

  /**
   * Whether the log is full, but accepts a truncation or a reset now. It may need one to free its space, because it
   * cannot store the entries that would let it delete its files.
   */
  get canShrink (): boolean {
    return this.rejection === 'full' && this.#writer.isIdle &&
      (this.config.archive?.isEnabled === true || this.bytes >= shrunkBytesMin)
  }

  /** On a full disk, a reset must free more than the snapshot takes. */
  canRestart (snapshotBytes: number): boolean {
    if (this.rejection !== 'full') return this.rejection === undefined
    return this.canShrink && this.bytes > 4 * snapshotBytes
  }

  /**
   * Runs the periodic work: the syncs of flush modes `interval` and `os`, the check whether a full disk has space
   * again, and retries. Call it about every 100 ms. With `mustSync` it starts to sync any unsynced data now.
   */
  maintain (nowMs: number, out: EffectSink, mustSync = false): void {
    if (this.rejection === 'broken') return
    const files = this.#files
    this.#hasUnloggedFailed = false
    this.spans.expire()
    this.#start.retry(this.#writer.canSave, out)
    this.#writer.maybeClearDirty(out)
    if (files.leavingAlways && files.dirtyMarker === undefined && this.#writer.canSave && !this.#jobs.has('relax')) {
      this.#jobs.start('relax', out, () => files.relax())
    }
    this.#writer.maintain(nowMs, out, mustSync)
  }

  /** Whether the log's small writes become durable through its thread's journal. */
  get isJournaled (): boolean {
    return this.#files.dirtyMarker !== undefined
  }

  get needsCheckpoint (): boolean {
    return this.#writer.canSave && this.#files.hasChanges
  }

  /**
   * Writes a checkpoint on this thread if that takes one plain write, and the log's batches are written that way too.
   * @returns false if it takes {@link checkpoint}, which costs several times as much
   */
  tryQuickCheckpoint (out: EffectSink, nowMs: number): boolean {
    const { group } = this.#writer
    if (this.isWorking || !group.writesOnThread(nowMs) || !this.#files.canCheckpointNow) return false
    out.effect({ run: () => group.writeCheckpoint() })
    return true
  }

  /**
   * Writes a checkpoint if its content has changed. Call it at most once a second.
   *
   * @param states  the owner's producer states, to be saved as a snapshot
   */
  checkpoint (out: EffectSink, states?: ProducerStates): void {
    if (!this.#writer.canSave || this.#jobs.has('checkpoint') || (states === undefined && !this.#files.hasChanges)) {
      return
    }
    this.#jobs.start('checkpoint', out, () => this.#files.checkpoint(states, this.#options.borrowingDisk))
  }

  async freeBytes (): Promise<number> {
    return await this.#files.freeBytes()
  }

  get isSavingStore (): boolean {
    return this.#jobs.has('rows')
  }

  /** Whether a truncation, a reset, a repair or the closing of the log waits for its background jobs. */
  get awaitsJobs (): boolean {
    return this.#jobs.areAwaited
  }

  /** Saves a snapshot of the pending messages. Its offset must be committed and durable. Failing only slows startup. */
  saveStore (part: StorePart, out: EffectSink): void {
    if (this.#writer.canSave && !this.#jobs.has('rows') && !this.damage.distrustsState) {
      this.#jobs.start('rows', out, () => this.#files.saveStore(part))
    }
  }

  /**
   * Writes the `.aborted` files of closed segments. {@link Segment.hasAborted} shows which were written; call again
   * after a failure.
   */
  saveAborted (files: readonly SegmentAborted[], out: EffectSink): void {
    if (this.#writer.canSave && !this.#jobs.has('aborted')) {
      this.#jobs.start('aborted', out, () => this.#files.closed.saveAborted(files))
    }
  }

  /** Call it again until {@link unlogged} has this value. */
  saveUnlogged (ends: UnloggedDeletions, out: EffectSink): void {
    if (ends === this.unlogged || this.#hasUnloggedFailed || !this.#writer.canSave || this.#jobs.has('unlogged')) return
    const { disk, borrowingDisk = disk } = this.#options
    this.#jobs.start('unlogged', out, () => saveUnlogged(borrowingDisk, this.directory, ends).then(() => ends))
  }

  /** Waits for the background jobs, and saves a snapshot of the pending messages. Call it before {@link close}. */
  async saveLastStore (part: StorePart): Promise<void> {
    this.compaction.stop()
    await this.#jobs.settled('all')
    if (this.#writer.canSave && !this.damage.distrustsState) await this.#files.saveStore(part).catch(ignoreDiskFull)
  }

  /** Returns the newest valid snapshot of the table of pending messages; undefined if there is none. */
  async newestStore (): Promise<SavedStore | undefined> {
    return await this.#files.newestStore()
  }

  /**
   * Advances the log start to `offset`, which is at most the high watermark, and removes the whole segments below it.
   * The event 'start-moved' follows.
   */
  deleteBefore (offset: Offset, out: EffectSink): void {
    assert(offset <= this.highWatermark, 'only what is committed is deleted')
    this.#start.move(offset, this.#writer.canSave, out)
  }

  /**
   * Starts a new segment if the active one is too old, and removes the expired segments below `limit`.
   * @param hiddenBytes  the number of bytes after the log start that clients cannot read. They do not count towards the
   *   size limit, so that they displace no readable data.
   * @param expiryMs  the date from which the time limit counts back
   */
  applyRetention (
    wallMs: number,
    out: EffectSink,
    limit = Infinity,
    hiddenBytes = 0,
    expiryMs = wallMs,
    local?: LocalRetention
  ): void {
    this.#start.release(out)
    const active = this.segments.at(-1)!
    const isRemoved = this.skipHidden(this.#retention.leaderStart) >= this.logEndOffset
    if (this.#writer.isIdle && active.size > 0 && isDue(active, this.config, wallMs, isRemoved)) this.endSegment(out)
    const moment = { wallMs, expiryMs, limit: Math.min(limit, this.highWatermark) as Offset, hiddenBytes, local }
    this.#removeExpired(this.#retention.check(this.config, moment, out), out)
  }

  /** Lets the segments below the leader's files expire by their timestamps, however recently they were copied. */
  noteLeaderStart (offset: number): void {
    this.#retention.leaderStart = offset
  }

  /** While the machine gives files too early a time, call this before each use of the segments' ages. */
  dateSegments (wallMs: number): void {
    this.#retention.dateSegments(wallMs)
  }

  /** Whether {@link applyRetention} would remove a segment, or must read timestamps to tell. */
  mayHaveExpired (moment: RetentionMoment): boolean {
    return this.#retention.mayHaveExpired(this.config, moment)
  }

  /** Reports what retention has removed from the archive, in the same way as the log's own segments. */
  reportExpired (expired: Expired): void {
    this.#options.onExpired?.(expired, this.config)
  }

  #removeExpired (below: Offset | undefined, out: EffectSink): void {
    if (below !== undefined) this.deleteBefore(below, out)
  }

  checkInvariants (): void {
    // Nothing uses a log that is broken or closed, and a reset replaces the state of the files step by step.
    if (this.rejection === 'broken' || this.rejection === 'closed' || this.#jobs.has('restart')) return
    assert(this.firstOffset <= this.logStartOffset, 'the files reach back to the log start')
    assert(this.logStartOffset <= this.wantedStartOffset, 'the log start never decreases')
    assert(this.highWatermark <= this.logEndOffset, 'the high watermark is in the log')
    this.#files.checkInvariants(this.logEndOffset)
    this.#writer.checkInvariants()
  }

  /** Closes a log that was opened but never used, and leaves its checkpoint as it is. */
  async abandon (): Promise<void> {
    await this.#files.close(false, undefined)
  }

  /**
   * Waits for running work, syncs, writes the indexes and the checkpoint, and releases files and memory. Batches that
   * were appended but not flushed are dropped, which is safe because they were never acknowledged. Call this once,
   * after the last call of `handle`.
   *
   * @param snapshot  the owner's producer states, if they cover exactly the written batches
   * @throws if the disk fails, and always if a batch that was reported as durable is not on disk
   */
  async close (snapshot?: Uint8Array): Promise<void> {
    const { isSound } = this.#writer
    const willReopen = this.rejection === 'broken'
    this.compaction.stop()
    await this.#writer.close()
    await this.#jobs.settled('all')
    await this.compaction.close()
    this.appender.clear()
    const files = this.#files
    await files.close(isSound, snapshot).catch((error: unknown) => {
      if (files.isSynced) throw error
    })
    if (willReopen && !files.isSynced && this.unsyncedBytes > copyBytesMax) throw files.failure
    if (!files.isSynced) await salvageFiles({ ...this.#options, config: this.config })
  }
}
