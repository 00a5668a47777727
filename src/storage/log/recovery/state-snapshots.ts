/**
 * Stores snapshots of the log owner's state as opaque bytes, in checksummed files named `<20-digit offset>.snapshot`.
 * The newest two are kept. A damaged snapshot is skipped, and one above the log end is removed. Snapshots of the table
 * of pending messages have their own files, which end in `.rows`.
 */
import { join } from 'node:path'
import type { Offset } from '../../../base/ids.ts'
import { checkedParts, createWhole, readChecked, writeChecked } from '../../disk/checked-file.ts'
import { type Disk, ignoreMissing } from '../../disk/disk.ts'
import { type ReadPart, readPart, writePart } from '../../disk/parted-file.ts'
import { offsetName, offsetOfName } from '../segments/segment.ts'

const formatVersion = 1
const keptMax = 2

export type SnapshotEnding = 'snapshot' | 'rows'

export interface ProducerStates {
  /**
   * The snapshot covers the log entries below this offset. They must all be durable and committed, because the snapshot
   * is deleted if any of them is truncated.
   */
  readonly offset: Offset
  readonly bytes: Uint8Array
}

/** A snapshot of pending messages, or a part of a large one. The last part's offset counts. */
export interface StorePart extends ProducerStates {
  /** Makes the next part, or resolves to undefined to give the snapshot up. The last part has none. */
  readonly following?: () => Promise<StorePart | undefined>
}
export type SavedStore = ProducerStates & ReadPart

export class StateSnapshots {
  readonly #disk: Disk
  readonly #directory: string
  readonly #ending: SnapshotEnding
  /** The offsets of the files, in ascending order. */
  #offsets: Offset[]

  private constructor (disk: Disk, directory: string, ending: SnapshotEnding, offsets: Offset[]) {
    this.#disk = disk
    this.#directory = directory
    this.#ending = ending
    this.#offsets = offsets
  }

  static async open (
    disk: Disk,
    directory: string,
    logEndOffset: Offset,
    ending: SnapshotEnding = 'snapshot',
    listed?: readonly string[]
  ): Promise<StateSnapshots> {
    const names = listed ?? await disk.list(directory)
    const offsets = names.map(name => offsetOfName(name, ending)).filter(offset => offset !== undefined)
    const snapshots = new StateSnapshots(disk, directory, ending, offsets)
    await snapshots.truncate(logEndOffset)
    return snapshots
  }

  get offsets (): readonly Offset[] {
    return this.#offsets
  }

  /** Returns the newest valid snapshot at or below the log end. */
  async newest (): Promise<{ readonly bytes: Uint8Array, readonly offset: Offset } | undefined> {
    for (const offset of this.#offsets.toReversed()) {
      const bytes = await readChecked(this.#disk, this.#path(offset), formatVersion)
      if (bytes !== undefined) return { bytes, offset }
    }
    return undefined
  }

  /** Like {@link newest}, but reads and checks only the first part. */
  async newestInParts (): Promise<SavedStore | undefined> {
    for (const offset of this.#offsets.toReversed()) {
      const part = await readPart(this.#disk, this.#path(offset)).catch(ignoreMissing)
      if (part) return { ...part, offset }
    }
    return undefined
  }

  /** Returns the size of a snapshot's file, or 0 if there is none. */
  async bytesOf (offset: Offset): Promise<number> {
    return (await this.#disk.stat(this.#path(offset)))?.size ?? 0
  }

  /**
   * Writes the first snapshot of a log that has no segment yet. The caller must sync the folder. A replica keeps its
   * group's initial configuration there, because no entry of the log has it.
   */
  async create (bytes: Uint8Array): Promise<void> {
    await this.removeBelow(Infinity as Offset)
    await createWhole(this.#disk, this.#path(0 as Offset), checkedParts(formatVersion, bytes))
    this.#offsets = [0 as Offset]
  }

  /** Durably writes the state of the log below `offset`, then removes all but the newest two snapshots. */
  async save (offset: Offset, bytes: Uint8Array, disk = this.#disk): Promise<void> {
    await writeChecked(disk, this.#path(offset), formatVersion, bytes).catch(async (error: unknown) => {
      // The file already has its name if only the sync of the folder has failed.
      if (!this.#offsets.includes(offset)) await this.#disk.remove(this.#path(offset)).catch(() => {})
      throw error
    })
    await this.#added(offset)
  }

  /** Like {@link save}, but asks for each part only when the previous one is written. */
  async saveInParts (first: StorePart): Promise<void> {
    if (first.following === undefined) return await this.save(first.offset, first.bytes)
    const [disk, fresh] = [this.#disk, `${this.#path(first.offset)}.new`]
    try {
      for (let part: StorePart | undefined = first, position = 0; part !== undefined; part = await part.following?.()) {
        position = await writePart(disk, fresh, position, part.bytes, part.following === undefined)
        if (part.following !== undefined) continue
        await disk.rename(fresh, this.#path(part.offset))
        await this.#added(part.offset)
        await disk.syncFolder(this.#directory)
      }
    } finally {
      await disk.remove(fresh)
    }
  }

  async #added (offset: Offset): Promise<void> {
    this.#offsets = [...this.#offsets.filter(other => other !== offset), offset].sort((a, b) => a - b)
    if (this.#offsets.length > keptMax) await this.removeBelow(this.#offsets.at(-keptMax)!)
  }

  /** A file stays listed until it is gone, because compaction must keep the markers that a replay from it needs. */
  async removeBelow (start: Offset): Promise<void> {
    for (const offset of this.#offsets.filter(offset => offset < start)) {
      await this.#disk.remove(this.#path(offset))
      this.#offsets = this.#offsets.filter(other => other !== offset)
    }
  }

  /**
   * Removes the snapshots past `end`, because they reflect batches that were truncated. The removal is synced, because
   * the log may later grow past their offsets again.
   */
  async truncate (end: Offset): Promise<void> {
    const gone = this.#offsets.filter(offset => offset > end)
    if (gone.length === 0) return
    for (const offset of gone) await this.#disk.remove(this.#path(offset))
    await this.#disk.syncFolder(this.#directory)
    this.#offsets = this.#offsets.filter(offset => offset <= end)
  }

  #path (offset: Offset): string {
    return join(this.#directory, `${offsetName(offset)}.${this.#ending}`)
  }
}
