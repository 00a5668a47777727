/**
 * Lets many logs share one sync. Each log writes a group of batches to its own segment without a sync, and adds a copy
 * to the journal's next record, which is written with a sync. One record is in flight at a time.
 *
 * ```
 *   oldest                               current        spare
 *   [ records ][ records ][ records |  …      ]         the oldest file, renamed once its logs are synced
 * ```
 * After its first failure, a journal accepts no more writes and overwrites none of its files, because they may hold
 * batches that a log has lost.
 */
import type { Offset } from '../../base/ids.ts'
import { syncFile, writeAt } from '../../disk/checked-file.ts'
import type { Disk, DiskFile } from '../../disk/disk.ts'
import { filesMax, journalPath, paddedBytes, RecordBuilder, saltOf, type TicketName } from './journal-format.ts'

const recordBytesMax = 1 << 20
const openOptions = { isDirect: true, isUrgent: true }

/** What the journal needs from a log that uses it. */
export interface TicketHolder {
  /** Returns how far the log has synced its own files. The journal's copy of earlier writes is no longer needed. */
  syncedEnd(): Offset
  sync(): Promise<void>
  /** Called when the journal accepts no more writes. The log must then sync its segment and stop using the journal. */
  journalEnded(): void
}

/** Tells a log whether its write became durable in the journal. If not, the log must sync its segment instead. */
export type OnRecorded = (isDurable: boolean) => void

/** Registers a segment with the shared journal. While its `.ticket` file exists, recovery replays its writes. */
export class Ticket implements TicketName {
  readonly journal: Journal
  readonly holder: TicketHolder
  readonly segmentBase: Offset
  readonly journalId: string
  readonly number: number
  /** The end offset of this log's writes in the journal. `ends[i % filesMax]` is their end in journal file i. */
  end = 0
  readonly ends = new Array<number>(filesMax).fill(0)
  /** The value of {@link end} at the last check for idle logs. If it is still the same, the log is idle. */
  endSeen = 0
  onRecorded: OnRecorded | undefined

