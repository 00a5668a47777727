/**
 * The file `meta/archive`, which names the folder that last had this broker's marker. With it, even a broker without
 * archived history can tell an empty mount point from a new store.
 */
import { readChecked, writeChecked } from '../disk/checked-file.ts'
import { type Disk, ignoreDiskFull } from '../disk/disk.ts'

const formatVersion = 1

export class StorePointer {
  readonly #disk: Disk
  readonly #path: string
  #hasTriedWrite = false

  constructor (disk: Disk, path: string) {
    this.#disk = disk
    this.#path = path
  }

  async names (folder: string): Promise<boolean> {
    return new TextDecoder().decode(await readChecked(this.#disk, this.#path, formatVersion)) === folder
  }

  /** Only the first call writes, as checks may overlap. A full disk does without the file, since uploads free it. */
  async write (folder: string): Promise<void> {
    if (this.#hasTriedWrite) return
    this.#hasTriedWrite = true
    if (await this.names(folder)) return
    await writeChecked(this.#disk, this.#path, formatVersion, Buffer.from(folder)).catch(ignoreDiskFull)
  }
}
