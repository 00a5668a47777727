/**
 * Manages the marker files that flag a log as incomplete. Until the log catches up, `surely` means it has
 * lost acknowledged entries, and `maybe` means it might have. `diverged` means the log must be discarded.
 *
 * The markers are empty files beside the log's folder, so they survive when the folder is deleted. A discarded, damaged
 * log may hold the last copy of some entries, so it is kept there too until the new log has caught up.
 */
import { dirname } from 'node:path'
import type { Effect, Message } from '../../base/effect.ts'
import { briefly, type Disk } from '../../storage/disk/disk.ts'

export type LogLossMarker = 'surely' | 'maybe'

const endings = { surely: 'lost', maybe: 'unsure' } as const

/** Reports whether {@link LogLossMarkers.diverged} has written the marker file that orders the log discarded. */
export interface LogDiverged extends Message {
  readonly kind: 'log-diverged'
  readonly isMarked: boolean
}

/** Reports that {@link LogLossMarkers.over} has tried to remove the marker files that flag the log as incomplete. */
export interface LogLossOver extends Message {
  readonly kind: 'amnesia-over'
  /** False if the removal failed, so that a marker file may still exist. */
  readonly isMarked: boolean
}

export class LogLossMarkers {
  readonly #disk: Disk
  readonly #directory: string
  readonly #onError: (error: unknown) => void
  /** The last queued file operation. Operations run in order, so a slow removal cannot delete a newer file. */
  #last: Promise<void> = Promise.resolve()

  /**
   * @param directory  the log's folder
   * @param onError    called when a background change fails
   */
  constructor (disk: Disk, directory: string, onError: (error: unknown) => void) {
    this.#disk = disk
    this.#directory = directory
    this.#onError = onError
  }

  async read (): Promise<LogLossMarker | undefined> {
    for (const marker of ['surely', 'maybe'] as const) {
      if (await this.#disk.stat(this.#path(marker)) !== undefined) return marker
    }
    return undefined
  }

  /** Creates the marker file for a certain or possible data loss. Resolves once the file is durable. */
  async write (marker: LogLossMarker): Promise<void> {
    await this.#last
    await this.#create(this.#path(marker))
  }

  async #create (path: string): Promise<void> {
    const file = await this.#disk.open(path, 'write', briefly)
    await file.close()
    await this.#disk.syncFolder(dirname(this.#directory))
  }

  /**
   * Removes all marker files and the kept copy of a damaged log. This becomes durable with the next sync of the folder.
   */
  async remove (): Promise<void> {
    // Remove the damaged log first. While it exists, the files that flag its replacement as incomplete must stay.
    await this.#disk.removeFolder(this.damagedDirectory)
    await this.#disk.remove(this.#path('surely'))
    await this.#disk.remove(this.#path('maybe'))
    await this.#disk.remove(this.#divergedPath)
  }

  /** The folder in which a discarded, damaged log is kept. */
  get damagedDirectory (): string {
    return `${this.#directory}.damaged`
  }

  async keepsDamaged (): Promise<boolean> {
    return (await this.#disk.list(this.damagedDirectory)).length > 0
  }

  /** Records that the log conflicts with the group's log and must be discarded. Posts {@link LogDiverged}. */
  readonly diverged: Effect = {
    run: post =>
      this.#next(
        async () => await this.#create(this.#divergedPath),
        isMarked => post({ kind: 'log-diverged', isMarked } as LogDiverged)
      )
  }

  async isDiverged (): Promise<boolean> {
    return await this.#disk.stat(this.#divergedPath) !== undefined
  }

  /**
   * Removes the marker file that ordered the log to be discarded, once that is done. The removal is not synced here,
   * because discarding the log twice is harmless.
   */
  async removeDiverged (): Promise<void> {
    await this.#disk.remove(this.#divergedPath)
  }

  /** Removes the marker files and any damaged copy, because the log has caught up. Posts {@link LogLossOver}. */
  readonly over: Effect = {
    run: post =>
      this.#next(async () => {
        await this.remove()
        await this.#disk.syncFolder(dirname(this.#directory))
      }, isMarked => post({ kind: 'amnesia-over', isMarked } as LogLossOver))
  }

  /** Resolves when all queued file operations have finished. */
  async settled (): Promise<void> {
    await this.#last
  }

  #next (change: () => Promise<void>, done: (isMarked: boolean) => void): void {
    this.#last = this.#last.then(change).then(() => done(true), (error: unknown) => {
      this.#onError(error)
      done(false)
    })
  }

  get #divergedPath (): string {
    return `${this.#directory}.astray`
  }

  #path (marker: LogLossMarker): string {
    return `${this.#directory}.${endings[marker]}`
  }
}
