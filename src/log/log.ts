/**
 * The log of one partition, which is its Raft log too: appended to in memory, written in groups, read by plans.
 *
 * ```
 *  logStartOffset ….… durableEndOffset ….… logEndOffset
 *        [ on disk as `flush` promises ][ in memory, in flight ]
 * ```
 * One group write is under way at a time; what is appended meanwhile forms the next group. The log is itself the effect that
 * writes a group, so a group costs no closure. Nothing here waits: work leaves as effects and comes back through {@link Log.handle}.
 */
import type { Effect, EffectSink, Post } from '../base/effect.ts'
import type { Offset, Term } from '../base/domain/ids.ts'
import { assert } from '../base/assert.ts'
import { isControl, isHidden } from '../record/record-batch.ts'
import type { SegmentAborted } from './aborted-files.ts'
import { Appender } from './appender.ts'
import type { LogPoint } from './checkpoint.ts'
import { isDiskFull } from '../disk/disk.ts'
import { GroupWriter } from './group-writer.ts'
import { HiddenRuns } from './hidden-runs.ts'
import type { LogConfig } from './log-config.ts'
import type { LogFiles, ProducerStates } from './log-files.ts'
import { LogJobs, type Work } from './log-jobs.ts'
import {
  exclusiveJobs,
  type JobName,
  type LogEvent,
  type LogJobDone,
  type LogMessage,
  type LogRejection
} from './log-message.ts'
import { type LogOptions, openFiles } from './log-opening.ts'
import type { LogRestart } from './log-restart.ts'
import { LogStart } from './log-start.ts'
import { segmentSpanMax } from './offset-index.ts'
import type { LogReplay } from './replay.ts'
import { ReadableLog } from './readable-log.ts'
import { isDue, Retention, type RetentionMoment } from './retention.ts'
import { Segment } from './segment.ts'
import type { LogDamage } from './recovery.ts'

export { defaultLogConfig, type FlushMode, type LogConfig } from './log-config.ts'
export type { LogEvent, LogMessage, LogRejection } from './log-message.ts'
export type { LogOptions } from './log-opening.ts'
export type { ReadPlan } from './read-plan.ts'
export type { LogReplay } from './replay.ts'

export type OpenedLog =
  {
    readonly state: 'ready'
    readonly log: Log
    /** It was not written under `always` all the time: a loss of power may have taken what was acknowledged. */
    readonly relaxed: boolean
    readonly scannedBytes: number
    readonly cutBytes: number
  } |
  /** Must not be served: see {@link LogDamage}. */
  { readonly state: 'damaged', readonly damage: LogDamage }

/** With less room than this a full disk counts as still full. */
const spaceBytesMin = 4 << 20

export class Log extends ReadableLog implements Effect {
  readonly #appender: Appender
  readonly #group: GroupWriter
  readonly #files: LogFiles
  readonly #jobs = new LogJobs()
  readonly #start: LogStart
  readonly #retention: Retention
  #config: LogConfig
  /** Where appends go: the last segment. Its file may not exist yet. */
  #active: Segment
  #logEndOffset: Offset
  readonly #hidden = new HiddenRuns()
  #unflushedBytes = 0
  #rejection: LogRejection | undefined
  /** What has the newest file for itself. */
  #busy: 'no' | 'write' | 'job' = 'no'
  /** A sync failed while something else had the file: the cut comes when that is over. */
  #cutWanted: LogRejection | undefined
  #truncateWanted: Offset | undefined
  #restartWanted: LogRestart | undefined
  #lastSyncMs = 0
  /** Told of each batch that is appended (borrowed), and where it will stand: who follows the log this way need not read it again. */
  onAppend: ((batch: Uint8Array, offset: Offset, term: Term, segment: Offset, position: number) => void) | undefined
  /** Below here a group counts as written only when it is on disk: see {@link syncAppended}. */
  #syncedBelow = 0 as Offset

  private constructor (options: LogOptions, files: LogFiles, logStartOffset: Offset) {
    super(options.directory, files, new Appender(options.pool))
    this.#config = options.config
    this.#files = files
    this.#appender = this.appender
    this.#group = new GroupWriter(this.#appender, options.clock, files.written, options.onGroup ?? (() => {}))
    this.#active = files.writing
    this.#start = new LogStart(files, this.#jobs, logStartOffset)
    this.#retention = new Retention(options, files, this.#jobs)
    this.#logEndOffset = files.written.offset
  }

