/** Finds one log's writes in a journal that is no longer written to. Each journal is scanned once for all logs. */
import { readWhole } from '../../disk/checked-file.ts'
import type { Disk } from '../../disk/disk.ts'
import { filesMax, journalPath, listJournals, recordsOf, saltOf, type TicketName } from './journal-format.ts'

interface Found<Groups> {
  readonly files: ReadonlyArray<{ readonly path: string, readonly groups: Groups }>
  /** Says what is missing from the journal; undefined if nothing is. */
  readonly problem: string | undefined
}

/** Locates one log's writes in a journal. Each has three numbers: journal file position, length, segment position. */
export type TicketGroups = Found<readonly number[]>
/** All writes in a journal, by log segment. The key is the number that the segment got when it joined the journal. */
type JournalIndex = Found<ReadonlyMap<number, readonly number[]>>

export type FindGroups = (ticket: TicketName) => Promise<TicketGroups>

export class JournalIndexes {
  readonly #disk: Disk
  readonly #folder: string
  readonly #indexes = new Map<string, Promise<JournalIndex>>()
  /** Serializes the scans, because each holds a whole file in memory. */
  #scanning: Promise<unknown> = Promise.resolve()
  #wasUsed = false

  constructor (disk: Disk, folder: string) {
    this.#disk = disk
    this.#folder = folder
  }

  readonly find: FindGroups = async ({ journalId, number }) => {
    const { files, problem } = await this.#indexOf(journalId)
    const used = files.filter(({ groups }) => groups.has(number))
    return { files: used.map(({ path, groups }) => ({ path, groups: groups.get(number)! })), problem }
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
}

/**
 * Reads a journal's files and indexes the writes in them. Only the newest record can be torn, because each is synced
 * before the next begins. Any other gap in the numbering of records or files is reported as damage.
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
