/** The disk of a broker with `data_dir: memory`. Its files last only as long as the process, so syncs do nothing. */
import { type Clock, systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { Disk, DiskDone, DiskFile, FileStat } from './disk.ts'
import { FileTree } from './file-tree.ts'
import { SparseBytes } from './sparse-bytes.ts'

interface Stored {
  readonly id: number
  readonly bytes: SparseBytes
  modifiedMs: number
}

function missing (path: string): Error {
  return Object.assign(new Error(`ENOENT: ${path}`), { code: 'ENOENT' })
}

function statOf ({ id, bytes, modifiedMs }: Stored): FileStat {
  return { size: bytes.size, id, modifiedMs }
}

export class MemoryDisk implements Disk {
  readonly #tree = new FileTree<Stored>()
  readonly #clock: Pick<Clock, 'wallMs'>
  #nextId = 1

  constructor (clock: Pick<Clock, 'wallMs'> = systemClock) {
    this.#clock = clock
  }

  async open (path: string, mode: 'read' | 'write'): Promise<DiskFile> {
    let stored = this.#tree.get(path)
    if (stored === undefined) {
      if (mode === 'read') throw missing(path)
      stored = { id: this.#nextId++, bytes: new SparseBytes(), modifiedMs: this.#clock.wallMs() }
      this.#tree.set(path, stored)
    }
    return new MemoryFile(path, stored, this.#clock)
  }

  async makeFolder (path: string): Promise<void> {
    this.#tree.makeFolder(path)
  }

  async syncFolder (): Promise<void> {}

  async list (path: string): Promise<string[]> {
    return this.#tree.list(path)
  }

  async stat (path: string): Promise<FileStat | undefined> {
    const stored = this.#tree.get(path)
    return stored === undefined ? undefined : statOf(stored)
  }

  async rename (from: string, to: string): Promise<void> {
    const stored = this.#tree.get(from)
    if (stored !== undefined) {
      this.#tree.delete(from)
      this.#tree.set(to, stored)
    } else if (this.#tree.hasFolder(from)) {
      this.#tree.moveFolder(from, to)
    } else {
      throw missing(from)
    }
  }

  async setModified (path: string, modifiedMs: number): Promise<void> {
    const stored = this.#tree.get(path)
    if (stored === undefined) throw missing(path)
    stored.modifiedMs = modifiedMs
  }

  async remove (path: string): Promise<void> {
    this.#tree.delete(path)
  }

  async removeFolder (path: string): Promise<void> {
    this.#tree.removeFolder(path)
  }

  async freeBytes (): Promise<number> {
    return Infinity
  }
}

class MemoryFile implements DiskFile {
  readonly path: string
  readonly #stored: Stored
  readonly #clock: Pick<Clock, 'wallMs'>

  constructor (path: string, stored: Stored, clock: Pick<Clock, 'wallMs'>) {
    this.path = path
    this.#stored = stored
    this.#clock = clock
  }

  writeNow (parts: readonly Uint8Array[], position: number): void {
    for (const part of parts) {
      this.#stored.bytes.write(part, position)
      position += part.length
    }
    this.#stored.modifiedMs = this.#clock.wallMs()
  }

  write (parts: readonly Uint8Array[], position: number, _sync: boolean, done: DiskDone): void {
    this.writeNow(parts, position)
    const bytes = parts.reduce((sum, part) => sum + part.length, 0)
    realTimers.queueMicrotask(() => done(undefined, bytes))
  }

  read (into: Uint8Array, position: number, done: DiskDone): void {
    const bytes = this.readNow(into, position)
    realTimers.queueMicrotask(() => done(undefined, bytes))
  }

  readNow (into: Uint8Array, position: number): number {
    return this.#stored.bytes.read(into, position)
  }

  sync (done: DiskDone): void {
    realTimers.queueMicrotask(() => done(undefined, 0))
  }

  async stat (): Promise<FileStat> {
    return statOf(this.#stored)
  }

  async truncate (size: number): Promise<void> {
    this.#stored.bytes.truncate(size)
    this.#stored.modifiedMs = this.#clock.wallMs()
  }

  async close (): Promise<void> {}
}
