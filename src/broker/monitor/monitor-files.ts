/**
 * The two files that keep history and alerts across restarts. Both have checksums and are replaced atomically. Nothing
 * depends on them: a file that is missing, damaged or of a newer format counts as empty.
 *
 * ```
 *  meta/history   0 length of the index u32 LE | 4 index as JSON | 648 float32 LE for each series of the index
 *  meta/alerts    JSON
 * ```
 */
import { join } from 'node:path'
import type { Alert } from '../../protocol/domain/alert.ts'
import { integerOf, isBoolean, isText, listOf, objectOf } from '../../base/encoding/guards.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { isSeriesName } from '../../protocol/domain/series.ts'
import { readChecked, writeChecked } from '../../storage/disk/checked-file.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import type { SavedAlerts } from './evaluator.ts'
import { type History, valuesPerSeries } from './history.ts'
import { bufferOf } from '../../base/buffers.ts'

const formatVersion = 1
const seriesBytes = valuesPerSeries * Float32Array.BYTES_PER_ELEMENT
/** The history is not written if that would leave less space than this, because messages need it more. */
const freeBytesMin = 64 * 1024 * 1024
const entriesMax = 100_000

interface Index {
  readonly intervalMs: number
  readonly slot: number
  readonly series: ReadonlyArray<{ readonly name: string, readonly key: string, readonly activeSlot: number }>
}

const isIndex = objectOf<Index>({
  intervalMs: integerOf(1),
  slot: integerOf(0),
  series: listOf(objectOf<Index['series'][number]>({ name: isText, key: isText, activeSlot: integerOf(0) }), entriesMax)
})
const isAlert = objectOf<Alert>({
  fingerprint: isText,
  rule: isText,
  severity: isText,
  resource: isText,
  subject: isText,
  broker: isText,
  summary: isText,
  remedy: isText,
  startsAtMs: integerOf(0),
  endsAtMs: integerOf(-1)
})
const isUnsent = listOf(objectOf<{ webhook: string, alert: Alert }>({ webhook: isText, alert: isAlert }), entriesMax)
const isSavedAlerts = objectOf<SavedAlerts>({
  firing: listOf(objectOf<SavedAlerts['firing'][number]>({ alert: isAlert, wasSent: isBoolean }), entriesMax),
  past: listOf(isAlert, entriesMax),
  unsent: (value): value is SavedAlerts['unsent'] => value === undefined || isUnsent(value)
})

export class MonitorFiles {
  readonly #disk: Disk
  readonly #folder: string
  readonly #logger: Logger
  /** The files whose last write failed, so that a lasting failure is logged once. */
  readonly #failing = new Set<string>()

  constructor (disk: Disk, folder: string, logger: Logger) {
    this.#disk = disk
    this.#folder = folder
    this.#logger = logger
  }

  async readHistory (history: History): Promise<void> {
    await this.#read('history', content => {
      const start = 4 + content.readUInt32LE()
      const index: unknown = JSON.parse(content.toString('utf8', 4, start))
      if (!isIndex(index) || content.length !== start + index.series.length * seriesBytes) throw new Error('malformed')
      // If the sampling interval has changed, discard the saved history: its values would appear at the wrong times.
      if (index.intervalMs !== history.intervalMs) return
      // Copy the bytes to a new buffer, because a Float32Array must start at a multiple of four bytes.
      const values = new Float32Array(new Uint8Array(content.subarray(start)).buffer)
      history.restore(
        index.slot,
        index.series.flatMap(({ name, ...rest }, at) =>
          isSeriesName(name)
            ? { name, ...rest, values: values.subarray(at * valuesPerSeries, (at + 1) * valuesPerSeries) }
            : []
        )
      )
    })
  }

  async writeHistory (history: History): Promise<void> {
    await this.#write('history', async () => {
      const freeBytes = await this.#disk.freeBytes(this.#folder)
      const all = [...history.all()]
      if (freeBytes - all.length * seriesBytes < freeBytesMin) throw new Error('the disk is nearly full')
      const series = all.map(({ name, key, activeSlot }) => ({ name, key, activeSlot }))
      const index: Index = { intervalMs: history.intervalMs, slot: history.slot, series }
      const text = Buffer.from(JSON.stringify(index))
      // The values are copied, because they change while the file is written.
      const content = Buffer.concat([Buffer.alloc(4), text, ...all.map(({ values }) => new Uint8Array(values.buffer))])
      content.writeUInt32LE(text.length)
      return content
    })
  }

  async readAlerts (): Promise<SavedAlerts | undefined> {
    return await this.#read('alerts', content => {
      const saved: unknown = JSON.parse(content.toString())
      if (!isSavedAlerts(saved)) throw new Error('malformed')
      return saved
    })
  }

  /** Returns whether the file was written. */
  async writeAlerts (saved: SavedAlerts): Promise<boolean> {
    await this.#write('alerts', async () => Buffer.from(JSON.stringify(saved)))
    return !this.#failing.has('alerts')
  }

  async #read<T> (name: string, parse: (content: Buffer) => T): Promise<T | undefined> {
    const path = join(this.#folder, name)
    try {
      if (await this.#disk.stat(path) === undefined) return undefined
      const content = await readChecked(this.#disk, path, formatVersion)
      if (content === undefined) throw new Error('it is damaged, or of a newer version')
      return parse(bufferOf(content))
    } catch (error) {
      this.#logger.warn({ path, reason: (error as Error).message }, `cannot read the ${name}; starting without`)
      return undefined
    }
  }

  async #write (name: string, contentOf: () => Promise<Uint8Array>): Promise<void> {
    const path = join(this.#folder, name)
    try {
      await writeChecked(this.#disk, path, formatVersion, await contentOf())
      this.#failing.delete(name)
    } catch (error) {
      if (this.#failing.has(name)) return
      this.#failing.add(name)
      this.#logger.warn({ path, reason: (error as Error).message }, `cannot save the ${name}; keeping it in memory`)
    }
  }
}
