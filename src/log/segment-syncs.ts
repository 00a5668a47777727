/**
 * Syncs the segments of one log, and remembers a failure until the files have been replaced.
 *
 * After a failed sync, the kernel marks the pages clean. Reads still see them and the next sync succeeds, but the disk
 * lacks them. Writing them again in place is not enough either, because some file systems keep their extents marked as
 * unwritten. Such a file is therefore *suspect* until a copy has replaced it.
 *
 * The empty file `<offset>.suspect` tells the log's next opening to make those copies. The offset is the end of the
 * acknowledged batches, or 0 if that is unknown. The mark needs no sync, because a reboot empties the page cache.
 */
import { join } from 'node:path'
import type { Offset } from '../base/domain/ids.ts'
import { syncFile } from '../disk/checked-file.ts'
import type { Disk, DiskFile } from '../disk/disk.ts'
import { readCheckpoint } from './checkpoint.ts'
import { copyFile } from './segment-files.ts'
import { copyPath, offsetName, offsetOfName, segmentPath } from './segment.ts'

export class SegmentSyncs {
  readonly #disk: Disk
  readonly #directory: string
  readonly #unmarked: Set<string>
  #last: Promise<void> = Promise.resolve()
  #inFlight = 0
  /** The error that made the files suspect; undefined while they are not. */
  failure: unknown

  /** @param unmarked  the folders of the suspect logs whose mark could not be created; it outlives this log */
  constructor (disk: Disk, directory: string, unmarked = new Set<string>()) {
    this.#disk = disk
    this.#directory = directory
    this.#unmarked = unmarked
  }

  get areInFlight (): boolean {
    return this.#inFlight > 0
  }

  /** Syncs one file at a time, because the kernel may report lost data to only one of two concurrent syncs. */
  sync (file: DiskFile): Promise<void> {
    this.#inFlight++
    const done = this.#last.then(async () => {
      try {
        if (this.failure === undefined) await syncFile(file)
      } catch (error) {
        this.failure = error
        await this.mark()
      }
      this.#inFlight--
      if (this.failure !== undefined) throw this.failure
    })
    this.#last = done.catch(() => {})
    return done
  }

  /** Resolves when the syncs in flight have ended. */
  settled (): Promise<void> {
    return this.#last
  }

  /** Leaves the mark for the next opening. It never throws. */
  async mark (acknowledgedEnd = 0): Promise<void> {
    try {
      await (await this.#disk.open(this.#markPath(acknowledgedEnd), 'write')).close()
    } catch {
      this.#unmarked.add(this.#directory)
    }
  }

  /**
   * If the log is marked, replaces each segment that may hold unsynced data by a synced copy. This must precede
   * recovery, which then verifies what is on the disk, and not pages that the kernel may drop at any moment.
   *
   * @returns the mark's offset; undefined if there is no mark
   */
  async replaceSuspects (): Promise<number | undefined> {
    const [disk, directory] = [this.#disk, this.#directory]
    const marks = await this.#offsetsOf('suspect')
    if (marks.length === 0 && !this.#unmarked.has(directory)) return undefined
    const bases = await this.#offsetsOf('log')
    const from = (await readCheckpoint(disk, directory, 0))?.state.durable.segmentBase ?? 0
    for (const base of bases.filter(base => base >= from)) {
      const path = segmentPath(directory, base, 'log')
      await copyFile(disk, path)
      await disk.rename(copyPath(directory, base), path)
    }
    await disk.syncFolder(directory)
    return marks.at(-1) ?? 0
  }

  /** Ends the suspicion once the files have been replaced. A mark that came back could report a loss, so it syncs. */
  async replaced (): Promise<void> {
    for (const offset of await this.#offsetsOf('suspect')) await this.#disk.remove(this.#markPath(offset))
    await this.#disk.syncFolder(this.#directory)
    this.#unmarked.delete(this.#directory)
    this.failure = undefined
  }

  async #offsetsOf (ending: string): Promise<Offset[]> {
    return (await this.#disk.list(this.#directory)).flatMap(name => offsetOfName(name, ending) ?? [])
  }

  #markPath (offset: number): string {
    return join(this.#directory, `${offsetName(offset)}.suspect`)
  }
}
