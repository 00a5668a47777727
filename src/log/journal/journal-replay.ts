/**
 * Restores the groups that a log had only in a journal, before the log's own recovery runs. A log that opens with a
 * ticket was not closed properly, so the ticket's journal has ended and no longer changes.
 */
import { readWhole, syncFile } from '../../disk/checked-file.ts'
import type { Disk } from '../../disk/disk.ts'
import type { LogDamage } from '../recovery.ts'
import { segmentPath } from '../segment.ts'
import {
  filesMax,
  journalPath,
  listJournals,
  recordsOf,
  removeTicket,
  saltOf,
  type TicketName,
  ticketPath,
  ticketsOf
} from './journal-format.ts'

interface JournalIndex {
  /** For each file and ticket number, three numbers per group: position in the file, bytes, position in the segment. */
  readonly files: ReadonlyArray<{ readonly path: string, readonly groups: ReadonlyMap<number, readonly number[]> }>
  /** Says what is missing from the journal; undefined if nothing is. */
  readonly problem: string | undefined
}

export class JournalReplay {
  readonly #disk: Disk
  readonly #folder: string
  /** All logs of this thread share one scan of each journal. */
  readonly #indexes = new Map<string, Promise<JournalIndex>>()
  /** Serializes the scans, because each holds a whole file in memory. */
  #scanning: Promise<unknown> = Promise.resolve()
  #wasUsed = false

  constructor (disk: Disk, folder: string) {
    this.#disk = disk
    this.#folder = folder
  }

  /**
   * Replays and removes the log's ticket, if it has one. If groups may be missing, the others are still written, and
   * the ticket stays until an operator deletes it.
   *
   * @throws if I/O fails. The replay can then be repeated.
   */
  async replay (directory: string): Promise<LogDamage | undefined> {
    const disk = this.#disk
    const names = await disk.list(directory)
    const tickets = ticketsOf(names)
    for (const ticket of tickets) {
      const index = await this.#indexOf(ticket.journalId)
      const problem = await this.#writeGroups(directory, ticket, index) ?? index.problem
      if (problem !== undefined) {
        const reason = `${problem}; to accept the loss of the newest records, delete ${ticketPath(directory, ticket)}`
        return { segmentBase: ticket.segmentBase, position: 0, offset: ticket.segmentBase, reason }
      }
      await removeTicket(disk, directory, ticket)
    }
    // The last owner may have died after it removed a ticket and before it synced the folder. A power loss would bring
    // that ticket back, and replay would overwrite newer batches. Such a ticket's journal still exists.
    if (tickets.length === 0 && names.length > 0 && (await listJournals(disk, this.#folder)).size > 0) {
      await disk.syncFolder(directory)
    }
    return undefined
  }

  /** Frees the indexes if no log has used them since the last call. */
  forgetUnused (): void {
    if (!this.#wasUsed) this.#indexes.clear()
    this.#wasUsed = false
  }

  async #indexOf (id: string): Promise<JournalIndex> {
    this.#wasUsed = true
    let index = this.#indexes.get(id)
    if (index === undefined) {
      index = this.#scanning.then(async () => await scanJournal(this.#disk, this.#folder, id))
      this.#indexes.set(id, index)
      this.#scanning = index.catch(() => this.#indexes.delete(id))
    }
    return await index
  }

  /**
   * Writes the ticket's groups in place. If a sync of the segment had failed, a copy has replaced the file by now; see
   * {@link SegmentSyncs}. The scan has just cached the journal, so the reads and writes run on this thread.
   * @returns a problem if the segment lacks bytes that were synced
   */
  async #writeGroups (directory: string, ticket: TicketName, index: JournalIndex): Promise<string | undefined> {
    const path = segmentPath(directory, ticket.segmentBase, 'log')
    let size = (await this.#disk.stat(path))?.size
    if (size === undefined) return 'the segment of a journal ticket is missing'
    let problem: string | undefined
    const segment = await this.#disk.open(path, 'write')
    try {
      for (const file of index.files) {
        const groups = file.groups.get(ticket.number)
        if (groups === undefined) continue
        const journal = await this.#disk.open(file.path, 'read')
        try {
          for (let i = 0; i < groups.length && problem === undefined; i += 3) {
            const [at, bytes, position] = [groups[i]!, new Uint8Array(groups[i + 1]!), groups[i + 2]!]
            if (position > size) problem = `the segment ends at ${size}, but its journal continues at ${position}`
            else if (journal.readNow(bytes, at) < bytes.length) problem = `${file.path} has shrunk`
            else segment.writeNow([bytes], position)
            size = Math.max(size, position + bytes.length)
          }
        } finally {
          await journal.close()
        }
      }
      await syncFile(segment)
    } finally {
      await segment.close()
    }
    return problem
  }
}

/**
 * Only the newest record can be torn, because each is synced before the next begins. Any other gap in the numbers of
 * records or files is damage.
 */
async function scanJournal (disk: Disk, folder: string, id: string): Promise<JournalIndex> {
  const indexes = (await listJournals(disk, folder)).get(id)
  if (indexes === undefined) return { files: [], problem: `journal ${id} is missing from ${folder}` }
  const [oldest, newest] = [indexes[0]!, indexes.at(-1)!]
  let isWhole = newest - oldest === indexes.length - 1 && (oldest === 0 || indexes.length >= filesMax)
  let expected: number | undefined
  const files = []
  for (const index of indexes) {
    const path = journalPath(folder, id, index)
    const groups = new Map<number, number[]>()
    for (const record of recordsOf(await readWhole(disk, path) ?? new Uint8Array(0), saltOf(id), index)) {
      isWhole &&= expected === undefined ? index === oldest && record.at === 0 : record.number === expected
      expected = record.number + 1
      for (const { ticketNumber, at, bytes, position } of record.groups) {
        if (!groups.has(ticketNumber)) groups.set(ticketNumber, [])
        groups.get(ticketNumber)!.push(at, bytes, position)
      }
    }
    files.push({ path, groups })
  }
  return { files, problem: isWhole ? undefined : `journal ${id} in ${folder} has lost records` }
}
