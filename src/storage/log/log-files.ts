/**
 * A log's file operations other than writing batches: rolling, syncing, checkpoints, repair, truncation and removal.
 * The log decides when they run, while the actor that owns it handles a message. They are slow and asynchronous, and
 * update only the state that describes the files. {@link ClosedSegments} has the work on all but the newest segment.
 */
import { assert } from '../../base/assert.ts'
import type { Clock } from '../../base/clock.ts'
import type { Offset } from '../../base/ids.ts'
import type { CheckpointState, LogPoint } from './recovery/checkpoint.ts'
import type { Checkpointer } from './recovery/checkpointer.ts'
import { neverCleaned } from './compaction/cleaned-file.ts'
import { briefly, isDiskFull, type Disk, type DiskFile } from '../disk/disk.ts'
import { copyFile } from './recovery/file-copy.ts'
import { removeDirtyMarker, dirtyMarkerPath } from './journal/journal-format.ts'
import type { Journal, DirtyMarker } from './journal/journal.ts'
import type { LeaderEpochs } from './leader-epochs.ts'
import type { FlushMode } from './log-config.ts'
import { type LogRestart, noteRestart, removeAllSegments, restartDone } from './recovery/log-restart.ts'
import type { ProducerStates, StorePart, SavedStore, StateSnapshots } from './recovery/state-snapshots.ts'
import { saveOnFullDisk } from './recovery/snapshot-room.ts'
import type { RecoveredLog } from './recovery/recovery.ts'
import {
  appendIndexes,
  cutIndexes,
  findBatch,
  loadIndexes,
  openSegment,
  removeSegments
} from './segments/segment-files.ts'
import { ClosedSegments } from './segments/closed-segments.ts'
import type { SegmentSyncs } from './segments/segment-syncs.ts'
import type { DeferredGroups } from './reading/read-plan.ts'
import { Segment, segmentPath } from './segments/segment.ts'
import type { Visibility } from './visibility.ts'

/** New index entries are appended to the files once there are this many. */
const indexEntriesUnsavedMax = 512

export class LogFiles {
  readonly directory: string
  readonly #disk: Disk
  readonly #clock: Clock
  readonly #checkpoints: Checkpointer
  readonly #syncs: SegmentSyncs
  readonly #snapshots: StateSnapshots
  readonly #storeSnapshots: StateSnapshots
  readonly closed: ClosedSegments
  readonly epochs: LeaderEpochs
  readonly visibility: Visibility
  /** All segments, oldest first. Those after `writing` have no file yet. */
  readonly segments: Segment[]
  /** The segment that batches are being written to: the last one whose file exists. */
  writing: Segment
  /** The end of the data that was handed to the operating system, or is journaled and {@link deferred}. */
  written: LogPoint
  /** It is set when the log has opened. */
  deferred: DeferredGroups | undefined
  /** The end of the data that is synced in the segment files. Data that is only in the journal does not count. */
  synced: LogPoint
  /**
   * Set while the log makes its writes durable by copying them to a journal that many logs share. The journal then has
   * all data between `synced` and `written`. Call `clearDirty` before any change to the segment other than an append,
   * or replaying the journal after a crash would undo the change.
   */
  dirtyMarker: DirtyMarker | undefined
  /** The high watermark to record in checkpoints. */
  highWatermark: Offset
  /**
   * The requested log start offset. Checkpoints record it only once the log is synced that far, because unsynced
   * batches may still be lost.
   */
  startOffset: Offset
  #startSaved: Offset
  /**
   * The flush mode in effect. A change from `always` to another mode takes effect only once a checkpoint has recorded
   * it. Until then, `leavingAlways` is set.
   */
  flush: FlushMode
  leavingAlways = false
  failure: unknown
  /** Whether the disk was too full for the last snapshot. */
  lacksSnapshotSpace = false
  /** Whether a truncation or reset has begun, in which case the files may be shorter than `written` says. */
  #isCutting = false
  /** Counts truncations and resets, so that a sync can notice one and not report the removed batches as synced. */
  #cuts = 0
  /** The next segment, while it is being created or after that has failed. Its file may already exist. */
  #begun: Segment | undefined

