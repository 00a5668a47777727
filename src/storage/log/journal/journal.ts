/**
 * Lets many logs share one sync.
 *
 * A sync costs about ten times a plain write, and covers only one file. With a file for each partition, a hundred small
 * writes would need a hundred syncs. So each log writes its group of batches to its own segment without a sync, and
 * adds a copy to the journal's next record, which is written with a sync. One record is in flight at a time, and the
 * groups that arrive meanwhile share the next. The journal is read only if a log was not closed in order.
 *
 * ```
 *    log A --group--> its segment, unsynced  --copy--.
 *    log B --group--> its segment, unsynced  --copy--+--> one record, synced --> both are acknowledged
 * ```
 * Invariant: an acknowledged group is in a synced part of its segment, or in a record that a replay will find. The
 * log's dirty marker names the journal, and a file is reused only once all logs in it are synced.
 *
 * ```
 *   oldest                               current        spare
 *   [ records ][ records ][ records |  …      ]         the oldest file, renamed once its logs are synced
 * ```
 * A journal has up to four files of 8 MiB. While all are full, logs sync their groups directly. Idle logs sync within
 * 10 s.
 *
 * Reusing a file costs a sync of every log in it. A burst, which fills a file with few records, therefore writes on
 * beyond the file's end, up to 64 MiB. A record may then have 8 MiB instead of 1 MiB, and larger groups take part while
 * many logs sync at once. Less memory lowers these sizes. The threads divide 512 MiB for this growth, and all journals
 * fit into half of the free space. After the burst, each file is cut back when it is reused.
 *
 * After its first failure, a journal accepts no more writes and overwrites none of its files, because they may hold
 * batches that a log has lost.
 *
 * Larger files, waiting for more groups, starting a record only at the end of the turn, and writing the segments while
 * the record is in flight gave no clear gain.
 *
 * Source: Apache BookKeeper, whose bookies acknowledge from one journal and flush their ledgers later.
 */
import type { Offset } from '../../../base/ids.ts'
import { syncFile, writeAt } from '../../disk/checked-file.ts'
import type { Disk, DiskFile } from '../../disk/disk.ts'
import { filesMax, journalPath, paddedBytes, RecordBuilder, saltOf, type DirtyMarkerName } from './journal-format.ts'

const zerosBytesMax = 1 << 20
/** A file with this many groups does not grow, because replay needs memory and two system calls for each. */
const burstGroupsMax = 65_536
/** The logs that sync at a time in a burst. Its turns are long, so one at a time would free the next file too late. */
const burstSyncsMax = 4
const openOptions = { isDirect: true, isUrgent: true }

/** What the journal needs from a log that uses it. */
export interface MarkerHolder {
  /** Returns how far the log has synced its own files. The journal's copy of earlier writes is no longer needed. */
  syncedEnd(): Offset
  sync(): Promise<void>
  /** Called when the journal accepts no more writes. The log must then sync its segment and stop using the journal. */
  journalEnded(): void
}

/** Tells a log whether its write became durable in the journal. If not, the log must sync its segment instead. */
export type OnRecorded = (isDurable: boolean) => void

/** Registers a segment with the shared journal. While its `.ticket` file exists, recovery replays its writes. */
export class DirtyMarker implements DirtyMarkerName {
  readonly journal: Journal
  readonly holder: MarkerHolder
  readonly segmentBase: Offset
  readonly journalId: string
  readonly number: number
  /** The end offset of this log's writes in the journal. `ends[i % filesMax]` is their end in journal file i. */
  end = 0
  readonly ends = new Array<number>(filesMax).fill(0)
  /** The value of {@link end} at the last check for idle logs. If it is still the same, the log is idle. */
  endSeen = 0
  onRecorded: OnRecorded | undefined

  constructor (journal: Journal, holder: MarkerHolder, segmentBase: Offset, number: number) {
    this.journal = journal
    this.holder = holder
    this.segmentBase = segmentBase
    this.journalId = journal.id
    this.number = number
  }
}

export interface JournalOptions {
  readonly disk: Disk
  readonly folder: string
  readonly id: string
  /** The initial size of each journal file, which must be a multiple of 4 KiB. */
  readonly fileBytes: number
  /** Returns the size to which a file may grow at present. */
  readonly fileBytesMax: () => Promise<number>
  /** At most `fileBytes`, so that any record fits into a new file. Replay would take an empty file for damage. */
  readonly recordBytesMax: number
  /** A file with this many records does not grow, because a sync that extends a file is slow for a small record. */
  readonly burstRecordsMax: number
  /** Called when a journal record is durable, with the number of log writes that it holds. */
  readonly onRecord: (groups: number) => void
  readonly onFailure: (error: unknown) => void
}

