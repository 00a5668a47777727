/**
 * Restores the writes that were durable only in the journal that logs share, before a log's own recovery runs. A
 * `.ticket` file in the log's folder names the journal. The file is left behind only by an unclean close, so the
 * journal is no longer being written.
 */
import { syncFile } from '../../disk/checked-file.ts'
import type { Disk } from '../../disk/disk.ts'
import type { LogDamage } from '../recovery/recovery.ts'
import { segmentPath } from '../segments/segment.ts'
import {
  listJournals,
  removeDirtyMarker,
  type DirtyMarkerName,
  dirtyMarkerPath,
  dirtyMarkersOf
} from './journal-format.ts'
import type { FindGroups, MarkerGroups } from './journal-indexes.ts'

export class JournalReplay {
  readonly #disk: Disk
  readonly #folder: string
  readonly #find: FindGroups

  constructor (disk: Disk, folder: string, find: FindGroups) {
    this.#disk = disk
    this.#folder = folder
    this.#find = find
  }

  /**
   * If the log has a `.ticket` file, replays its writes from the journal that the file names, and removes the file. If
   * some may be lost, it replays the rest and reports damage, and the file stays until an operator deletes it.
   *
   * @throws if I/O fails. The replay can then be repeated.
   */
  async replay (directory: string, listed?: readonly string[]): Promise<LogDamage | undefined> {
    const disk = this.#disk
    const names = listed ?? await disk.list(directory)
    const markers = dirtyMarkersOf(names)
    for (const marker of markers) {
      const found = await this.#find(marker)
      const problem = await this.#writeGroups(directory, marker, found) ?? found.problem
      if (problem !== undefined) {
        const reason = `${problem}; put back any files that were moved or not copied, or, ` +
          `to accept the loss of the newest records, delete ${dirtyMarkerPath(directory, marker)}`
        return { segmentBase: marker.segmentBase, position: 0, offset: marker.segmentBase, reason }
      }
      await removeDirtyMarker(disk, directory, marker)
    }
    // A crash may have come between removing a `.ticket` file and syncing the folder. A power loss would then bring the
    // file back, and replay would overwrite newer batches. This can only be the case while a journal exists.
    if (markers.length === 0 && names.length > 0 && (await listJournals(disk, this.#folder)).size > 0) {
      await disk.syncFolder(directory)
    }
    return undefined
  }

  /**
   * Copies the log's writes from the journal into its segment. A segment whose sync had failed has been replaced by
   * now; see {@link SegmentSyncs}. The I/O is synchronous, because the scan has just cached the journal.
   * @returns a problem if the segment lacks bytes that were synced
   */
  async #writeGroups (directory: string, marker: DirtyMarkerName, found: MarkerGroups): Promise<string | undefined> {
    const path = segmentPath(directory, marker.segmentBase, 'log')
    let size = (await this.#disk.stat(path))?.size
    if (size === undefined) return 'the segment of a journal ticket is missing'
    let problem: string | undefined
    const segment = await this.#disk.open(path, 'write')
    try {
      for (const file of found.files) {
        const { groups } = file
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
