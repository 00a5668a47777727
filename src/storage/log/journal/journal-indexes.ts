/** Finds one log's writes in a journal that is no longer written to. Each journal is scanned once for all logs. */
import { readAt } from '../../disk/checked-file.ts'
import { briefly, type Disk, withFile } from '../../disk/disk.ts'
import {
  filesMax,
  type FoundRecord,
  journalPath,
  listJournals,
  paddedBytes,
  recordBytesCeiling,
  recordsOf,
  saltOf,
  type DirtyMarkerName
} from './journal-format.ts'

interface Found<Groups> {
  readonly files: ReadonlyArray<{ readonly path: string, readonly groups: Groups }>
  /** Says what is missing from the journal; undefined if nothing is. */
  readonly problem: string | undefined
}

/** Locates one log's writes in a journal. Each has three numbers: journal file position, length, segment position. */
export type MarkerGroups = Found<readonly number[]>
/** All writes in a journal, by log segment. The key is the number that the segment got when it joined the journal. */
type JournalIndex = Found<ReadonlyMap<number, readonly number[]>>

export type FindGroups = (marker: DirtyMarkerName) => Promise<MarkerGroups>

export class JournalIndexes {
  readonly #disk: Disk
  readonly #folder: string
  readonly #indexes = new Map<string, Promise<JournalIndex>>()
  /** Serializes the scans, because each holds up to 16 MiB of a file in memory. */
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
    await readRecords(disk, path, saltOf(id), index, (record, start) => {
      isWhole &&= expected === undefined ? index === oldest && start + record.at === 0 : record.number === expected
      expected = record.number + 1
      for (const { markerNumber, at, bytes, position } of record.groups) {
        if (!groups.has(markerNumber)) groups.set(markerNumber, [])
        groups.get(markerNumber)!.push(start + at, bytes, position)
      }
    })
    files.push({ path, groups })
  }
  return { files, problem: isWhole ? undefined : `journal ${id} in ${folder} has lost records` }
}

/** Reads a file in overlapping pieces, and visits each record once. Its positions count from its piece's `start`. */
async function readRecords (
  disk: Disk,
  path: string,
  salt: number,
  index: number,
  visit: (record: FoundRecord, start: number) => void
): Promise<void> {
  await withFile(await disk.open(path, 'read', briefly), async file => {
    const { size } = await file.stat()
    const piece = new Uint8Array(Math.min(size, 2 * recordBytesCeiling))
    for (let start = 0;;) {
      // A record that begins in the first half ends within the piece.
      let scannedBytes = recordBytesCeiling
      for (const record of recordsOf(piece.subarray(0, await readAt(file, piece, start)), salt, index)) {
        visit(record, start)
        const { at, bytes } = record.groups.at(-1)!
        scannedBytes = Math.max(scannedBytes, paddedBytes(at + bytes))
      }
      if (start + piece.length >= size) return
      start += scannedBytes
    }
  })
}