  constructor (
    directory: string,
    disk: Disk,
    clock: Clock,
    flush: FlushMode,
    recovered: RecoveredLog,
    checkpoints: Checkpointer,
    syncs: SegmentSyncs,
    snapshots: StateSnapshots,
    storeSnapshots: StateSnapshots,
    visibility: Visibility,
    keptFrom = () => Infinity
  ) {
    this.directory = directory
    this.#disk = disk
    this.#clock = clock
    this.flush = flush
    this.#checkpoints = checkpoints
    this.#syncs = syncs
    this.#snapshots = snapshots
    this.#storeSnapshots = storeSnapshots
    this.visibility = visibility
    this.epochs = recovered.epochs
    this.segments = recovered.segments
    this.writing = recovered.segments.at(-1)!
    this.written = { offset: recovered.logEndOffset, segmentBase: this.writing.base, segmentSize: this.writing.size }
    this.synced = this.written
    this.closed = new ClosedSegments(disk, this, recovered.cleaned, keptFrom)
    this.startOffset = this.#startSaved = recovered.logStartOffset
    // Everything below the log start was committed, even if the checkpoint is stale or lost.
    this.highWatermark = Math.max(
      this.startOffset,
      Math.min(recovered.checkpoint?.state.highWatermark ?? 0, recovered.logEndOffset)
    ) as Offset
  }

  get disk (): Disk {
    return this.#disk
  }

  /** Whether all written data is on disk. */
  get isSynced (): boolean {
    return this.synced.offset === this.written.offset
  }

  /**
   * Whether the next write may sync itself, which saves a separate fsync. Such a write syncs only its own bytes, so all
   * earlier data must already be on disk. No other sync may be running either, because the kernel might report a disk
   * error to only one of the two.
   */
  get canWriteSynced (): boolean {
    return this.isSynced && !this.#syncs.areInFlight
  }

  get canMarkDirty (): boolean {
    return this.dirtyMarker === undefined && this.flush === 'always' && !this.leavingAlways && this.canWriteSynced &&
      !this.isSuspect
  }

  get mustClearDirty (): boolean {
    return this.dirtyMarker !== undefined && (this.dirtyMarker.journal.hasEnded || this.leavingAlways)
  }

  /** Whether a sync has failed. All later syncs then fail until the files are replaced; see {@link SegmentSyncs}. */
  get isSuspect (): boolean {
    return this.#syncs.failure !== undefined
  }

  /** Records that a combined write and sync has failed. This counts as a failed sync; see {@link isSuspect}. */
  distrust (error: unknown): void {
    this.#syncs.failure ??= error
  }

  /**
   * Returns the state that a checkpoint would record now, and writes what the file lacks of that.
   * @throws if that write has failed, because a checkpoint must never claim more than the files hold
   */
  state (logStartOffset = this.#startSaved, visibleStart = this.visibility.start): CheckpointState {
    this.deferred?.flushForRead()
    const segment = this.writing
    const index = segment.index!
    let indexEntries = index.count
    while (indexEntries > 0 && index.positionAt(indexEntries - 1) >= segment.writtenSize) indexEntries--
    return {
      durable: this.synced,
      written: this.written,
      highWatermark: this.highWatermark,
      logStartOffset,
      visible: { start: visibleStart, end: this.visibility.runs.visibleEnd(this.highWatermark) },
      longestRun: this.visibility.runs.longest(logStartOffset),
      ordered: this.flush === 'always' && !this.leavingAlways && (this.isSynced || this.dirtyMarker !== undefined),
      maxTimestamp: segment.maxTimestamp!,
      maxTimestampOffset: segment.maxTimestampOffset,
      indexEntries,
      firstMs: segment.firstMs
    }
  }

  /** The segments that clients can read. Those wholly below the log start offset are kept only for internal use. */
  get readableSegments (): readonly Segment[] {
    const { segments, startOffset } = this
    const first = segments.findIndex((_, index) => (segments[index + 1]?.base ?? Infinity) > startOffset)
    return first === 0 ? segments : segments.slice(first)
  }