export class Journal {
  readonly id: string
  readonly #options: JournalOptions
  readonly #salt: number
  readonly #markers = new Set<DirtyMarker>()
  #markerCount = 0
  #recordCount = 0
  #current: DiskFile | undefined
  #index = 0
  #position = 0
  #fileRecords = 0
  #fileGroups = 0
  #fileBytesMax = 0
  /** `#sizes[i % filesMax]` is the size of file i. */
  readonly #sizes: number[]
  #spare: DiskFile | undefined
  #isSpareRequested = false
  /** The next journal record, which is still collecting writes, and the markers of the logs that wait for it. */
  #next: RecordBuilder
  #waiting: DirtyMarker[] = []
  /** The journal record being written, and the logs that wait for it. Each write swaps `#previous` and `#next`. */
  #previous: RecordBuilder
  #writing: DirtyMarker[] = []
  /** Whether a record is in flight or about to start. */
  #isBusy = false
  #whenIdle: PromiseWithResolvers<void> | undefined
  /** Serializes the background work, so that segment syncs do not take the I/O slots that journal writes need. */
  #work: Promise<void> = Promise.resolve()
  #isSyncingIdle = false
  /** The seconds since a log last added a write. `ThreadJournals` counts them to close an unused journal. */
  unusedTicks = 0
  hasEnded = false
  /** Whether a log has closed and left its `.ticket` file behind. That log will replay this journal when reopened. */
  hasOrphans = false

