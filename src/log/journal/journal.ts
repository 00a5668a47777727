/**
 * Makes the group writes of many logs durable with one synced write. A log writes its group to its segment without a
 * sync, and adds a copy to the journal's next record. One record is in flight at a time.
 *
 * ```
 *   oldest                               current        spare
 *   [ records ][ records ][ records |  …      ]         the oldest file, renamed once its logs are synced
 * ```
 * A journal ends at its first failure. It then writes and reuses nothing more, so that it keeps every group that a log
 * may have lost.
 */
import type { Offset } from '../../base/ids.ts'
import { syncFile, writeAt } from '../../disk/checked-file.ts'
import type { Disk, DiskFile } from '../../disk/disk.ts'
import { filesMax, journalPath, paddedBytes, RecordBuilder, saltOf, type TicketName } from './journal-format.ts'

const recordBytesMax = 1 << 20

/** The log that holds a ticket. */
export interface TicketHolder {
  /** The exclusive end of the batches that are synced in the segment itself. */
  syncedEnd(): Offset
  sync(): Promise<void>
  /** Called when the journal has ended. The log must then return its ticket. */
  journalEnded(): void
}

/** Receives whether a group is durable. If it is not, the log must sync its segment instead. */
export type OnRecorded = (isDurable: boolean) => void

/** A log's permission to add the groups of one segment to a journal. Replay applies them while its file exists. */
export class Ticket implements TicketName {
  readonly journal: Journal
  readonly holder: TicketHolder
  readonly segmentBase: Offset
  readonly journalId: string
  readonly number: number
  /** The end offset of the log's newest group in the journal, and of its newest in each file, by index modulo. */
  end = 0
  readonly ends = new Array<number>(filesMax).fill(0)
  /** {@link end} at the last check for idle logs. */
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
  /** A multiple of 4 KiB. */
  readonly fileBytes: number
  /** Reports each durable record with its number of groups. */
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
  /** The record that accepts groups, and the tickets of those groups. */
  #next: RecordBuilder
  #waiting: Ticket[] = []
  /** The same for the record in flight. The two pairs swap roles. */
  #previous: RecordBuilder
  #writing: Ticket[] = []
  /** Whether a record is in flight or about to start. */
  #isBusy = false
  #whenIdle: PromiseWithResolvers<void> | undefined
  /** Serializes the background work. Concurrent syncs of segments would take the slots that records need. */
  #work: Promise<void> = Promise.resolve()
  #isSyncingIdle = false
  /** The number of ticks since a group was added. The journal's manager counts them. */
  unusedTicks = 0
  hasEnded = false
  /** Whether a log has closed without returning its ticket, so that it needs this journal when it opens again. */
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

  /** Whether the journal issues tickets. Its first file is then durable. */
  get isOpen (): boolean {
    return this.#current !== undefined && !this.hasEnded
  }

  get hasTickets (): boolean {
    return this.#tickets.size > 0
  }

  /** The holder must create the ticket's file durably before it adds a group. */
  issue (holder: TicketHolder, segmentBase: Offset): Ticket {
    const ticket = new Ticket(this, holder, segmentBase, ++this.#ticketCount)
    this.#tickets.add(ticket)
    return ticket
  }

  /** Forgets a ticket whose file is durably removed. */
  returned (ticket: Ticket): void {
    this.#tickets.delete(ticket)
  }

  /** Forgets the ticket of a closing log that could not return it. Resolves when replay can read the files. */
  async orphan (ticket: Ticket, error: unknown): Promise<void> {
    this.hasOrphans = true
    this.fail(error)
    await this.settled()
    this.#tickets.delete(ticket)
  }

  /**
   * Adds a group that is already written to its segment at `position`. A ticket has one group in flight at a time.
   * @returns false if the journal cannot take the group, in which case `onRecorded` is not called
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

  /** Starts the record in a microtask, so that it includes the groups of all logs that flush in this turn. */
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

  /** Switches to the spare file if the record needs it. Returns false if that file is not ready. */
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
    // A journal that is hardly used never needs a second file.
    if (!this.#isSpareRequested && (this.#index > 0 || this.#position + bytes > fileBytes / 2)) {
      this.#isSpareRequested = true
      const index = this.#index + 1
      this.#inBackground(async () => {
        this.#spare = index < filesMax ? await this.#createFile(index) : await this.#reuseFile(index)
      })
    }
    return this.#position + bytes <= fileBytes
  }

  /** Fills a new file with zeros, so that the sync of a record has no metadata to write. */
  async #createFile (index: number): Promise<DiskFile> {
    const { disk, folder, id, fileBytes } = this.#options
    const zeros = new Uint8Array(Math.min(recordBytesMax, fileBytes))
    const file = await disk.open(journalPath(folder, id, index), 'write', { isDirect: true })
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
    return await disk.open(journalPath(folder, id, index), 'write', { isDirect: true })
  }

  /** Syncs, one by one, each log that is not synced up to the offset that `endOf` returns for it. */
  async syncLogs (endOf: (ticket: Ticket) => number): Promise<void> {
    for (const ticket of this.#tickets) {
      if (this.hasEnded) return
      if (ticket.holder.syncedEnd() < endOf(ticket)) await ticket.holder.sync()
    }
  }

  /** Syncs the logs that have added no group since the last call, so that they no longer depend on the journal. */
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

  /** Ends the journal, and tells its logs to return their tickets. */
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