  constructor (journal: Journal, holder: TicketHolder, segmentBase: Offset, number: number) {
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
  /** The size of each journal file, which must be a multiple of 4 KiB. */
  readonly fileBytes: number
  /** Called when a journal record is durable, with the number of log writes that it holds. */
  readonly onRecord: (groups: number) => void
  readonly onFailure: (error: unknown) => void
}

export class Journal {
  readonly id: string
  readonly #options: JournalOptions
  readonly #salt: number
  readonly #tickets = new Set<Ticket>()
  #ticketCount = 0
  #recordCount = 0
  #current: DiskFile | undefined
  #index = 0
  #position = 0
  #spare: DiskFile | undefined
  #isSpareRequested = false
  /** The next journal record, which is still collecting writes, and the tickets of the logs that wait for it. */
  #next: RecordBuilder
  #waiting: Ticket[] = []
  /** The journal record being written, and the logs that wait for it. Each write swaps `#previous` and `#next`. */
  #previous: RecordBuilder
  #writing: Ticket[] = []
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
    this.#next = new RecordBuilder(Math.min(recordBytesMax, options.fileBytes))
    this.#previous = new RecordBuilder(Math.min(recordBytesMax, options.fileBytes))
    this.#inBackground(async () => {
      this.#current = await this.#createFile(0)
    })
  }

  /** Whether logs may start to use the journal: its first file is durable, and it has not been ended. */
  get isOpen (): boolean {
    return this.#current !== undefined && !this.hasEnded
  }

  get hasTickets (): boolean {
    return this.#tickets.size > 0
  }

  /** Lets a log use the journal for one segment. It must record that in a durable `.ticket` file before writing. */
  issue (holder: TicketHolder, segmentBase: Offset): Ticket {
    const ticket = new Ticket(this, holder, segmentBase, ++this.#ticketCount)
    this.#tickets.add(ticket)
    return ticket
  }

  /** Unregisters a log that has stopped using the journal and has durably removed its ticket file. */
  returned (ticket: Ticket): void {
    this.#tickets.delete(ticket)
  }

  /**
   * Called if a closing log cannot remove the `.ticket` file that tells recovery to replay its writes from this
   * journal. It stops the journal, and resolves once the journal can safely be replayed.
   */
  async orphan (ticket: Ticket, error: unknown): Promise<void> {
    this.hasOrphans = true
    this.fail(error)
    await this.settled()
    this.#tickets.delete(ticket)
  }

  /**
   * Adds a copy of the batches that a log has written at `position` of its segment. A log adds one write at a time.
   * @returns false if the journal cannot take the write, in which case `onRecorded` is not called
   */
  add (
    ticket: Ticket,
    parts: readonly Uint8Array[],
    bytes: number,
    position: number,
    endOffset: Offset,
    onRecorded: OnRecorded
  ): boolean {
    if (this.hasEnded || !this.#next.add(ticket.number, parts, bytes, position)) return false
    this.unusedTicks = 0
    ticket.end = endOffset
    ticket.onRecorded = onRecorded
    this.#waiting.push(ticket)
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
    const tickets = this.#waiting
    this.#next = this.#previous
    this.#waiting = this.#writing
    this.#previous = record
    this.#writing = tickets
    if (this.hasEnded || !this.#makeRoom(paddedBytes(record.length))) return this.#complete(false)
    for (let i = 0; i < tickets.length; i++) tickets[i]!.ends[this.#index % filesMax] = tickets[i]!.end
    const bytes = record.finish(this.#salt, this.#index, this.#recordCount++)
    this.#current!.write([bytes], this.#position, true, this.#onWritten)
    this.#position += bytes.length
  }

  readonly #onWritten = (error: Error | undefined): void => {
    if (error === undefined) this.#options.onRecord(this.#writing.length)
    else this.fail(error)
    this.#complete(error === undefined)
  }

  #complete (isDurable: boolean): void {
    const tickets = this.#writing
    for (let i = 0; i < tickets.length; i++) tickets[i]!.onRecorded!(isDurable)
    tickets.length = 0
    this.#previous.clear()
    if (this.#waiting.length > 0) return this.#writeSoon()
    this.#isBusy = false
    this.#whenIdle?.resolve()
    this.#whenIdle = undefined
  }

  /** Moves to the next journal file if `bytes` do not fit in this one. Returns false if the next file is not ready. */
  #makeRoom (bytes: number): boolean {
    const { fileBytes } = this.#options
    if (this.#position + bytes > fileBytes && this.#spare !== undefined) {
      const full = this.#current!
      this.#current = this.#spare
      this.#spare = undefined
      this.#isSpareRequested = false
      this.#index++
      this.#position = 0
      this.#inBackground(async () => await full.close())
    }
    // Prepare the next file in advance. A journal may never fill its first file, so wait until that one is half full.
    if (!this.#isSpareRequested && (this.#index > 0 || this.#position + bytes > fileBytes / 2)) {
      this.#isSpareRequested = true
      const index = this.#index + 1
      this.#inBackground(async () => {
        this.#spare = index < filesMax ? await this.#createFile(index) : await this.#reuseFile(index)
      })
    }
    return this.#position + bytes <= fileBytes
  }

  /** Creates a journal file filled with zeros, so that later syncs need not write file metadata such as its size. */
  async #createFile (index: number): Promise<DiskFile> {
    const { disk, folder, id, fileBytes } = this.#options
    const zeros = new Uint8Array(Math.min(recordBytesMax, fileBytes))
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

  async #reuseFile (index: number): Promise<DiskFile | undefined> {
    const { disk, folder, id } = this.#options
    await this.syncLogs(ticket => ticket.ends[index % filesMax]!)
    if (this.hasEnded) return undefined
    await disk.rename(journalPath(folder, id, index - filesMax), journalPath(folder, id, index))
    await disk.syncFolder(folder)
    return await disk.open(journalPath(folder, id, index), 'write', openOptions)
  }

  /** Syncs, one by one, each log that is not synced up to the offset that `endOf` returns for it. */
  async syncLogs (endOf: (ticket: Ticket) => number): Promise<void> {
    for (const ticket of this.#tickets) {
      if (this.hasEnded) return
      if (ticket.holder.syncedEnd() < endOf(ticket)) await ticket.holder.sync()
    }
  }

  /** Syncs the logs that have written nothing since the last call, so that they no longer depend on the journal. */
  syncIdle (): void {
    if (this.#isSyncingIdle) return
    this.#isSyncingIdle = true
    this.#inBackground(async () => {
      await this.syncLogs(({ end, endSeen }) => end === endSeen ? end : 0)
      for (const ticket of this.#tickets) ticket.endSeen = ticket.end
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
    for (const { holder } of [...this.#tickets]) holder.journalEnded()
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