  constructor (options: JournalOptions) {
    this.id = options.id
    this.#options = options
    this.#salt = saltOf(options.id)
    this.#sizes = new Array<number>(filesMax).fill(options.fileBytes)
    this.#next = new RecordBuilder(options.recordBytesMax)
    this.#previous = new RecordBuilder(options.recordBytesMax)
    this.#inBackground(async () => {
      await this.#checkSpace()
      this.#current = await this.#createFile(0)
    })
  }

  /** Whether logs may start to use the journal: its first file is durable, and it has not been ended. */
  get isOpen (): boolean {
    return this.#current !== undefined && !this.hasEnded
  }

  get hasMarkers (): boolean {
    return this.#markers.size > 0
  }

  #hasGrown (): boolean {
    for (let i = 0; i < filesMax; i++) if (this.#sizes[i]! > this.#options.fileBytes) return true
    return false
  }

  /** Lets a log use the journal for one segment. It must record that in a durable `.ticket` file before writing. */
  issue (holder: MarkerHolder, segmentBase: Offset): DirtyMarker {
    const marker = new DirtyMarker(this, holder, segmentBase, ++this.#markerCount)
    this.#markers.add(marker)
    return marker
  }

  /** Unregisters a log that has stopped using the journal and has durably removed its dirty marker. */
  returned (marker: DirtyMarker): void {
    this.#markers.delete(marker)
  }

  /**
   * Called if a closing log cannot remove the `.ticket` file that tells recovery to replay its writes from this
   * journal. It stops the journal, and resolves once the journal can safely be replayed.
   */
  async orphan (marker: DirtyMarker, error: unknown): Promise<void> {
    this.hasOrphans = true
    this.fail(error)
    await this.settled()
    this.#markers.delete(marker)
  }

  /**
   * Adds a copy of the batches that a log has written at `position` of its segment. A log adds one write at a time.
   * @returns false if the journal cannot take the write, in which case `onRecorded` is not called
   */
  add (
    marker: DirtyMarker,
    parts: readonly Uint8Array[],
    bytes: number,
    position: number,
    endOffset: Offset,
    onRecorded: OnRecorded
  ): boolean {
    if (this.hasEnded || !this.#next.add(marker.number, parts, bytes, position)) return false
    this.unusedTicks = 0
    marker.end = endOffset
    marker.onRecorded = onRecorded
    this.#waiting.push(marker)
    if (!this.#isBusy) this.#writeSoon()
    return true
  }

  /** Writes the next record in a microtask, so that it includes all logs that flush in this event loop turn. */
  #writeSoon (): void {
    this.#isBusy = true
    Promise.resolve().then(this.#write)
  }

  readonly #write = (): void => {
    const record = this.#next
    const markers = this.#waiting
    this.#next = this.#previous
    this.#waiting = this.#writing
    this.#previous = record
    this.#writing = markers
    if (this.hasEnded || !this.#makeRoom(paddedBytes(record.length))) return this.#complete(false)
    const slot = this.#index % filesMax
    for (let i = 0; i < markers.length; i++) markers[i]!.ends[slot] = markers[i]!.end
    const bytes = record.finish(this.#salt, this.#index, this.#recordCount++)
    this.#current!.write([bytes], this.#position, true, this.#onWritten)
    this.#position += bytes.length
    this.#fileRecords++
    this.#fileGroups += markers.length
    this.#sizes[slot] = Math.max(this.#sizes[slot]!, this.#position)
  }

  readonly #onWritten = (error: Error | undefined): void => {
    if (error === undefined) this.#options.onRecord(this.#writing.length)
    else this.fail(error)
    this.#complete(error === undefined)
  }

  #complete (isDurable: boolean): void {
    const markers = this.#writing
    for (let i = 0; i < markers.length; i++) markers[i]!.onRecorded!(isDurable)
    markers.length = 0
    this.#previous.clear()
    if (this.#waiting.length > 0) return this.#writeSoon()
    this.#isBusy = false
    this.#whenIdle?.resolve()
    this.#whenIdle = undefined
  }

  /** Moves to the next journal file if `bytes` do not fit in this one. Returns false if the next file is not ready. */
  #makeRoom (bytes: number): boolean {
    const { fileBytes, burstRecordsMax } = this.#options
    const end = this.#position + bytes
    const mayGrow = this.#fileRecords < burstRecordsMax && this.#fileGroups < burstGroupsMax
    const fits = end <= (mayGrow ? this.#fileBytesMax : fileBytes)
    // After a burst, files are left early, so that the grown ones are soon reused and cut back.
    if (this.#spare !== undefined && (!fits || (!mayGrow && this.#hasGrown()))) {
      const full = this.#current!
      this.#current = this.#spare
      this.#spare = undefined
      this.#index++
      this.#inBackground(async () => await full.close())
      this.#prepareSpare(this.#position > fileBytes)
      this.#position = this.#fileRecords = this.#fileGroups = 0
      return true
    }
    // A journal may never fill its first file, so the second is created only once that one is half full.
    if (!this.#isSpareRequested && end > fileBytes / 2) this.#prepareSpare(false)
    return fits
  }

  #prepareSpare (isBurst: boolean): void {
    this.#isSpareRequested = true
    const index = this.#index + 1
    this.#inBackground(async () => {
      await this.#checkSpace()
      this.#spare = index < filesMax ? await this.#createFile(index) : await this.#reuseFile(index, isBurst)
    })
  }

  async #checkSpace (): Promise<void> {
    this.#fileBytesMax = Math.max(this.#options.fileBytes, await this.#options.fileBytesMax())
  }

  /** Creates a journal file filled with zeros, so that later syncs need not write file metadata such as its size. */
  async #createFile (index: number): Promise<DiskFile> {
    const { disk, folder, id, fileBytes } = this.#options
    const zeros = new Uint8Array(Math.min(zerosBytesMax, fileBytes))
    const file = await disk.open(journalPath(folder, id, index), 'write', openOptions)
    try {
      for (let at = 0; at < fileBytes; at += zeros.length) await writeAt(file, [zeros], at, false)
      await syncFile(file)
      await disk.syncFolder(folder)
    } catch (error) {
      await file.close()
      throw error
    }
    return file
  }

  async #reuseFile (index: number, isBurst: boolean): Promise<DiskFile | undefined> {
    const { disk, folder, id, fileBytes } = this.#options
    const slot = index % filesMax
    await this.syncLogs(marker => marker.ends[slot]!, isBurst ? burstSyncsMax : 1)
    if (this.hasEnded) return undefined
    await disk.rename(journalPath(folder, id, index - filesMax), journalPath(folder, id, index))
    await disk.syncFolder(folder)
    const file = await disk.open(journalPath(folder, id, index), 'write', openOptions)
    const size = isBurst ? this.#fileBytesMax : fileBytes
    if (this.#sizes[slot]! > size) {
      // The new name must be durable by now. Under the old one, replay would miss the records that are cut off.
      await file.truncate(size).catch((error: unknown) => this.fail(error))
      this.#sizes[slot] = size
    }
    return file
  }

  /** Syncs each log that is not synced up to the offset that `endOf` returns for it, `syncsMax` at a time. */
  async syncLogs (endOf: (marker: DirtyMarker) => number, syncsMax = 1): Promise<void> {
    const markers = this.#markers.values()
    await Promise.all(Array.from({ length: syncsMax }, async () => {
      for (const marker of markers) {
        if (this.hasEnded) return
        if (marker.holder.syncedEnd() < endOf(marker)) await marker.holder.sync()
      }
    }))
  }

  /**
   * Frees unused memory, and syncs the logs that have written nothing since the last call, so that they no longer
   * depend on the journal.
   */
  maintain (): void {
    this.#next.trim()
    this.#previous.trim()
    if (this.#isSyncingIdle) return
    this.#isSyncingIdle = true
    this.#inBackground(async () => {
      await this.syncLogs(({ end, endSeen }) => end === endSeen ? end : 0)
      for (const marker of this.#markers) marker.endSeen = marker.end
      await this.#checkSpace()
      this.#isSyncingIdle = false
    })
  }

  #inBackground (work: () => Promise<void>): void {
    this.#work = this.#work.then(work).catch((error: unknown) => this.fail(error))
  }

  fail (error: unknown): void {
    if (this.hasEnded) return
    this.#options.onFailure(error)
    this.end()
  }

  /** Stops accepting writes, and tells each log to fsync its own files and stop relying on this journal. */
  end (): void {
    this.hasEnded = true
    for (const { holder } of [...this.#markers]) holder.journalEnded()
  }

  /** Resolves when the files of an ended journal no longer change. */
  async settled (): Promise<void> {
    if (this.#isBusy) await (this.#whenIdle ??= Promise.withResolvers()).promise
    await this.#work
  }

  /** Ends the journal and closes its files. Call it once. */
  async close (): Promise<void> {
    this.hasEnded = true
    await this.settled()
    await Promise.allSettled([this.#current?.close(), this.#spare?.close()])
  }
}
