/**
 * The file `meta/clock`, which tells a starting broker how far the date has moved since its last run. It is overwritten
 * in place, which works on a full disk. Older content only makes the broker wait longer, so only a run's first write is
 * synced. Without any content, the next start would rely on file times, which a wrong clock may have written.
 *
 * ```
 *  0 crc32c of the rest u32 | 4 format version u32 | 8 date f64 | 16 eight waits: jump f64, time left f64, or zeros
 * ```
 */
import { join } from 'node:path'
import { crc32c } from '../base/encoding/crc32c.ts'
import { readWhole, writeAt } from '../disk/checked-file.ts'
import { briefly, type Disk } from '../disk/disk.ts'
import { type DeletionWait, deletionWaitsMax } from './deletion-waits.ts'

const formatVersion = 1
const waitsAt = 16
const waitBytes = 16
const fileBytes = waitsAt + deletionWaitsMax * waitBytes

export interface LastRun {
  readonly dateMs: number
  readonly waits: readonly DeletionWait[]
}

export class ClockFile {
  readonly #disk: Disk
  readonly #folder: string
  #exists = false
  #isDurable = false
  #writing: Promise<void> | undefined

  constructor (disk: Disk, dataDir: string) {
    this.#disk = disk
    this.#folder = join(dataDir, 'meta')
  }

  get exists (): boolean {
    return this.#exists
  }

  /** Returns undefined for a new data folder. @param wallMs  what the machine's clock shows */
  async read (wallMs = Infinity): Promise<LastRun | undefined> {
    const bytes = await readWhole(this.#disk, join(this.#folder, 'clock')).catch(() => undefined)
    this.#exists = bytes !== undefined
    return (bytes && parse(bytes)) ?? await this.#estimate(wallMs)
  }

  /** Never rejects, because the disk logs its own failures. While a write is in flight, it only waits for that. */
  async write (run: LastRun): Promise<void> {
    await (this.#writing ??= this.#write(format(run)).catch(() => {}).finally(() => {
      this.#writing = undefined
    }))
  }

  async #write (bytes: Uint8Array): Promise<void> {
    const file = await this.#disk.open(join(this.#folder, 'clock'), 'write', briefly)
    this.#exists = true
    await writeAt(file, [bytes], 0, !this.#isDurable).finally(async () => await file.close())
    if (!this.#isDurable) await this.#disk.syncFolder(this.#folder)
    this.#isDurable = true
  }

  /**
   * Without a valid file, the times of two files that earlier versions write too say when the last run ended. A wrong
   * clock may have written those, so they can only put the date back.
   */
  async #estimate (wallMs: number): Promise<LastRun | undefined> {
    const found = await Promise.all(
      ['disk-probe', 'hard-state'].map(async name =>
        await this.#disk.stat(join(this.#folder, name)).catch(() => undefined)
      )
    )
    const dateMs = Math.max(...found.map(stat => stat?.modifiedMs ?? -Infinity))
    return dateMs === -Infinity ? undefined : { dateMs: Math.min(dateMs, wallMs), waits: [] }
  }
}

function format ({ dateMs, waits }: LastRun): Uint8Array {
  const bytes = new Uint8Array(fileBytes)
  const view = new DataView(bytes.buffer)
  view.setUint32(4, formatVersion)
  view.setFloat64(8, dateMs)
  for (const [index, { jumpMs, leftMs }] of waits.entries()) {
    view.setFloat64(waitsAt + index * waitBytes, jumpMs)
    view.setFloat64(waitsAt + index * waitBytes + 8, leftMs)
  }
  view.setUint32(0, crc32c(bytes.subarray(4)))
  return bytes
}

function parse (bytes: Uint8Array): LastRun | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  if (bytes.length !== fileBytes || view.getUint32(0) !== crc32c(bytes.subarray(4))) return undefined
  if (view.getUint32(4) !== formatVersion) return undefined
  const waits = Array.from({ length: deletionWaitsMax }, (_, index) => {
    const at = waitsAt + index * waitBytes
    return { jumpMs: view.getFloat64(at), leftMs: view.getFloat64(at + 8) }
  })
  return { dateMs: view.getFloat64(8), waits: waits.filter(({ leftMs }) => leftMs > 0) }
}
