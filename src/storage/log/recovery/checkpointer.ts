/**
 * Writes a log's checkpoints and its leader epoch file, one at a time and in the order that recovery relies on.
 *
 * Checkpoints that go through the thread pool are expensive, so a thread that needs more than 50 in a second lets logs
 * with less than 1 MiB of new data take turns. With 1,500 such logs, each gets one in 30 s.
 */
import type { SpareFiles } from '../../disk/spare-files.ts'
import type { Offset } from '../../../base/ids.ts'
import { Checkpoint, type CheckpointState } from './checkpoint.ts'
import { createWhole, readChecked, replaceWhole, writeChecked } from '../../disk/checked-file.ts'
import { type Disk, isDiskFull } from '../../disk/disk.ts'
import type { LeaderEpochs } from '../leader-epochs.ts'
import { epochsFormatVersion, epochsPath } from './recovery.ts'

export class Checkpointer {
  readonly #disk: Disk
  readonly #borrowing: Disk
  readonly #directory: string
  readonly #checkpoint: Checkpoint
  #epochsSaved = -1
  /** The highest log start offset so far. The saved start never decreases, even if an older state is written late. */
  #logStartOffset = 0 as Offset
  #visibleStart = 0 as Offset
  #last: Promise<void> = Promise.resolve()
  /**
   * Whether the log has left the flush mode `always` since it was opened. Writes may then have reached the disk out of
   * order, so checkpoints no longer set the `ordered` flag, even if the log returns to that mode.
   */
  #relaxed = false
  /** The exact content of the newest checkpoint. Undefined before the first write, and after one that failed. */
  #onDisk: CheckpointState | undefined
  /** The last state that was written. */
  saved: CheckpointState | undefined

  /** @param borrowing  the disk with access to its reserve, for the files that a new log start needs */
  constructor (disk: Disk, directory: string, boot: number, sequence: number, spares?: SpareFiles, borrowing = disk) {
    this.#borrowing = borrowing
    this.#disk = disk
    this.#directory = directory
    this.#checkpoint = new Checkpoint(disk, directory, boot, sequence, spares)
  }

  /**
   * Saves the checkpoint and, if they changed, the leader epochs. The epochs normally go first, because recovery does
   * not scan the batches below the checkpoint for terms. After a truncation they go last, because the longer list is
   * needed until the checkpoint on disk has been lowered.
   * @param truncates  whether a truncation waits for this checkpoint, which may then use the reserve
   */
  save (state: CheckpointState, epochs: LeaderEpochs, sync: boolean, truncates = false): Promise<void> {
    if (state.logStartOffset >= this.#logStartOffset) {
      this.#logStartOffset = state.logStartOffset
      this.#visibleStart = state.visible?.start ?? state.logStartOffset
    }
    const { version } = epochs
    // The write below waits for earlier checkpoints, and the log may be truncated meanwhile. Encode the leader epochs
    // now, so that they still match `state`.
    const terms = version === this.#epochsSaved ? undefined : epochs.encode()
    const saved = this.#last.then(async () => {
      const freesSpace = truncates || state.logStartOffset > (this.saved?.logStartOffset ?? 0)
      const disk = freesSpace ? this.#borrowing : this.#disk
      const write = (): Promise<void> => this.#write(this.#updated(state), sync, freesSpace)
      const claimsLess = this.saved !== undefined && state.written.offset < this.saved.written.offset
      if (claimsLess) await write()
      if (terms !== undefined && version !== this.#epochsSaved) {
        await writeChecked(disk, epochsPath(this.#directory), epochsFormatVersion, terms).catch(async error => {
          if (!isDiskFull(error) || !await this.#hasEpochs(terms)) throw error
        })
        this.#epochsSaved = version
      }
      if (!claimsLess) await write()
      this.saved = state
    })
    this.#last = saved.catch(() => {})
    return saved
  }

  /** Records that the epoch file which recovery has read is durable, so that only a change rewrites it. */
  trustEpochs (): void {
    this.#epochsSaved = 0
  }

  /** Whether a checkpoint takes only one write, because its file is open and the epoch file is current. */
  canSaveNow (epochs: LeaderEpochs): boolean {
    return this.#onDisk !== undefined && this.#checkpoint.isOpen && epochs.version === this.#epochsSaved
  }

  /** Saves a checkpoint on this thread. It needs {@link canSaveNow}, and no other save may be in flight. */
  saveNow (state: CheckpointState): void {
    const updated = this.#updated(state)
    try {
      this.#checkpoint.writeNow(updated)
      this.#onDisk = updated
      this.saved = state
    } catch {
      // The other slot is still valid. The next checkpoint goes through `save`, which reports errors.
      this.#onDisk = undefined
    }
  }

  /** Returns the state with the changes that no later checkpoint may undo. */
  #updated (state: CheckpointState): CheckpointState {
    return {
      ...state,
      ordered: state.ordered && !this.#relaxed,
      logStartOffset: this.#logStartOffset,
      visible: state.visible && { start: this.#visibleStart, end: state.visible.end }
    }
  }

  /**
   * Writes the first checkpoint of a log that has no segment yet. The caller must sync the folder. The log needs no
   * epoch file until it has a term, because recovery takes a missing one for an empty list.
   */
  async create (state: CheckpointState): Promise<void> {
    await this.#checkpoint.write(state, true, createWhole)
    this.#onDisk = this.saved = state
    this.#epochsSaved = 0
  }

  async #write (state: CheckpointState, sync: boolean, freesSpace: boolean): Promise<void> {
    this.#onDisk = undefined
    await this.#checkpoint.write(state, sync, replaceWhole, freesSpace ? this.#borrowing : undefined)
    this.#onDisk = state
  }

  /** The highest log start offset that {@link saveOnlyStart} can save. */
  get startMax (): number {
    return Math.min(this.#onDisk?.durable.segmentBase ?? 0, this.#onDisk?.highWatermark ?? 0)
  }

  /**
   * Writes the last checkpoint again with a higher log start offset, after {@link save} has failed on a full disk. That
   * checkpoint covers no new term, so this needs no new epoch file.
   */
  saveOnlyStart (start: Offset, visibleStart: Offset): Promise<void> {
    const saved = this.#last.then(async () => {
      const last = this.#onDisk
      if (last === undefined || start > this.startMax) throw new Error('the last checkpoint does not cover the start')
      const visible = last.visible && { start: visibleStart, end: last.visible.end }
      await this.#write(start > last.logStartOffset ? { ...last, logStartOffset: start, visible } : last, true, true)
    })
    this.#last = saved.catch(() => {})
    return saved
  }

  /**
   * Whether the epoch file durably lists these terms already, perhaps after older ones. A full disk cannot replace the
   * file, and that must not prevent the checkpoint which lets the log delete segments.
   */
  async #hasEpochs (terms: Uint8Array): Promise<boolean> {
    await this.#disk.syncFolder(this.#directory)
    const saved = await readChecked(this.#disk, epochsPath(this.#directory), epochsFormatVersion)
    return saved !== undefined && Buffer.compare(saved.subarray(-terms.length), terms) === 0
  }

  /**
   * Durably records that writes may now reach the disk in any order. Older checkpoints that are still queued cannot
   * undo this.
   */
  relax (state: CheckpointState, epochs: LeaderEpochs): Promise<void> {
    this.#relaxed = true
    return this.save({ ...state, ordered: false }, epochs, true)
  }

  async close (): Promise<void> {
    await this.#last
    await this.#checkpoint.close()
  }
}
