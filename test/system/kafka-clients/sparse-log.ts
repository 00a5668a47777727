/**
 * Writes the log of a partition while its broker is stopped. Large batches of zeros cost no room: their bodies are
 * holes in the files.
 */
import { open, readdir, rm, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { lastOffsetDeltaOf, stamp } from '../../../src/protocol/record/record-batch.ts'

const segmentBytesMax = 2 ** 30
/** What follows in a batch is zeros. */
const writtenBytesMax = 4096
const term = 1

export class SparseLog {
  readonly #directory: string
  #file: FileHandle | undefined
  #position = 0
  #offset = 0

  private constructor (directory: string) {
    this.#directory = directory
  }

  /** In place of what the partition has. The next start scans it, as after a crash. */
  static async replace (directory: string): Promise<SparseLog> {
    for (const name of await readdir(directory)) if (!name.endsWith('.snapshot')) await rm(join(directory, name))
    return new SparseLog(directory)
  }

  /** Stamps the batch with its offset. */
  async append (batch: Uint8Array): Promise<void> {
    if (this.#file === undefined || this.#position + batch.length > segmentBytesMax) {
      await this.close()
      this.#file = await open(join(this.#directory, `${String(this.#offset).padStart(20, '0')}.log`), 'w')
    }
    stamp(batch, 0, this.#offset, term)
    await this.#file.write(batch, 0, Math.min(batch.length, writtenBytesMax), this.#position)
    this.#position += batch.length
    this.#offset += lastOffsetDeltaOf(batch, 0) + 1
  }

  async close (): Promise<void> {
    await this.#file?.truncate(this.#position)
    await this.#file?.close()
    this.#position = 0
  }
}
