/**
 * The segment files that one thread keeps open for reading. A file that leaves the cache closes after its last use.
 *
 * A consumer that catches up reads its partitions in turn, which would defeat a cache that evicts the least recently
 * used file. So beyond the limit, a part of such a cycle's files stays open, and only the rest is opened for each read.
 */
import { assert } from '../../../base/assert.ts'
import { CycleCache } from '../../../base/collections/cycle-cache.ts'
import type { Disk, DiskFile } from '../../disk/disk.ts'
import { IoQuota } from '../../disk/io-quota.ts'
import type { ReadSpeed } from './inline-read-policy.ts'
import { replacedError } from './stale-plans.ts'

export const hintsPerFile = 8

export interface OpenFile extends ReadSpeed {
  readonly directory: string
  /** The file's path. */
  readonly key: string
  readonly fileId: number
  readonly file: DiskFile
  /** How many reads are using the file or are about to. The file stays open for them even if the cache evicts it. */
  users: number
  /** The (offset, position) pairs at which recent reads ended, so that sequential readers resume exactly there. */
  readonly hints: number[]
  nextHint: number
  /** Whether the file still counts against {@link FileLimits.newMax}. */
  isNew: boolean
  closing: boolean
}

export interface FileLimits {
  /** How many files may be between their opening and the end of their first read. One fetch can want thousands. */
  readonly newMax: number
  /** How many files unsent responses may hold open. */
  readonly lentMax: number
  /** Returns how many files may stay open, while `held` are. `descriptor` belongs to one that was just opened. */
  keptMax(held: number, descriptor?: number): number
}

export const fixedFileLimits = (filesMax: number): FileLimits => ({
  newMax: 32,
  lentMax: Math.ceil(filesMax / 2),
  keptMax: () => filesMax
})

export class OpenFiles {
  readonly #disk: Disk
  readonly #limits: FileLimits
  readonly #new: IoQuota
  readonly #files = new CycleCache<OpenFile>(open => this.#removed(open))
  readonly #byDirectory = new Map<string, Set<OpenFile>>()
  readonly #opening = new Map<string, Promise<OpenFile>>()
  readonly #closing = new Set<Promise<unknown>>()

  constructor (disk: Disk, limits: FileLimits) {
    this.#disk = disk
    this.#limits = limits
    this.#new = new IoQuota(limits.newMax)
  }

  get count (): number {
    return this.#files.size
  }

  /** Returns the file if it is open. It then stays so until {@link unuse}. */
  use (key: string, fileId: number): OpenFile | undefined {
    const open = this.#files.use(key)
    if (open?.fileId !== fileId) return undefined
    open.users++
    return open
  }

  /** Like {@link use}, but opens the file if necessary. */
  async open (directory: string, key: string, fileId: number): Promise<OpenFile> {
    // Another read's failure does not count, because it may have wanted an older file that has since been replaced.
    while (this.#opening.has(key)) await this.#opening.get(key)!.catch(() => {})
    const open = this.use(key, fileId)
    if (open !== undefined) return open
    const opening = this.#open(directory, key, fileId).finally(() => this.#opening.delete(key))
    this.#opening.set(key, opening)
    return await opening
  }

  /** Notes that a read needs the disk no more, although a slow client may keep the file in use. */
  wasRead (open: OpenFile): void {
    if (open.isNew) this.#new.release()
    open.isNew = false
  }

  unuse (open: OpenFile): void {
    if (--open.users === 0 && open.closing) this.#close(open)
    this.wasRead(open)
  }

  /** Closes the files that exceed the present limit. */
  trim (descriptor?: number): void {
    const filesMax = this.#limits.keptMax(this.#files.size, descriptor)
    while (this.#files.size > filesMax) this.#files.evict()
  }

  /** Closes the files that were not read since the previous call. */
  sweep (): void {
    this.#files.sweep()
  }

  forget (directory: string): void {
    for (const open of this.#byDirectory.get(directory) ?? []) this.#remove(open)
    for (const [key, opening] of this.#opening) {
      if (key.startsWith(directory)) opening.then(open => this.#remove(open), () => {})
    }
  }

  async close (): Promise<void> {
    while (this.#opening.size > 0) await Promise.allSettled(this.#opening.values())
    for (const open of this.#files.values()) this.#remove(open)
    await Promise.all(this.#closing)
  }

  checkInvariants (): void {
    const listed = [...this.#byDirectory.values()].flatMap(files => [...files])
    assert(listed.length === this.#files.size, 'each cached file is listed under its folder')
    assert(listed.every(open => !open.closing && this.#files.peek(open.key) === open), 'listed files are cached')
  }

  async #open (directory: string, key: string, fileId: number): Promise<OpenFile> {
    this.#files.remove(key)
    await new Promise(resolve => this.#new.run({ start: resolve }))
    let file: DiskFile | undefined
    try {
      file = await this.#disk.open(key, 'read', { onWanted: () => this.#files.remove(key) })
      if ((await file.stat()).id !== fileId) throw replacedError(key)
    } catch (error) {
      await file?.close().catch(() => {})
      this.#new.release()
      throw error
    }
    const hints = new Array<number>(hintsPerFile * 2).fill(-1)
    const open = {
      directory,
      key,
      fileId,
      file,
      users: 1,
      hints,
      nextHint: 0,
      quick: false,
      isNew: true,
      closing: false
    }
    this.#files.add(key, open)
    this.#byDirectory.set(directory, (this.#byDirectory.get(directory) ?? new Set<OpenFile>()).add(open))
    this.trim(file.fd)
    return open
  }

  #remove (open: OpenFile): void {
    if (!open.closing) this.#files.remove(open.key)
  }

  #removed (open: OpenFile): void {
    const siblings = this.#byDirectory.get(open.directory)!
    siblings.delete(open)
    if (siblings.size === 0) this.#byDirectory.delete(open.directory)
    open.closing = true
    if (open.users === 0) this.#close(open)
  }

  #close ({ file }: OpenFile): void {
    const closing: Promise<unknown> = file.close().catch(() => {}).then(() => this.#closing.delete(closing))
    this.#closing.add(closing)
  }
}
