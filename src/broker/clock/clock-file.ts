/**
 * The file `meta/clock`, which tells a starting broker how far the date has moved since its last run. It is overwritten
 * in place, which works on a full disk. Older content only makes the broker wait longer, so only a run's first write
 * and new gaps are synced. Without any content, the next start would rely on file times, which may be wrong.
 *
 * ```
 *  0 crc32c of the rest u32 | 4 format version u32 | 8 date f64 | 16 eight waits: jump f64, time left f64, or zeros
 *  144 crc32c of the rest u32 | 148 eight gaps: from f64, until f64, or zeros
 * ```
 * The second line exists only once there has been a gap.
 */
import { join } from 'node:path'
import { crc32c } from '../../base/encoding/crc32c.ts'
import { earliestDateMs } from '../../base/timing/dates.ts'
import { readWhole, writeAt } from '../../storage/disk/checked-file.ts'
import { briefly, type Disk } from '../../storage/disk/disk.ts'
import { type DateGap, dateGapsMax } from './date-gaps.ts'
import { type DeletionWait, deletionWaitsMax } from './deletion-waits.ts'

const formatVersion = 1
const waitsAt = 16
const waitBytes = 16
const gapsAt = waitsAt + deletionWaitsMax * waitBytes
const gapsBytes = 4 + dateGapsMax * 16

export interface LastRun {
  readonly dateMs: number
  readonly waits: readonly DeletionWait[]
  /** A write without them leaves the stored ones as they are. */
  readonly gaps?: readonly DateGap[] | undefined
}

export class ClockFile {
  readonly #disk: Disk
  readonly #folder: string
  #exists = false
  #isDurable = false
  #gaps: readonly DateGap[] = []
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
    const run = (bytes && parse(bytes.subarray(0, gapsAt))) ?? await this.#estimate(wallMs)
    this.#gaps = bytes === undefined ? [] : parseGaps(bytes.subarray(gapsAt))
    return run && { ...run, ...this.#gaps.length > 0 && { gaps: this.#gaps } }
  }

  lacks (gaps = this.#gaps): boolean {
    return String(gaps) !== String(this.#gaps)
  }

  /** Never rejects, because the disk logs its own failures. While a write is in flight, it only waits for that. */
  async write (run: LastRun): Promise<void> {
    await (this.#writing ??= this.#write(run).catch(() => {}).finally(() => {
      this.#writing = undefined
    }))
  }

  async #write (run: LastRun): Promise<void> {
    const { gaps = this.#gaps } = run
    const parts = [format(run), ...this.lacks(gaps) ? [formatGaps(gaps)] : []]
    const file = await this.#disk.open(join(this.#folder, 'clock'), 'write', briefly)
    this.#exists = true
    await writeAt(file, parts, 0, !this.#isDurable || this.lacks(gaps)).finally(async () => await file.close())
    if (!this.#isDurable) await this.#disk.syncFolder(this.#folder)
    this.#isDurable = true
    this.#gaps = gaps
  }

  /**
   * Without a valid file, the times of two files that earlier versions write too say when the last run ended. A wrong
   * clock may have written those, so they can only put the date back, unless the machine's date is impossible.
   */
  async #estimate (wallMs: number): Promise<LastRun | undefined> {
    const found = await Promise.all(
      ['disk-probe', 'hard-state'].map(async name =>
        await this.#disk.stat(join(this.#folder, name)).catch(() => undefined)
      )
    )
    const dateMs = Math.max(...found.map(stat => stat?.modifiedMs ?? -Infinity))
    if (dateMs === -Infinity) return undefined
    return { dateMs: wallMs < earliestDateMs ? dateMs : Math.min(dateMs, wallMs), waits: [] }
  }
}

function format ({ dateMs, waits }: LastRun): Uint8Array {
  const bytes = new Uint8Array(gapsAt)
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
  if (bytes.length !== gapsAt || view.getUint32(0) !== crc32c(bytes.subarray(4))) return undefined
  if (view.getUint32(4) !== formatVersion) return undefined
  const waits = Array.from({ length: deletionWaitsMax }, (_, index) => {
    const at = waitsAt + index * waitBytes
    return { jumpMs: view.getFloat64(at), leftMs: view.getFloat64(at + 8) }
  })
  return { dateMs: view.getFloat64(8), waits: waits.filter(({ leftMs }) => leftMs > 0) }
}

function formatGaps (gaps: readonly DateGap[]): Uint8Array {
  const bytes = new Uint8Array(gapsBytes)
  const view = new DataView(bytes.buffer)
  for (const [index, ms] of gaps.flat().entries()) view.setFloat64(4 + 8 * index, ms)
  view.setUint32(0, crc32c(bytes.subarray(4)))
  return bytes
}

function parseGaps (bytes: Uint8Array): DateGap[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  if (bytes.length !== gapsBytes || view.getUint32(0) !== crc32c(bytes.subarray(4))) return []
  const gapAt = (at: number): DateGap => [view.getFloat64(at), view.getFloat64(at + 8)]
  return Array.from({ length: dateGapsMax }, (_, index) => gapAt(4 + 16 * index)).filter(([, untilMs]) => untilMs > 0)
}
