/**
 * Writes a segment's buffered batches (a group) to its file, one write at a time, on this thread or in libuv's pool. In
 * flush mode `always`, a group becomes durable in one of three ways:
 *
 * ```
 *  small, while other logs sync too    plain write, which may be deferred, and a record of the journal
 *  behind such groups                  plain write, then the log syncs the whole file
 *  otherwise                           synced write
 * ```
 * A synced write covers only its own bytes, so behind journaled groups it would leave those unsynced in the file.
 *
 * The completion message is one reused object, so a group write allocates no closure.
 */
import { untouchedBuffer } from '../../../base/buffers.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Post } from '../../../base/effect.ts'
import type { Offset } from '../../../base/ids.ts'
import type { Appender } from './appender.ts'
import type { LogPoint } from '../recovery/checkpoint.ts'
import type { Journal, DirtyMarker } from '../journal/journal.ts'
import { journalTuning, type ThreadJournals } from '../journal/thread-journals.ts'
import type { LogConfig } from '../log-config.ts'
import type { LogFiles } from '../log-files.ts'
import type { LogWritten } from '../log-message.ts'
import { DeferredWrite } from './deferred-write.ts'
import type { LoneSyncs } from './lone-syncs.ts'
import { Padding, paddingTuning } from './padding.ts'
import type { Segment } from '../segments/segment.ts'

/** A synced write up to this size that grows the file also preallocates space by appending zeros. */
const smallGroupBytes = 65536
const preallocateFromBytes = 4096
const preallocateBytesMin = 65536
const preallocateBytesMax = 1 << 20
/** Zeros for preallocation and padding. */
const zeros = untouchedBuffer(preallocateBytesMax)
const zerosOf = (bytes: number): Uint8Array => new Uint8Array(zeros, 0, Math.min(bytes, preallocateBytesMax))
/**
 * If slow synchronous writes add up to more than `slowTotalMsMax` within a second, writes move to libuv's pool for a
 * second. A write is slow if it exceeds `slowWriteMs`, even if the thread was merely descheduled.
 */
const slowWriteMs = 5
const slowTotalMsMax = 50
const slowWindowMs = 1000
const slowCheckpointsMs = 30_000

/** Reports each write of batches for metrics: its size, its duration if it was synced, and whether it was. */
export type OnGroup = (bytes: number, tookMs: number, synced: boolean) => void

export interface GroupWriterOptions {
  readonly clock: Clock
  readonly journals?: ThreadJournals | undefined
  readonly onGroup?: OnGroup
}

export class GroupWriter {
  readonly #appender: Appender
  readonly #files: LogFiles
  readonly #journals: ThreadJournals | undefined
  readonly #clock: Clock
  readonly #onGroup: OnGroup
  readonly #padding = new Padding()
  readonly #deferred: DeferredWrite
  #startMs = 0
  readonly #message: LogWritten = { kind: 'log-written', error: undefined }
  #post: Post | undefined
  #preallocateBytes = preallocateBytesMin
  #slowUntilMs = 0
  #slowCheckpointsUntilMs = 0
  #slowSinceMs = -Infinity
  #slowTotalMs = 0
  #inFlight = false
  /** Resolves {@link settled} when the write in flight completes. */
  #settled: (() => void) | undefined
  /** Where the data in the log's files will end once the current write has completed. */
  end: LogPoint
  bytes = 0
  /** Set if synced writes may run on this thread. */
  loneSyncs: LoneSyncs | undefined
  /** Whether the current write syncs itself, so that it and all earlier data are on disk when it completes. */
  synced = false
  /** Whether the log must still sync the segment after the current write, to make its batches durable. */
  needsSync = false
  /** Whether the current write began in flush mode `always`, and so must be made durable. */
  #isAlways = false
  /** Set if the current write must also be copied to the shared journal. */
  #dirtyMarker: DirtyMarker | undefined
  /** The batches of the last write that went through the pool. */
  #parts: readonly Uint8Array[] = []
  /** How many writes could have shared an fsync with other logs. Once there are enough, the log joins the journal. */
  #sharableGroups = 0
  /** How many more writes may use the journal although too few other logs sync. */
  #loneGroupsLeft = 0

  constructor (appender: Appender, files: LogFiles, { clock, journals, onGroup = () => {} }: GroupWriterOptions) {
    this.#appender = appender
    this.#files = files
    this.#clock = clock
    this.#journals = journals
    this.#onGroup = onGroup
    this.end = files.written
    this.#deferred = new DeferredWrite(appender, files, (parts, at) => this.#writeNow(parts, at, clock.monotonicMs()))
  }

