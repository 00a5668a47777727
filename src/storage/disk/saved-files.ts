/**
 * Saves what a broker has learned from outside in the folder `meta`, for a start while the source fails. The
 * broker can do without these files, so one that is damaged or cannot be written only causes a warning.
 */
import { join } from 'node:path'
import { realDelay } from '../../base/host/real-timers.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { checkedContent, readWhole, writeChecked } from './checked-file.ts'
import { RealDisk } from './real-disk.ts'

const formatVersion = 1
export const savedFileLimits = { bytesMax: 64 * 1024 * 1024, retryMs: 30_000 }

/** A map that is stored as JSON. */
export interface SavedFile<Value> {
  /** The content at the start. */
  readonly entries: ReadonlyMap<string, Value>
  /** Replaces the content in the background, unless it is the same. */
  save(entries: Iterable<readonly [string, Value]>): void
}

export class SavedFiles {
  readonly #dataDir: string
  readonly #logger: Logger
  readonly #disk = new RealDisk()
  /** The newest content that each path still has to get. */
  readonly #unwritten = new Map<string, Buffer>()
  #state: 'unlocked' | 'open' | 'closed' = 'unlocked'
  #writing = Promise.resolve()
  #willRetry = false

  constructor (dataDir: string, logger: Logger) {
    this.#dataDir = dataDir
    this.#logger = logger
  }

  /** Never rejects. */
  async load<Value> (name: string): Promise<SavedFile<Value>> {
    if (this.#dataDir === 'memory') return { entries: new Map(), save: () => {} }
    const path = join(this.#dataDir, 'meta', name)
    const entries = await this.#read<Value>(path).catch(({ message, code }: NodeJS.ErrnoException) => {
      // The start itself reports a data folder that cannot be used.
      if (code !== 'EACCES' && code !== 'ENOTDIR') {
        this.#logger.warn({ path, reason: message }, 'a saved copy cannot be read, so the broker starts without it')
      }
      return undefined
    })
    let last = entries && JSON.stringify([...entries])
    const save: SavedFile<Value>['save'] = next => {
      const text = JSON.stringify([...next])
      if (text === last) return
      last = text
      this.#unwritten.set(path, Buffer.from(text))
      this.#flush()
    }
    return { entries: entries ?? new Map(), save }
  }

  /** Begins to write. Call it when this broker has locked the data folder. */
  open (): void {
    if (this.#state === 'unlocked') this.#state = 'open'
    this.#flush()
  }

  /** Writes what is left. Call it before the folder is unlocked. */
  async close (): Promise<void> {
    this.#flush()
    this.#state = 'closed'
    await this.#writing
  }

  async #read<Value> (path: string): Promise<Map<string, Value>> {
    const bytes = await readWhole(this.#disk, path)
    if (bytes === undefined) return new Map()
    const content = checkedContent(bytes, formatVersion)
    if (content === undefined) throw new Error('it is damaged')
    return new Map(JSON.parse(new TextDecoder().decode(content)) as Array<[string, Value]>)
  }

  #flush (): void {
    if (this.#state !== 'open') return
    this.#writing = this.#writing.then(async () => {
      for (const [path, content] of [...this.#unwritten]) await this.#write(path, content)
    })
  }

  async #write (path: string, content: Buffer): Promise<void> {
    try {
      if (content.length <= savedFileLimits.bytesMax) await writeChecked(this.#disk, path, formatVersion, content)
      else this.#logger.warn({ path, bytes: content.length }, 'a copy is too large to be saved for the next start')
      if (this.#unwritten.get(path) === content) this.#unwritten.delete(path)
    } catch (error) {
      if (this.#willRetry) return
      this.#willRetry = true
      this.#logger.warn({ path, reason: (error as Error).message }, 'a copy cannot be saved for the next start')
      realDelay(savedFileLimits.retryMs, { ref: false }).then(() => {
        this.#willRetry = false
        this.#flush()
      }, () => {})
    }
  }
}