  get hasChanges (): boolean {
    const { saved } = this.#checkpoints
    return saved?.written.offset !== this.written.offset || saved.durable.offset !== this.synced.offset ||
      saved.highWatermark !== this.highWatermark || saved.logStartOffset !== this.#startSaved
  }

  /** Whether {@link checkpoint} would only overwrite an open file. */
  get canCheckpointNow (): boolean {
    const { index, indexSaved } = this.writing
    return this.failure === undefined && index!.count - indexSaved < indexEntriesUnsavedMax &&
      this.#checkpoints.canSaveNow(this.epochs)
  }

  checkpointNow (): void {
    this.deferred?.flush()
    if (this.deferred?.hasFailed === true) return
    this.#checkpoints.saveNow(this.state())
  }

  async checkpoint (states: ProducerStates | undefined, borrowing = this.#disk): Promise<void> {
    if (states !== undefined) await this.#saveSnapshot(states, borrowing)
    const segment = this.writing
    const { indexEntries } = this.state()
    if (indexEntries - segment.indexSaved >= indexEntriesUnsavedMax) {
      await appendIndexes(this.#disk, this.directory, segment, indexEntries)
    }
    // Call `state()` again, because a sync may have failed during the awaits above and truncated the log.
    await this.#checkpoints.save(this.state(), this.epochs, false)
    await this.closed.retryIndexes()
  }

  async #saveSnapshot (states: ProducerStates, borrowing: Disk): Promise<void> {
    await this.#snapshots.save(states.offset, states.bytes).catch(async (error: unknown) => {
      this.lacksSnapshotSpace = isDiskFull(error)
      const log = { disk: this.#disk, borrowing, files: this, snapshots: this.#snapshots, start: this.#startSaved }
      if (!this.lacksSnapshotSpace || !await saveOnFullDisk(log, states)) throw error
    })
    this.lacksSnapshotSpace = false
  }

  /** Saves a snapshot of the table of pending messages, so that the next startup need not rebuild it from the log. */
  async saveStore (part: StorePart): Promise<void> {
    await this.#storeSnapshots.saveInParts(part)
  }

  /** Returns the newest valid snapshot of the table of pending messages; undefined if there is none. */
  async newestStore (): Promise<SavedStore | undefined> {
    return await this.#storeSnapshots.newestInParts()
  }

  /** Writes and syncs a checkpoint of the current state. */
  saveState (): Promise<void> {
    return this.#checkpoints.save(this.state(), this.epochs, true)
  }

  /** Changes the flush mode. A change away from `always` takes effect only after {@link relax} has completed. */
  changeFlush (flush: FlushMode): void {
    this.leavingAlways = this.flush === 'always' && flush !== 'always'
    if (!this.leavingAlways) this.flush = flush
  }

  leftAlways (flush: FlushMode): void {
    if (!this.leavingAlways || this.dirtyMarker !== undefined) return
    this.leavingAlways = false
    this.flush = flush
  }

  /** Cuts off the zeros that flush mode `always` preallocates. In other modes they would look like lost batches. */
  async dropZeros (): Promise<void> {
    this.writing.preallocatedEnd = 0
    await this.#cutFile(this.writing.file!, this.writing.writtenSize)
  }

  /** Saves a checkpoint warning recovery that writes may reach the disk out of order. It must precede such writes. */
  relax (): Promise<void> {
    return this.#checkpoints.relax(this.state(), this.epochs)
  }

  /**
   * Syncs everything written so far, in the newest file and all earlier ones. A roll or a truncation may happen
   * meanwhile.
   */
  async sync (): Promise<void> {
    this.deferred?.flush()
    const { written } = this
    const before = this.closed.settled
    const cuts = this.#cuts
    await this.#syncFile(this.writing.file!)
    await before
    if (this.isSuspect) throw this.#syncs.failure
    if (cuts === this.#cuts && written.offset > this.synced.offset) this.synced = written
  }

  /**
   * Syncs the log and then the checkpoint, before a compaction round. Compaction deletes a record because of a newer
   * record or an abort, which must therefore survive a power loss. It also shrinks segments, so no old checkpoint may
   * still point into them.
   */
  async syncAll (): Promise<void> {
    if (!this.isSynced) await this.sync()
    // In flush mode `os`, the synced offset may still be recorded as the end of the previous segment. Compaction may
    // change that segment's size, so record the same offset as the start of the next segment.
    const { offset } = this.synced
    if (this.segments.some(({ base }) => base === offset && base <= this.writing.base)) {
      this.synced = { offset, segmentBase: offset, segmentSize: 0 }
    }
    await this.saveState()
  }

  async #syncFile (file: DiskFile): Promise<void> {
    try {
      await this.#syncs.sync(file)
    } catch (error) {
      this.failure = error
      // Stop the shared journal from reusing its files, because they may now hold the only copy of acknowledged writes.
      this.dirtyMarker?.journal.fail(error)
      throw error
    }
  }

  async #cutFile (file: DiskFile, size: number): Promise<void> {
    await file.truncate(size)
    await this.#syncFile(file)
  }

  /** Joins the shared journal, and creates a `.ticket` file to tell recovery. Call `clearDirty` even on failure. */
  async markDirty (journal: Journal, journalEnded: () => void): Promise<void> {
    const holder = { syncedEnd: () => this.synced.offset, sync: () => this.sync(), journalEnded }
    const dirtyMarker = this.dirtyMarker = journal.issue(holder, this.writing.base)
    try {
      await (await this.#disk.open(dirtyMarkerPath(this.directory, dirtyMarker), 'write', briefly)).close()
      await this.#disk.syncFolder(this.directory)
    } catch (error) {
      journal.fail(error)
      throw error
    }
  }

  /** Stops using the shared journal: syncs the log and removes its marker. On failure, `dirtyMarker` stays set. */
  async clearDirty (): Promise<void> {
    const { dirtyMarker } = this
    if (dirtyMarker === undefined) return
    if (!this.isSynced) await this.sync()
    await this.#syncs.settled()
    await removeDirtyMarker(this.#disk, this.directory, dirtyMarker)
    this.dirtyMarker = undefined
    dirtyMarker.journal.returned(dirtyMarker)
  }

  /** Closes the segment that is being written, and opens the next one. */
  async roll (): Promise<void> {
    await this.clearDirty()
    const from = this.writing
    const to = this.segments[this.segments.indexOf(from) + 1]!
    const waits = this.flush !== 'os'
    // Read the modification time first, because truncating preallocated zeros or padding changes it.
    const { modifiedMs, size } = await from.file!.stat()
    from.writtenMs = modifiedMs
    if (size > from.size) await from.file!.truncate(from.size)
    // If the flush mode was `os` until recently, older segments may still be syncing. This waits for them too.
    if (waits) await this.sync()
    // Remove the time index so far. It might look complete to recovery, although it lacks the last batches.
    await this.#disk.remove(segmentPath(this.directory, from.base, 'timeindex'))
    from.indexSaved = 0
    this.#begun = to
    await openSegment(this.#disk, this.directory, to)
    this.#begun = undefined
    to.firstMs = this.#clock.wallMs()
    const start: LogPoint = { offset: to.base, segmentBase: to.base, segmentSize: 0 }
    this.writing = to
    this.written = start
    if (waits) this.synced = start
    this.closed.run(() => this.#retire(from, start, waits))
  }

  /**
   * Writes the index files of a closed segment. In flush mode `os` the segment is still unsynced, so it syncs it too.
   * It never throws: a failed sync leads to a repair, and unsaved indexes stay in memory for {@link checkpoint}.
   */
  async #retire (segment: Segment, end: LogPoint, synced: boolean): Promise<void> {
    try {
      if (!synced) await this.#syncFile(segment.file!)
      if (end.offset > this.synced.offset) this.synced = end
      await this.closed.closeIndexes(segment)
    } catch (error) {
      this.failure = error
    }
    const { file } = segment
    segment.file = undefined
    // A file that fails to close must not prevent later segments from being closed.
    await file?.close().catch((error: unknown) => {
      this.failure = error
    })
  }

  /**
   * Truncates the in-memory state to `end`, which lies in the newest file. The file itself is truncated separately, by
   * {@link clear} or {@link repair} for example.
   */
  cutTo (end: LogPoint): void {
    assert(end.segmentBase === this.writing.base, 'only the newest file is cut')
    assert(end.offset >= this.#startSaved, 'a log never ends before its saved start')
    this.#cuts++
    while (this.segments.at(-1) !== this.writing) this.segments.pop()
    this.writing.truncate(end.offset, end.segmentSize)
    this.writing.preallocatedEnd = 0
    this.epochs.truncate(end.offset)
    this.visibility.truncate(end.offset)
    this.highWatermark = Math.min(this.highWatermark, end.offset) as Offset
    this.startOffset = Math.max(this.#startSaved, Math.min(this.startOffset, end.offset)) as Offset
    this.written = end
    if (this.synced.offset > end.offset) this.synced = end
  }

  /** Truncates the newest file to match the in-memory state, after a partial write. */
  async clear (): Promise<void> {
    await this.clearDirty()
    await this.#removeBegun()
    await this.#cutFile(this.writing.file!, this.writing.size)
  }

  /**
   * Removes the empty file left by a failed attempt to start a new segment. The file is named after its first offset.
   * The previous segment now grows past that offset, so two files would otherwise claim the same offsets.
   */
  async #removeBegun (): Promise<void> {
    if (this.#begun === undefined) return
    await removeSegments(this.#disk, this.directory, [this.#begun])
    this.#begun = undefined
  }

  /** After a failed sync, replaces the newest file with a copy. All its batches must have been synced earlier. */
  async repair (): Promise<void> {
    const segment = this.writing
    const file = segment.file!
    const path = segmentPath(this.directory, segment.base, 'log')
    assert(segment.size === this.written.segmentSize, 'the copy has exactly the written batches')
    await this.#syncs.mark()
    await this.closed.settled
    await this.#syncs.settled()
    await this.#removeBegun()
    await copyFile(this.#disk, path, { end: segment.size })
    await this.saveState()
    await cutIndexes(this.#disk, this.directory, segment, segment.index!.count)
    segment.file = undefined
    await file.close()
    await this.#disk.rename(`${path}.new`, path)
    await this.#disk.syncFolder(this.directory)
    await openSegment(this.#disk, this.directory, segment)
    await this.#syncs.replaced()
  }

  /**
   * Removes everything at and after `offset` from the files. {@link truncated} then updates the in-memory state.
   * @returns undefined if the disk was too full for the checkpoint, in which case nothing was removed
   */
  async truncate (offset: Offset): Promise<LogPoint | undefined> {
    await this.clearDirty()
    await this.closed.settled
    const created = this.segments.slice(0, this.segments.indexOf(this.writing) + 1)
    const segment = created.findLast(one => one.base <= offset)!
    const { position, base } = await findBatch(this.#disk, this.directory, segment, offset)
    assert(base >= offset, 'a log is cut between batches')
    const end: LogPoint = { offset, segmentBase: segment.base, segmentSize: position }
    const state = this.state()
    const durable = state.durable.offset < offset ? state.durable : end
    this.#isCutting = true
    // Save the checkpoint first, because it must never claim more than the files hold.
    const lowered = { ...state, durable, written: end, indexEntries: -1 }
    try {
      await this.#checkpoints.save(lowered, this.epochs, true, true)
    } catch (error) {
      if (!isDiskFull(error)) throw error
      // The checkpoint may be lowered already. That loses nothing, because recovery scans the batches after it.
      this.failure = error
      this.#isCutting = false
      return undefined
    }
    await removeSegments(this.#disk, this.directory, created.filter(one => one.base > segment.base).toReversed())
    await this.#snapshots.truncate(offset)
    await this.#storeSnapshots.truncate(offset)
    if (segment.file === undefined) await openSegment(this.#disk, this.directory, segment)
    // A closed segment still has its indexes in memory if they could not be saved.
    if (segment.index === undefined) await loadIndexes(this.#disk, this.directory, segment)
    await cutIndexes(this.#disk, this.directory, segment, segment.index!.floor(offset - 1 as Offset) + 1)
    await this.#cutFile(segment.file!, position)
    return end
  }

  truncated (end: LogPoint): void {
    this.#isCutting = false
    while (this.segments.at(-1)!.base > end.segmentBase) this.segments.pop()
    this.writing = this.segments.at(-1)!
    this.cutTo(end)
  }

  /**
   * Deletes all files and starts an empty log. A crash leaves either the old log or the new one; see
   * {@link LogRestart}.
   * @returns false if the disk was too full for the `restart` file, in which case nothing has changed
   */
  async restart (restart: LogRestart, borrowing = this.#disk): Promise<boolean> {
    const { offset, previousTerm, states } = restart
    await this.clearDirty()
    await this.closed.settled
    this.#isCutting = true
    try {
      await noteRestart(borrowing, this.directory, restart)
    } catch (error) {
      if (!isDiskFull(error)) throw error
      this.failure = error
      // Remove the `restart` file, which may have been created despite the error.
      await restartDone(this.#disk, this.directory)
      this.#isCutting = false
      return false
    }
    this.#cuts++
    const { file } = this.writing
    this.writing.file = undefined
    await file!.close()
    await removeAllSegments(this.#disk, this.directory)
    this.closed.cleaned = neverCleaned
    this.#begun = undefined
    const segment = new Segment(offset, this.#clock.wallMs())
    this.segments.splice(0, this.segments.length, segment)
    this.epochs.restart(previousTerm, offset)
    this.writing = segment
    this.written = this.synced = { offset, segmentBase: offset, segmentSize: 0 }
    this.startOffset = this.#startSaved = this.highWatermark = offset
    this.visibility.reset(offset, restart.visibleStart ?? offset)
    await this.#snapshots.truncate(-1 as Offset)
    await this.#storeSnapshots.truncate(-1 as Offset)
    // The reserve or another log may have taken the freed space already.
    await this.#snapshots.save(offset, states, borrowing)
    if (borrowing !== this.#disk) {
      // Only create the file this way, because batches must not use the reserve.
      await (await borrowing.open(segmentPath(this.directory, offset, 'log'), 'write', briefly)).close()
    }
    await openSegment(this.#disk, this.directory, segment)
    await this.saveState()
    await restartDone(this.#disk, this.directory)
    this.#isCutting = false
    if (this.isSuspect) await this.#syncs.replaced()
    return true
  }

  /** The offset of the owner's newest committed snapshot, which no truncation can remove; 0 if there is none. */
  get snapshotOffset (): Offset {
    return this.#snapshots.offsets.findLast(offset => offset <= this.highWatermark) ?? 0 as Offset
  }

  /** The offset of the oldest snapshot that is kept; 0 if there is none. */
  get oldestSnapshotOffset (): Offset {
    return this.#snapshots.offsets[0] ?? 0 as Offset
  }

  /**
   * Makes `startOffset` durable. Clients may see it only afterwards, because the log start must never decrease.
   * @returns the saved start. It never exceeds the synced offset, or a power loss or truncation could leave a log that
   *   ends before it starts.
   */
  async saveStart (): Promise<Offset> {
    const wanted = this.startOffset
    // Sync only if needed, so that this never runs alongside a write in flush mode `always`: the kernel may report lost
    // data to only one of two concurrent syncs.
    if (this.synced.offset < wanted && !this.isSynced) await this.sync()
    const { offset } = this.synced
    let start = Math.max(this.#startSaved, Math.min(wanted, this.startOffset, offset)) as Offset
    const { visibility } = this
    let visibleStart = visibility.knownEnd(start) ?? await this.closed.run(() => visibility.findStart(start))
    try {
      await this.#checkpoints.save(this.state(start, visibleStart), this.epochs, true)
    } catch (error) {
      // On a full disk, move as far as the last checkpoint allows. That frees the space to save the rest later.
      start = Math.min(start, this.#checkpoints.startMax) as Offset
      if (!isDiskFull(error) || start <= this.#startSaved) throw error
      visibleStart = visibility.knownEnd(start) ?? await this.closed.run(() => visibility.findStart(start))
      await this.#checkpoints.saveOnlyStart(start, visibleStart)
    }
    visibility.startMoved(start, visibleStart)
    this.#startSaved = start
    return start
  }

  /** @param end  the offset at which the last of the segments ends */
  async remove (segments: readonly Segment[], end: Offset): Promise<void> {
    assert(end <= this.#startSaved, 'only segments below the saved start are removed')
    await this.closed.settled
    await removeSegments(this.#disk, this.directory, segments)
    // Forget the segments' Raft terms only once the files are gone. A file that survives a crash may become part of the
    // log again, and its terms are then needed.
    this.epochs.advanceStart(end)
    // Delete the snapshots of pending messages that predate the log. Recovery could not replay the log from there.
    await this.#storeSnapshots.removeBelow(this.segments[0]!.base)
  }

  checkInvariants (logEndOffset: Offset): void {
    const { segments, writing, written, synced, startOffset } = this
    assert(this.#startSaved <= Math.min(synced.offset, startOffset), 'the saved start is synced, and was requested')
    assert(startOffset <= this.highWatermark, 'only committed batches are deleted')
    assert(synced.offset <= written.offset && written.offset <= logEndOffset, 'batches are appended, written, synced')
    assert(segments.includes(writing) && written.segmentBase === writing.base, 'writes go to the newest file')
    assert(written.segmentSize === writing.writtenSize, 'the written end is that of the newest file')
    assert(writing.base <= written.offset, 'the files hold all offsets below the newest one')
    segments.forEach((segment, index) => {
      const { base, size, writtenSize } = segment
      const next = segments[index + 1]
      assert(next === undefined || (next.base > base && size > 0), 'segments ascend, and only the last may be empty')
      if (segment !== writing) assert(writtenSize === (base < writing.base ? size : 0), 'segments are written in order')
    })
    writing.checkInvariants()
    this.deferred?.checkInvariants()
    this.epochs.checkInvariants(logEndOffset)
    this.visibility.runs.checkInvariants(logEndOffset)
    this.visibility.spans.checkInvariants(logEndOffset)
  }

  freeBytes (): Promise<number> {
    return this.#disk.freeBytes(this.directory)
  }

  /**
   * Closes the files. No write or background job may be in flight. Afterwards, {@link isSynced} says whether all
   * batches are on disk.
   *
   * @param sound   whether the state of all writes is known, so that the next start need not scan
   * @param states  the owner's producer states as of the written end
   */
  async close (sound: boolean, states: Uint8Array | undefined): Promise<void> {
    await this.closed.settled
    await this.clearDirty().catch(async (error: unknown) =>
      await this.dirtyMarker!.journal.orphan(this.dirtyMarker!, error)
    )
    try {
      if (sound && !this.isSuspect && this.dirtyMarker === undefined) await this.#seal(states)
    } finally {
      if (this.isSuspect) await this.#syncs.mark(this.#isCutting ? 0 : this.written.offset)
      // Close the files of all segments, because a failed truncation may have reopened an older one.
      await Promise.allSettled([...this.segments.map(({ file }) => file?.close()), this.#checkpoints.close()])
    }
  }

  /** Syncs the log at shutdown, and saves its indexes and state so that the next start need not read it again. */
  async #seal (states: Uint8Array | undefined): Promise<void> {
    const segment = this.writing
    this.cutTo(this.written)
    const isWhole = this.isSynced && (await segment.file!.stat()).size === segment.size
    if (!isWhole) await this.#cutFile(segment.file!, segment.size)
    this.synced = this.written
    try {
      if (this.startOffset > this.#startSaved) await this.saveStart()
      const { count } = segment.index!
      if (count > segment.indexSaved) await appendIndexes(this.#disk, this.directory, segment, count)
      // Only the newest two snapshots are kept, and one of them must hold only committed data. So skip this snapshot if
      // both it and the previous one include uncommitted batches.
      const lastsLong = this.written.offset <= this.highWatermark ||
        (this.#snapshots.offsets.at(-1) ?? 0) <= this.highWatermark
      if (states !== undefined && lastsLong) await this.#snapshots.save(this.written.offset, states)
      await this.saveState()
    } catch (error) {
      // The batches are safe, so a full disk only makes the next start slower.
      if (!isDiskFull(error)) throw error
    }
  }
}