  /**
   * Recovers the log in `options.directory`, or makes a new one.
   *
   * @throws on failing I/O; damage is not an error but an answer
   */
  static async open (options: LogOptions, replay?: LogReplay): Promise<OpenedLog> {
    const opened = await openFiles(options, replay)
    if ('damage' in opened) return { state: 'damaged', damage: opened.damage }
    const { files, recovered } = opened
    const log = new Log(options, files, recovered.logStartOffset)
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

  /** Where it is to start as soon as that is durable. A log that is cut before that forgets what lay behind its end. */
  get wantedStartOffset (): Offset {
    return this.#files.startOffset
  }

  /** The next offset; includes what is not yet written. */
  get logEndOffset (): Offset {
    return this.#logEndOffset
  }

  visibleEnd (endOffset: Offset): Offset {
    return this.#hidden.visibleEnd(endOffset)
  }

  /** Bytes appended and not yet durable. */
  get unflushedBytes (): number {
    return this.#unflushedBytes
  }

  /** Ask before every append. */
  get rejection (): LogRejection | undefined {
    return this.#rejection
  }

  /** Something waits that only {@link maintain} goes on with. */
  get needsMaintenance (): boolean {
    return this.#rejection !== undefined || this.#start.needsRetry
  }

  /** Slow work is under way: a new segment, files that go, a checkpoint. */
  get isWorking (): boolean {
    return this.#jobs.areInFlight
  }

  /** The last failure of the disk, for a log line. */
  get failure (): unknown {
    return this.#files.failure
  }

  get config (): LogConfig {
    return this.#config
  }

  /** Takes effect at once; only leaving `always` waits for the next {@link maintain}, which first notes that durably. */
  configure (config: LogConfig): void {
    this.#config = config
    this.#files.changeFlush(config.flush)
  }

  advanceHighWatermark (offset: Offset): void {
    assert(offset <= this.#logEndOffset, 'the high watermark is in the log')
    if (offset > this.#files.highWatermark) this.#files.highWatermark = offset
  }

  /**
   * Copies one sound batch to the end of the log and stamps the copy with its offset and `term`. Ask `rejection` first, and
   * `unflushedBytes` for room: memory for it is always found.
   *
   * @param lastOffsetDelta  the batch's, 0 or more
   * @param maxTimestamp     the batch's, -1 for none
   * @returns the batch's base offset
   */
  append (batch: Uint8Array, term: Term, lastOffsetDelta: number, maxTimestamp: number): Offset {
    assert(this.#rejection === undefined, 'nothing is appended while the log refuses')
    const { segmentBytesMax, indexIntervalBytes } = this.#config
    const { epochs } = this.#files
    const base = this.#logEndOffset
    const bytes = batch.length
    const end = base + lastOffsetDelta + 1 as Offset
    const hidden = isHidden(batch, 0)
    const { size } = this.#active
    if (size > 0 && (size + bytes > segmentBytesMax || end - this.#active.base > segmentSpanMax)) this.#addSegment()
    const segment = this.#active
    if (term !== epochs.lastTerm) epochs.assign(term, base)
    this.#appender.append(batch, segment.base, segment.size, base, term, end)
    this.onAppend?.(batch, base, term, segment.base, segment.size)
    // Nothing that only brokers write counts as a record of its time.
    segment.add(base, bytes, isControl(batch, 0) ? -1 : maxTimestamp, indexIntervalBytes)
    this.#logEndOffset = end
    if (hidden) this.#hidden.add(base, end)
    this.#unflushedBytes += bytes
    return base
  }

  /**
   * What is appended by now becomes durable only when it is on disk, whatever `flush` says: for the few entries that a group cannot do
   * without. Under `os` a disk that fails the sync does not keep them from being written.
   */
  syncAppended (): void {
    this.#syncedBelow = this.#logEndOffset
  }

  /** From here on appends go to a new segment; its file is made when the first group for it is written. */
  #addSegment (): void {
    this.#active = new Segment(this.#logEndOffset, 0)
    this.#files.segments.push(this.#active)
  }

  /** What comes from here on goes to a new segment. Its file is made with the first group for it, or now if nothing is to be written. */
  endSegment (out: EffectSink): void {
    if (this.#rejection !== undefined) return
    if (this.#active.size > 0) this.#addSegment()
    if (this.#active !== this.#files.writing && this.#busy === 'no' && !this.#appender.hasUnwritten) {
      this.#startJob('roll', out, () => this.#files.roll())
    }
  }

  /** Starts writing what was appended, unless a write is under way (its completion starts the next). */
  flush (out: EffectSink): void {
    if (this.#busy !== 'no' || !this.#appender.hasUnwritten || this.#rejection !== undefined) return
    this.#busy = 'write'
    out.effect(this)
  }

  /** The effect: writes everything pending of one segment as one group, or first does what must come before. */
  run (post: Post): void {
    const files = this.#files
    const sync = files.flush === 'always'
    if (this.#appender.unwrittenSegmentBase !== files.writing.base) this.#runJob('roll', post, () => files.roll())
    // `flush` was changed to `always`: what was written under the old promise is synced first.
    else if (sync && !files.isSynced) this.#runJob('sync-first', post, () => files.sync())
    else this.#group.write(files.writing, sync, this.#config, this.#logEndOffset, post)
  }

  /** Takes a completion that this log's effects posted. It may start the next group. */
  handle (message: LogMessage, out: EffectSink): LogEvent {
    if (message.kind === 'log-written') return this.#handleWritten(this.#group.takeError(), out)
    const { job, error, value } = message as LogJobDone
    this.#jobs.ended(job)
    if (exclusiveJobs.has(job)) this.#busy = 'no'
    if (error !== undefined) this.#files.failure = error
    const event = this.#handleJob(job, error, value, out)
    if (this.#busy !== 'no') return event
    if (this.#cutWanted !== undefined) return this.#cut(this.#cutWanted, out)
    this.#next(out)
    return event
  }

  #handleWritten (error: unknown, out: EffectSink): LogEvent {
    this.#busy = 'no'
    if (error !== undefined) {
      this.#appender.groupFailed()
      this.#files.failure = error
      return this.#cut(isDiskFull(error) ? 'full' : 'sync-failed', out)
    }
    if (this.#files.written.offset < this.#syncedBelow && !this.#group.synced && this.#cutWanted === undefined) {
      this.#startJob('sync-group', out, () => this.#files.sync())
      return 'none'
    }
    this.#groupWritten(this.#group.synced)
    if (this.#cutWanted !== undefined) return this.#cut(this.#cutWanted, out)
    this.#next(out)
    return 'durable'
  }

  #groupWritten (synced: boolean): void {
    const { end, bytes } = this.#group
    this.#appender.groupDone()
    this.#files.written = end
    this.#files.writing.writtenSize = end.segmentSize
    if (synced) this.#files.synced = end
    this.#unflushedBytes -= bytes
  }

  #handleJob (job: JobName, error: unknown, value: unknown, out: EffectSink): LogEvent {
    switch (job) {
      case 'roll':
        if (error !== undefined) return this.#cut(isDiskFull(error) ? 'full' : 'sync-failed', out)
        this.#group.rolled()
        return 'rolled'
      case 'sync-group':
        if (error !== undefined && this.#files.flush !== 'os') {
          this.#appender.groupFailed()
          return this.#cut('sync-failed', out)
        }
        this.#groupWritten(error === undefined)
        return 'durable'
      case 'sync-first':
        return error === undefined ? 'durable' : this.#cut('sync-failed', out)
      case 'sync':
        return error === undefined || this.#files.flush === 'os' ? 'none' : this.#cut('sync-failed', out)
      case 'clear':
      case 'repair':
        if (error !== undefined) return this.#break()
        return this.#rejection === 'full' ? 'none' : this.#accept()
      case 'probe-space':
        return error === undefined && (value as number) >= spaceBytesMin && this.#rejection === 'full'
          ? this.#accept()
          : 'none'
      case 'restart':
        if (error !== undefined) return this.#break()
        if (value === false) return this.#cut('full', out)
        this.#start.offset = this.#files.startOffset
        this.#wasCut()
        // The file whose sync failed meanwhile is gone.
        this.#rejection = this.#cutWanted = undefined
        return 'truncated'
      case 'truncate':
        if (error !== undefined) return this.#break()
        this.#files.truncated(value as LogPoint)
        this.#wasCut()
        this.#rejection = undefined
        return 'truncated'
      case 'relax':
        if (error === undefined) this.#files.leftAlways(this.#config.flush)
        return 'none'
      case 'retention':
        if (error === undefined) {
          this.#removeExpired(this.#retention.expired(this.#config, value as RetentionMoment), out)
        }
        return 'none'
      case 'move-start':
        if (error !== undefined) return 'none'
        this.#start.moved(value as Offset, this.#canSave, out)
        return 'start-moved'
      case 'remove':
        if (error !== undefined) this.#start.notRemoved(value as Segment[])
        return 'none'
      case 'checkpoint':
      case 'aborted':
      case 'rows':
        return 'none'
    }
  }

  /** The file is free: what comes next? */
  #next (out: EffectSink): void {
    const truncation = this.#truncateWanted
    const restart = this.#restartWanted
    if (restart !== undefined) {
      this.#restartWanted = undefined
      this.#appender.clear()
      this.#startJob('restart', out, async () => {
        await this.#jobs.settled('others')
        return await this.#files.restart(restart)
      })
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

  /** Gives up what is not durable, and makes the file good for more. */
  #cut (reason: LogRejection, out: EffectSink): LogEvent {
    if (this.#rejection === 'broken') return 'none'
    const files = this.#files
    this.#rejection = reason
    if (this.#busy !== 'no') {
      this.#cutWanted = reason
      return 'none'
    }
    this.#cutWanted = this.#truncateWanted = this.#restartWanted = undefined
    const copies = (reason === 'sync-failed' || files.isSuspect) && files.flush !== 'os'
    const end = copies ? files.synced : files.written
    assert(end.offset <= files.written.offset, 'a cut brings nothing back')
    if (end.segmentBase !== files.writing.base) return this.#break()
    this.#appender.clear()
    files.cutTo(end)
    this.#wasCut()
    if (!copies) this.#startJob('clear', out, () => files.clear())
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
    this.#hidden.truncate(this.#logEndOffset)
    this.#syncedBelow = 0 as Offset
    this.#unflushedBytes = 0
  }

  #accept (): LogEvent {
    this.#rejection = undefined
    return 'ready'
  }

  #break (): LogEvent {
    this.#rejection = 'broken'
    this.#busy = 'job'
    return 'broken'
  }

  /**
   * Removes everything at and after `offset`, for a follower whose leader has another history. Appends are refused until the
   * event 'truncated'; when the disk fails meanwhile there is a 'cut' instead, after which it must be asked for again.
   *
   * @param offset  at or above the high watermark; between batches
   */
  truncate (offset: Offset, out: EffectSink): void {
    assert(offset >= this.highWatermark && offset <= this.#logEndOffset, 'only what is not committed is truncated')
    assert(this.#rejection === undefined, 'nothing else is going on')
    this.#rejection = 'truncating'
    this.#truncateWanted = offset
    if (this.#busy === 'no') this.#next(out)
  }

  /**
   * Gives up everything and begins anew, empty, at `restart.offset`: for a follower whose leader no longer has what it lacks.
   * Appends are refused until the event 'truncated'; when the disk fails, or is full, before it has begun there is a 'cut' instead.
   */
  restart (restart: LogRestart, out: EffectSink): void {
    assert(
      this.#rejection === undefined && restart.offset > this.logStartOffset,
      'nothing else is going on, and the start never goes back'
    )
    this.#rejection = 'truncating'
    this.#restartWanted = restart
    if (this.#busy === 'no') this.#next(out)
  }

  /**
   * Runs what depends on time: the sync of `interval`, the look whether a full disk has room again, and what could not be done
   * before. Call it every 100 ms or so. With `mustSync` it syncs in the background, also under `os`.
   */
  maintain (nowMs: number, out: EffectSink, mustSync = false): void {
    if (this.#rejection === 'broken') return
    const files = this.#files
    this.#start.retry(this.#canSave, out)
    if (files.leavingAlways && this.#canSave && !this.#jobs.has('relax')) {
      this.#startJob('relax', out, () => files.relax())
    }
    const isTime = files.flush === 'interval' && nowMs - this.#lastSyncMs >= this.#config.flushIntervalMs
    if (this.#rejection === 'full' && this.#busy === 'no' && !this.#jobs.has('probe-space')) {
      this.#startJob('probe-space', out, () => files.freeBytes())
    }
    const isWanted = mustSync ? files.flush !== 'always' : isTime && this.#rejection !== 'full'
    if (!isWanted || !this.#canSave || files.isSynced || this.#jobs.has('sync')) return
    this.#lastSyncMs = nowMs
    this.#startJob('sync', out, () => files.sync())
  }

  /** A checkpoint may be written: no work is under way that moves what it would claim. */
  get #canSave (): boolean {
    return this.#rejection !== 'broken' && !this.#jobs.has('repair') && !this.#jobs.has('truncate') &&
      !this.#jobs.has('restart')
  }

  /**
   * Writes down how far the log may be trusted, if that has changed. Call it at most every second.
   *
   * @param states  the owner's producer states
   */
  checkpoint (out: EffectSink, states?: ProducerStates): void {
    if (!this.#canSave || this.#jobs.has('checkpoint') || (states === undefined && !this.#files.hasChanges)) return
    this.#startJob('checkpoint', out, () => this.#files.checkpoint(states))
  }

  /** Room on its disk. */
  async freeBytes (): Promise<number> {
    return await this.#files.freeBytes()
  }

  /** Keeps what the owner knows of pending messages as of an offset that is committed and durable; a failure only makes the next start longer. */
  saveRows (rows: ProducerStates, out: EffectSink): void {
    if (this.#canSave && !this.#jobs.has('rows')) this.#startJob('rows', out, () => this.#files.saveRows(rows))
  }

  /** Writes what was aborted in closed segments beside them. {@link Segment.hasAborted} tells which have it; after a failure ask again. */
  saveAborted (files: readonly SegmentAborted[], out: EffectSink): void {
    if (this.#canSave && !this.#jobs.has('aborted')) {
      this.#startJob('aborted', out, () => this.#files.saveAborted(files))
    }
  }

  /** As {@link saveRows}, before {@link close}. */
  async saveLastRows (rows: ProducerStates): Promise<void> {
    await this.#jobs.settled('all')
    if (this.#canSave) await this.#files.saveRows(rows)
  }

  /** Returns the newest {@link saveRows} that is sound; undefined: there is none. */
  async newestRows (): Promise<ProducerStates | undefined> {
    return await this.#files.newestRows()
  }

  /** Gives up everything below `offset` (at most the high watermark); whole segments below it are removed. Event 'start-moved'. */
  deleteBefore (offset: Offset, out: EffectSink): void {
    assert(offset <= this.highWatermark, 'only what is committed is deleted')
    this.#start.move(offset, this.#canSave, out)
  }

  /**
   * Closes a segment that is too old, and removes the segments that retention gives up, below `limit`.
   * @param hiddenBytes  behind the log's start, that readers get nothing of: they push out nothing that is for readers
   */
  applyRetention (wallMs: number, out: EffectSink, limit = Infinity, hiddenBytes = 0): void {
    this.#start.release(out)
    const idle = this.#busy === 'no' && this.#rejection === undefined && !this.#appender.hasUnwritten
    if (idle && this.#active.size > 0 && isDue(this.#active, this.#config, wallMs)) this.endSegment(out)
    this.#removeExpired(
      this.#retention.check(
        this.#config,
        { wallMs, limit: Math.min(limit, this.highWatermark) as Offset, hiddenBytes },
        out
      ),
      out
    )
  }

  #removeExpired (below: Offset | undefined, out: EffectSink): void {
    if (below !== undefined) this.deleteBefore(below, out)
  }

  #startJob (job: JobName, out: EffectSink, work: Work, onError?: unknown): void {
    if (exclusiveJobs.has(job)) this.#busy = 'job'
    this.#jobs.start(job, out, work, onError)
  }

  #runJob (job: JobName, post: Post, work: Work): void {
    this.#busy = 'job'
    this.#jobs.run(job, post, work)
  }

  /**
   * Finishes what is under way, syncs, writes indexes and checkpoint, and gives files and memory back. What was appended and
   * not flushed is dropped: nobody was told that it is there. Call it once, after the last `handle`.
   *
   * @param snapshot  the owner's producer states, if they are those of everything that was written
   */
  async close (snapshot?: Uint8Array): Promise<void> {
    let sound = this.#cutWanted === undefined && (this.#rejection === undefined || this.#rejection === 'full')
    this.#rejection = 'closed'
    await this.#group.settled()
    if (this.#appender.groupTaken) {
      if (this.#group.takeError() === undefined) this.#groupWritten(this.#group.synced)
      else {
        this.#appender.groupFailed()
        sound = false
      }
    }
    await this.#jobs.settled('all')
    this.#appender.clear()
    await this.#files.close(sound, snapshot)
  }
}
