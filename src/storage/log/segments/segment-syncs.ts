/**
 * Syncs the segments of one log, and remembers a failure until the files have been replaced.
 *
 * After a failed sync, the kernel marks the pages clean. Reads still see them and the next sync succeeds, but the disk
 * lacks them. Writing them again in place is not enough either, because some file systems keep their extents marked as
 * unwritten. Such a file is therefore *suspect* until its unsynced part has been copied to new blocks.
 *
 * The empty file `<offset>.suspect` tells the log's next opening to make those copies. The offset is the end of the
 * acknowledged batches, or 0 if that is unknown. The mark needs no sync, because a reboot empties the page cache.
 */
import { join } from 'node:path'
import type { Offset } from '../../../base/ids.ts'
import { syncFile } from '../../disk/checked-file.ts'
import type { Disk, DiskFile } from '../../disk/disk.ts'
import { readCheckpoint } from '../recovery/checkpoint.ts'
import { isTailName, renewTail, restoreTail } from '../recovery/segment-tail.ts'
import { offsetName, offsetOfName } from './segment.ts'

const offsetsIn = (names: readonly string[], ending: string): Offset[] =>
  names.flatMap(name => offsetOfName(name, ending) ?? [])

export class SegmentSyncs {
  readonly #disk: Disk
  readonly #directory: string
  readonly #unmarked: Set<string>
  #last: Promise<void> = Promise.resolve()
  #inFlight = 0
  /** The error of the failed sync. While it is set, the files cannot be trusted and every sync fails. */
  failure: unknown

  /** @param unmarked the folders of logs whose `.suspect` file could not be created; the set outlives this log */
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

  /** Creates the `.suspect` file, so that the segments are repaired when the log is next opened. It never throws. */
  async mark (acknowledgedEnd = 0): Promise<void> {
    try {
      await (await this.#disk.open(this.#markPath(acknowledgedEnd), 'write')).close()
    } catch {
      this.#unmarked.add(this.#directory)
    }
  }

  /**
   * If a failed sync was recorded, replaces the unsynced part of each segment by a synced copy. This must precede
   * recovery, which then verifies what is on the disk, and not pages that the kernel may drop at any moment.
   *
   * @returns the end of the acknowledged batches at the failure (0 if unknown); undefined if no sync has failed
   */
  async replaceSuspects (names: readonly string[]): Promise<number | undefined> {
    const [disk, directory] = [this.#disk, this.#directory]
    const marks = offsetsIn(names, 'suspect')
    const tails = names.filter(isTailName)
    if (marks.length + tails.length === 0 && !this.#unmarked.has(directory)) return undefined
    if (marks.length === 0) await this.mark()
    const durable = (await readCheckpoint(disk, directory, 0))?.state.durable
    for (const name of tails) await restoreTail(disk, directory, name, durable)
    for (const base of offsetsIn(names, 'log').filter(base => base >= (durable?.segmentBase ?? 0))) {
      await renewTail(disk, directory, base, base === durable?.segmentBase ? durable.segmentSize : 0)
    }
    await disk.syncFolder(directory)
    return marks.at(-1) ?? 0
  }

  /**
   * Clears the failure once the segments are repaired, and deletes the `.suspect` files that recorded it. The deletion
   * is synced, because a file that reappeared after a power loss could make recovery report lost data.
   */
  async replaced (): Promise<void> {
    for (const offset of offsetsIn(await this.#disk.list(this.#directory), 'suspect')) {
      await this.#disk.remove(this.#markPath(offset))
    }
    await this.#disk.syncFolder(this.#directory)
    this.#unmarked.delete(this.#directory)
    this.failure = undefined
  }

  #markPath (offset: number): string {
    return join(this.#directory, `${offsetName(offset)}.suspect`)
  }
}