  /** Returns the shared journal if the log should start to use it before its next write; usually undefined. */
  journalToJoin (): Journal | undefined {
    if (this.#sharableGroups < journalTuning.groupsBeforeMarker || !this.#files.canMarkDirty) return undefined
    this.#sharableGroups = 0
    return this.#journals?.request()
  }

  /**
   * Writes the unwritten batches of the newest file, then posts one 'log-written'. With `sync`, they are then on disk,
   * in the segment or the journal, unless {@link needsSync} is set.
   */
  write (sync: boolean, config: LogConfig, logEndOffset: Offset, post: Post): void {
    const { writing: segment, dirtyMarker, canWriteSynced } = this.#files
    const position = this.#appender.unwrittenPosition
    const startMs = this.#startMs = this.#clock.monotonicMs()
    const isSlow = startMs < this.#slowUntilMs
    // Copy any bytes still in the caller's buffer: an async write or the journal could read them after it is reused.
    if (sync || isSlow) this.#appender.copyLent()
    const parts = this.#appender.takeGroup()
    const { groupEndOffset, groupEndPosition } = this.#appender
    this.end = {
      offset: groupEndOffset < 0 ? logEndOffset : groupEndOffset as Offset,
      segmentBase: segment.base,
      segmentSize: groupEndPosition
    }
    this.bytes = groupEndPosition - position
    this.#post = post
    this.#inFlight = true
    this.#isAlways = sync
    const isSharable = sync && this.#beginSync(dirtyMarker !== undefined)
    if (isSharable && dirtyMarker === undefined) this.#sharableGroups++
    this.#dirtyMarker = isSharable ? dirtyMarker : undefined
    this.needsSync = sync && dirtyMarker !== undefined && (isSharable || !canWriteSynced)
    this.synced = sync && !this.needsSync
    const deferredBytesMax = this.#dirtyMarker === undefined || isSlow ? 0 : this.#journals!.deferredBytesMax
    const mayDefer = deferredBytesMax > 0 && this.bytes <= deferredBytesMax
    const hasSpace = groupEndPosition <= segment.preallocatedEnd
    if (deferredBytesMax > 0 && (hasSpace || (!mayDefer && this.#reserve(segment, position, config)))) {
      this.#deferred.add(position, groupEndPosition)
      if (!this.#addToJournal(parts, undefined)) this.#complete()
      return
    }
    this.#deferred.flush()
    let padded = parts
    if (this.synced) {
      const isLast = groupEndPosition === segment.size
      // When thousands of logs get their first few bytes together, the zeros would be nearly all that the disk writes.
      const mayStaySmall = isSharable && position < preallocateFromBytes
      if (isLast && !mayStaySmall && this.bytes <= smallGroupBytes && groupEndPosition > segment.preallocatedEnd) {
        this.#addZeros(segment, parts, config)
      }
    } else if (!sync || mayDefer) {
      const unitMsMax = mayDefer ? paddingTuning.journaledUnitMsMax : paddingTuning.unitMsMax
      const padBytes = this.#padding.bytesAfter(position, groupEndPosition, startMs, unitMsMax)
      if (padBytes > 0 && groupEndPosition + padBytes <= config.segmentBytesMax) {
        padded = [...parts, zerosOf(padBytes)]
        if (mayDefer) segment.preallocatedEnd = groupEndPosition + padBytes
      }
    }
    if (this.synced || isSlow) {
      this.#parts = parts
      const isLone = this.synced && this.loneSyncs?.allows(padded.reduce((sum, { length }) => sum + length, 0)) === true
      if (isLone && this.#writeSyncedNow(padded, position)) return
      return segment.file!.write(padded, position, this.synced, this.#onWritten)
    }
    if (!this.#addToJournal(parts, this.#writeNow(padded, position, startMs))) this.#complete()
  }

  /** Reserves space for the current group and those that follow, so that they reach the file in one write. */
  #reserve (segment: Segment, position: number, { segmentBytesMax }: LogConfig): boolean {
    // The space stays reserved when the log falls idle, so a small log gets little.
    const bytes = Math.min(journalTuning.reservedBytes, Math.max(2 * this.bytes, Math.floor(position / 2)))
    const end = Math.min(position + bytes, segmentBytesMax)
    if (end < position + 2 * this.bytes) return false
    this.#deferred.flush()
    const [from, startMs] = [Math.max(position, segment.preallocatedEnd), this.#clock.monotonicMs()]
    if (segment.file!.reserveNow?.(from, end - from) !== true) return false
    segment.preallocatedEnd = end
    this.#noteTime(startMs)
    return true
  }

  /** Writes to the newest file on this thread, and returns the error, if any. */
  #writeNow (parts: readonly Uint8Array[], position: number, startMs: number): unknown {
    let error: unknown
    try {
      this.#files.writing.file!.writeNow(parts, position)
    } catch (thrown) {
      error = thrown
    }
    this.#noteTime(startMs)
    return error
  }

  /** Returns false if the disk declines. Otherwise the write has completed, or failed. */
  #writeSyncedNow (parts: readonly Uint8Array[], position: number): boolean {
    let error: Error | undefined
    try {
      if (this.#files.writing.file!.writeSyncedNow?.(parts, position) !== true) return false
    } catch (thrown) {
      error = thrown as Error
    }
    this.#onWritten(error)
    return true
  }

  /** Counts the current write among the thread's syncs, and returns whether the journal is the better way for it. */
  #beginSync (hasMarker: boolean): boolean {
    const journals = this.#journals
    if (journals === undefined) return false
    if (journals.groupBegan()) this.#loneGroupsLeft = journalTuning.groupsBeforeLeaving
    else if (hasMarker && this.#loneGroupsLeft > 0) this.#loneGroupsLeft--
    else return false
    return this.bytes <= journals.groupBytesMax
  }

  /** Whether the log makes plain writes on this thread, and they have been quick. */
  writesOnThread (nowMs: number): boolean {
    return (this.#files.flush !== 'always' || this.#files.dirtyMarker !== undefined) &&
      nowMs >= Math.max(this.#slowUntilMs, this.#slowCheckpointsUntilMs)
  }

  /** Writes the checkpoint on this thread. A slow one sends the following ones to the pool, as all logs may be slow. */
  writeCheckpoint (): void {
    const startMs = this.#clock.monotonicMs()
    this.#files.checkpointNow()
    const endMs = this.#clock.monotonicMs()
    if (endMs - startMs > slowWriteMs) this.#slowCheckpointsUntilMs = endMs + slowCheckpointsMs
  }

  /** Returns and clears the error of the last write; undefined if it succeeded. */
  takeError (): unknown {
    const { error } = this.#message
    this.#message.error = undefined
    return error
  }

  /** Resolves when no write is in flight. */
  async settled (): Promise<void> {
    if (this.#inFlight) {
      await new Promise<void>(resolve => {
        this.#settled = resolve
      })
    }
  }

  rolled (): void {
    this.#preallocateBytes = preallocateBytesMin
  }

  readonly #onWritten = (error: Error | undefined): void => {
    if (!this.#addToJournal(this.#parts, error)) this.#complete()
  }

  /** Copies a successful write to the journal, if the log uses one. Returns true if `#onRecorded` will be called. */
  #addToJournal (parts: readonly Uint8Array[], error: unknown): boolean {
    this.#message.error = error
    const dirtyMarker = this.#dirtyMarker
    if (dirtyMarker === undefined || error !== undefined) return false
    const { bytes, end } = this
    return dirtyMarker.journal.add(dirtyMarker, parts, bytes, end.segmentSize - bytes, end.offset, this.#onRecorded)
  }

  readonly #onRecorded = (isDurable: boolean): void => {
    this.needsSync = !isDurable
    this.#complete()
  }

  #complete (): void {
    this.#inFlight = false
    if (this.#isAlways) this.#journals?.groupEnded()
    const isSynced = this.#isAlways && !this.needsSync
    const tookMs = isSynced ? this.#clock.monotonicMs() - this.#startMs : 0
    if (isSynced) this.loneSyncs?.took(tookMs)
    this.#onGroup(this.bytes, tookMs, isSynced)
    this.#post!(this.#message)
    this.#settled?.()
  }

  #noteTime (startMs: number): void {
    const nowMs = this.#clock.monotonicMs()
    const tookMs = nowMs - startMs
    if (tookMs <= slowWriteMs) return
    if (nowMs - this.#slowSinceMs > slowWindowMs) {
      this.#slowSinceMs = nowMs
      this.#slowTotalMs = 0
    }
    this.#slowTotalMs += tookMs
    if (this.#slowTotalMs > slowTotalMsMax) this.#slowUntilMs = nowMs + slowWindowMs
  }

  /**
   * Appends zeros to a small write that extends the file. The following writes then change no file metadata, which
   * halves their sync time. The preallocation doubles each time, up to 1 MiB.
   */
  #addZeros (segment: Segment, parts: Uint8Array[], config: LogConfig): void {
    const bytes = Math.min(this.#preallocateBytes, config.segmentBytesMax - segment.size)
    if (bytes <= 0) return
    parts.push(zerosOf(bytes))
    segment.preallocatedEnd = segment.size + bytes
    this.#preallocateBytes = Math.min(this.#preallocateBytes * 2, preallocateBytesMax)
  }
}
