/**
 * Notes that a log lost something that was acknowledged (`surely`), or may have (`maybe`), and was not made whole again by the other
 * replicas yet; or that it is to be given up (`diverged`). They are empty files beside the log's folder: what is removed with it would be
 * forgotten too soon. Beside them stands the folder of a damaged log that was given up: until the log is whole again it may be the last
 * copy of something.
 */
import { dirname } from 'node:path'
import type { Effect, Message } from '../base/effect.ts'
import type { Disk } from '../disk/disk.ts'

export type AmnesiaNote = 'surely' | 'maybe'

const endings = { surely: 'lost', maybe: 'unsure' } as const

/** What {@link AmnesiaNotes.begun} came to. */
export interface AmnesiaBegun extends Message {
  readonly kind: 'amnesia-begun'
  /** False: the disk did not take it. */
  readonly noted: boolean
}

/** What {@link AmnesiaNotes.diverged} came to. */
export interface LogDiverged extends Message {
  readonly kind: 'log-diverged'
  readonly noted: boolean
}

/** What {@link AmnesiaNotes.over} came to. */
export interface AmnesiaOver extends Message {
  readonly kind: 'amnesia-over'
  /** False: the disk did not take it, and the note still stands. */
  readonly noted: boolean
}

export class AmnesiaNotes {
  readonly #disk: Disk
  readonly #directory: string
  readonly #onError: (error: unknown) => void
  /** One change after the other: a note that is taken back must not come after that. */
  #last: Promise<void> = Promise.resolve()

  /**
   * @param directory  the log's
   * @param onError    a change that nobody waits for failed
   */
  constructor (disk: Disk, directory: string, onError: (error: unknown) => void) {
    this.#disk = disk
    this.#directory = directory
    this.#onError = onError
  }

  async read (): Promise<AmnesiaNote | undefined> {
    for (const note of ['surely', 'maybe'] as const) {
      if (await this.#disk.stat(this.#path(note)) !== undefined) return note
    }
    return undefined
  }

  /** Durable when this returns. */
  async write (note: AmnesiaNote): Promise<void> {
    await this.#create(this.#path(note))
  }

  async #create (path: string): Promise<void> {
    const file = await this.#disk.open(path, 'write')
    await file.close()
    await this.#disk.syncFolder(dirname(this.#directory))
  }

  /** Durable with the next sync of the folder. */
  async remove (): Promise<void> {
    // The note goes last: while there is a damaged log from before, the one in its place counts as not whole.
    await this.#disk.removeFolder(this.damagedDirectory)
    await this.#disk.remove(this.#path('surely'))
    await this.#disk.remove(this.#path('maybe'))
    await this.#disk.remove(this.#divergedPath)
  }

  /** Where a damaged log that was given up waits. */
  get damagedDirectory (): string {
    return `${this.#directory}.damaged`
  }

  /** Something may be lost from now on. */
  readonly begun: Effect = {
    run: post =>
      this.#next(async () => await this.write('maybe'), noted => post({ kind: 'amnesia-begun', noted } as AmnesiaBegun))
  }

  /** The log contradicts what its group has, and is to be given up. Posts `log-diverged` once that is durable. */
  readonly diverged: Effect = {
    run: post =>
      this.#next(
        async () => await this.#create(this.#divergedPath),
        noted => post({ kind: 'log-diverged', noted } as LogDiverged)
      )
  }

  async isDiverged (): Promise<boolean> {
    return await this.#disk.stat(this.#divergedPath) !== undefined
  }

  /** The log was given up. Durable with the next sync of the folder: given up twice it is gone no less. */
  async removeDiverged (): Promise<void> {
    await this.#disk.remove(this.#divergedPath)
  }

  /** The log is whole again. Posts {@link AmnesiaOver}. */
  readonly over: Effect = {
    run: post =>
      this.#next(async () => {
        await this.remove()
        await this.#disk.syncFolder(dirname(this.#directory))
      }, noted => post({ kind: 'amnesia-over', noted } as AmnesiaOver))
  }

  /** Resolves when no change is under way. */
  async settled (): Promise<void> {
    await this.#last
  }

  #next (change: () => Promise<void>, done: (noted: boolean) => void): void {
    this.#last = this.#last.then(change).then(() => done(true), (error: unknown) => {
      this.#onError(error)
      done(false)
    })
  }

  get #divergedPath (): string {
    return `${this.#directory}.astray`
  }

  #path (note: AmnesiaNote): string {
    return `${this.#directory}.${endings[note]}`
  }
}
