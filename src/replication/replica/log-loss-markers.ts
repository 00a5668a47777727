/**
 * Manages the marker files that flag a log as incomplete. Until the log catches up, `surely` means it has
 * lost acknowledged entries, and `maybe` means it might have. `astray` means that it must not be opened as it is, and
 * `diverged` or `givenUp` may say why.
 *
 * The markers are empty files beside the log's folder, so they survive when the folder is deleted. A discarded, damaged
 * log may hold the last copy of some entries, so it is kept there too until the new log has caught up. A log that has
 * diverged or was given up stays even then, because the new one does not replace its entries.
 */
import { dirname } from 'node:path'
import type { Effect, Message } from '../../base/effect.ts'
import { briefly, type Disk } from '../../storage/disk/disk.ts'

export type LogLossMarker = 'surely' | 'maybe'

/**
 * Why a log must not be opened as it is: its replica wants a new copy, the leader lacks entries that were committed
 * here, or an operator has given it up.
 */
export type Verdict = 'discarded' | 'diverged' | 'givenUp'

const endings = {
  surely: 'lost',
  maybe: 'unsure',
  astray: 'astray',
  diverged: 'diverged',
  givenUp: 'given-up'
} as const
type Marker = keyof typeof endings

/** Reports whether {@link LogLossMarkers.condemn} has written its marker files. */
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
    for (const marker of ['surely', 'maybe'] as const) if (await this.has(marker)) return marker
    return undefined
  }

  async has (marker: Marker): Promise<boolean> {
    return await this.#disk.stat(this.#path(marker)) !== undefined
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
    await this.removeMarkers()
  }

  async removeMarkers (): Promise<void> {
    for (const marker of Object.keys(endings) as Marker[]) await this.#disk.remove(this.#path(marker))
  }

  /** The folder in which a discarded, damaged log is kept. */
  get damagedDirectory (): string {
    return `${this.#directory}.damaged`
  }

  async keepsDamaged (): Promise<boolean> {
    return (await this.#disk.list(this.damagedDirectory)).length > 0
  }

  /** Durably records what the next opening must do with the log. */
  async writeVerdict (verdict: Verdict): Promise<void> {
    // A crash, or a return to version 0.7.0, can leave the reason for an earlier verdict behind.
    if (!await this.has('astray') && !await this.has('surely')) {
      for (const reason of ['diverged', 'givenUp'] as const) await this.#disk.remove(this.#path(reason))
    }
    if (verdict !== 'discarded') await this.#create(this.#path(verdict))
    await this.#create(this.#path('astray'))
  }

  /** Runs {@link writeVerdict}, and posts {@link LogDiverged}. */
  condemn (verdict: Verdict): Effect {
    return {
      run: post =>
        this.#next(
          async () => await this.writeVerdict(verdict),
          isMarked => post({ kind: 'log-diverged', isMarked } as LogDiverged)
        )
    }
  }

  async readVerdict (): Promise<Verdict | undefined> {
    if (!await this.has('astray')) return undefined
    for (const verdict of ['givenUp', 'diverged'] as const) if (await this.has(verdict)) return verdict
    return 'discarded'
  }

  /** Call it once the log is discarded. The creation of the next log makes the removal durable. */
  async removeVerdict (): Promise<void> {
    await this.#disk.remove(this.#path('astray'))
  }

  /** Removes the marker files and any replaced copy, because the log has caught up. Posts {@link LogLossOver}. */
  readonly over: Effect = {
    run: post =>
      this.#next(async () => {
        const isReplaced = await this.has('surely') && !await this.has('diverged') && !await this.has('givenUp')
        await (isReplaced ? this.remove() : this.removeMarkers())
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

  #path (marker: Marker): string {
    return `${this.#directory}.${endings[marker]}`
  }
}
