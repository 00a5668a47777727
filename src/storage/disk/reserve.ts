/**
 * The file `meta/reserve`, which sets space aside for the writes that a broker needs in order to free a full disk. Only
 * the main thread changes it.
 *
 * The reserve is lent rather than spent. It shrinks by little more than a failed write needs, so that the free space
 * stays below the amount at which partitions resume. It takes back any space that becomes free, before they notice it.
 */
import { join } from 'node:path'
import { realTimers } from '../../base/host/real-timers.ts'
import { seededRandom } from '../../base/prng.ts'
import { readAt, syncFile, writeAt } from './checked-file.ts'
import { type Disk, ignoreDiskFull, withFile } from './disk.ts'

const reserveBytes = 16 << 20
const pieceBytes = 1 << 20
/** How often lent space is reclaimed. Partitions look for space once a second. */
const reclaimMs = 100

export interface Loan {
  /** What the write still lacks. It gets nothing if the reserve cannot cover that, and at most a piece at a time. */
  readonly neededBytes: number
  /** What to lend beyond that, if the reserve has it. */
  readonly spareBytes: number
}

export class Reserve {
  readonly #disk: Disk
  readonly #folder: string
  readonly #path: string
  /** The size that the file had before it lent space, or 0 if it has that size again. */
  #owedSize = 0
  #hasLent = false
  #isChecked = false
  #timer: NodeJS.Timeout | undefined
  #isClosed = false
  #last: Promise<unknown> = Promise.resolve()

  constructor (disk: Disk, metaFolder: string) {
    this.#disk = disk
    this.#folder = metaFolder
    this.#path = join(metaFolder, 'reserve')
  }

  /**
   * Enlarges the file. It takes at most a quarter of the free space, so that a nearly full disk still accepts writes.
   * @returns whether the reserve has its full size
   */
  async fill (): Promise<boolean> {
    return await this.#inTurn(async size => {
      if (size > 0 && !this.#isChecked) size = await this.#dropCompressible(size)
      if (size >= reserveBytes) return true
      const freeBytes = await this.#disk.freeBytes(this.#folder)
      if (freeBytes < pieceBytes && this.#disk.usage !== undefined) {
        // An earlier process may have lent the rest, so the space that returns must go to the reserve first.
        this.#owe(shareOf((await this.#disk.usage(this.#folder)).usedBytes))
      }
      const wanted = shareOf(size + freeBytes)
      await this.#grow(size, wanted)
      return wanted === reserveBytes
    })
  }

  /** Frees space for a write that has failed. Returns whether the write is worth another attempt. */
  async lend ({ neededBytes, spareBytes }: Loan): Promise<boolean> {
    const bytes = Math.min(neededBytes + spareBytes, pieceBytes)
    return await this.#inTurn(async size => {
      const freeBytes = await this.#disk.freeBytes(this.#folder)
      if (size === 0 || size + freeBytes < neededBytes) return false
      // Writes that have failed together share what is free. Far more than that means that a quota is in the way.
      if (freeBytes >= bytes && freeBytes < reserveBytes) return true
      this.#hasLent = true
      this.#owe(size)
      await withFile(await this.#disk.open(this.#path, 'write'), async file => {
        await file.truncate(Math.max(0, size - bytes))
        // Some file systems reuse the blocks only once the truncation is durable.
        await syncFile(file)
      })
      return true
    })
  }

  async close (): Promise<void> {
    this.#isClosed = true
    realTimers.clearTimeout(this.#timer)
    await this.#last
  }

  #owe (size: number): void {
    this.#owedSize = Math.max(this.#owedSize, size)
    if (this.#owedSize === 0 || this.#isClosed) return
    this.#timer ??= realTimers.setTimeout(() => {
      // The disk logs its own failures.
      this.#inTurn(size => this.#reclaim(size)).catch(() => {}).then(() => {
        this.#timer = undefined
        this.#owe(0)
      })
    }, reclaimMs).unref()
  }

  /** Takes back as much of the lent space as is free. After a new loan it waits one round, to let that write finish. */
  async #reclaim (size: number): Promise<void> {
    if (size >= this.#owedSize) this.#owedSize = 0
    else if (this.#hasLent) this.#hasLent = false
    else await this.#grow(size, Math.min(this.#owedSize, size + await this.#disk.freeBytes(this.#folder)))
  }

  /** Runs the changes one at a time, because a write behind a concurrent truncation would leave a hole. */
  #inTurn<Result> (change: (size: number) => Promise<Result>): Promise<Result> {
    const done = this.#last.then(async () => await change((await this.#disk.stat(this.#path))?.size ?? 0))
    this.#last = done.catch(() => {})
    return done
  }

  /** Empties a file of version 0.7.0, which holds only ones, once there is room for a new one. Returns the size. */
  async #dropCompressible (size: number): Promise<number> {
    if (shareOf(await this.#disk.freeBytes(this.#folder)) < reserveBytes) return size
    const start = new Uint8Array(8)
    await withFile(await this.#disk.open(this.#path, 'read'), file => readAt(file, start, 0))
    this.#isChecked = true
    if (start.some(byte => byte !== 1)) return size
    await this.#disk.remove(this.#path)
    return 0
  }

  /**
   * Writes random bytes, because a file system may compress others. Each piece is synced, and so gets its own extent:
   * btrfs frees none of an extent while a part of it is in use.
   */
  async #grow (size: number, wanted: number): Promise<void> {
    if (wanted <= size) return
    const words = new Uint32Array(Math.ceil(Math.min(pieceBytes, wanted - size) / 4)).map(seededRandom(size).uint32)
    const piece = new Uint8Array(words.buffer)
    const file = await this.#disk.open(this.#path, 'write')
    try {
      for (let at = size; at < wanted; at += piece.length) {
        await writeAt(file, [piece.subarray(0, wanted - at)], at, true)
      }
    } catch (error) {
      ignoreDiskFull(error)
    } finally {
      await file.close()
    }
  }
}

/** Returns the size of the reserve for this much space: a quarter, in whole pieces. */
function shareOf (bytes: number): number {
  return Math.min(reserveBytes, Math.floor(bytes / 4 / pieceBytes) * pieceBytes)
}
