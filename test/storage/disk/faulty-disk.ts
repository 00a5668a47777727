/**
 * A disk in memory for tests and simulations. Given a source of chance it can crash, tear writes, fail syncs, be full
 * and be slow, always the same way for the same seed.
 *
 * Like a real one it knows three places: the process's call, the page cache (what reads see), and the disk (what
 * survives {@link FaultyDisk.crash}). Names too are durable only after their folder was synced.
 */
import { dirname } from 'node:path'
import { OpenOperations } from '../../../src/storage/disk/open-operations.ts'
import { assert } from '../../../src/base/assert.ts'
import type { RandomSource } from '../../../src/base/prng.ts'
import type { Disk, DiskDone, DiskFile, FileStat } from '../../../src/storage/disk/disk.ts'
import { FileTree, isIn, movedPath } from '../../../src/storage/disk/file-tree.ts'
import { FaultyFile } from './faulty-file.ts'

export type DiskOperation =
  'open' |
  'write' |
  'read' |
  'sync' |
  'truncate' |
  'rename' |
  'remove' |
  'sync-folder' |
  'look'

export interface FaultyDiskOptions {
  /** Allows {@link FaultyDisk.crash} and {@link FaultyDisk.kill}; without it nothing beyond the files is kept. */
  readonly random?: RandomSource
  /** Runs `work` after `delayMs`, never at once. Default: a microtask or a timer. */
  readonly schedule?: (delayMs: number, work: () => void) => void
  /** How long an operation takes; default 0. */
  readonly delayMs?: (operation: DiskOperation, path: string) => number
  readonly wallMs?: () => number
  /** Whether new blocks whose first write failed stay unwritten, even if a later write and its sync succeed. */
  readonly keepsFailedExtents?: boolean
}

/** The chance with which a crash or a failed sync loses everything that it can. */
export const losingAll: RandomSource = { next: () => 0, uint32: () => 0 }

interface InFlightWrite {
  readonly file: FaultyFile
  readonly parts: readonly Uint8Array[]
  readonly position: number
}

/** `path` is what the change happens to: its folder's sync makes it durable. */
type NameChange =
  /** A file; undefined: the name goes. */
  { readonly kind: 'name', readonly path: string, readonly file: FaultyFile | undefined } |
  { readonly kind: 'folder-moved', readonly path: string, readonly from: string } |
  { readonly kind: 'folder-gone', readonly path: string }

function failure (code: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${path}`), { code })
}

function defaultSchedule (delayMs: number, work: () => void): void {
  if (delayMs > 0) setTimeout(work, delayMs)
  else queueMicrotask(work)
}

export class FaultyDisk implements Disk {
  readonly operations = new OpenOperations()
  /** Set by tests: an error to fail the operation with, before it does anything. */
  fault: ((operation: DiskOperation, path: string) => string | undefined) | undefined
  /** Bytes that all files together may hold. */
  capacity = Infinity
  delayMs: (operation: DiskOperation, path: string) => number
  /** How often each operation was asked for. */
  readonly counts = new Map<DiskOperation, number>()
  /** The descriptors of the process that uses this disk. */
  readonly descriptors = new Set<{ readonly path: string, readonly bytes: number }>()
  bytesRead = 0
  readonly #random: RandomSource | undefined
  readonly #schedule: (delayMs: number, work: () => void) => void
  readonly #wallMs: () => number
  readonly #options: FaultyDiskOptions
  readonly #names: FileTree<FaultyFile>
  /** The names that survive a crash, and the changes that do not surely. */
  readonly #durableNames: FileTree<FaultyFile>
  #nameChanges: NameChange[] = []
  readonly #inFlight = new Set<InFlightWrite>()
  #nextId = 1
  /** The process that used this disk is gone: nothing completes any more. */
  dead = false

  constructor (options: FaultyDiskOptions = {}, before?: FaultyDisk) {
    this.#options = options
    this.#names = before === undefined ? new FileTree() : before.#names
    this.#durableNames = before === undefined ? new FileTree() : before.#durableNames
    if (before !== undefined) {
      this.#nameChanges = before.#nameChanges
      this.#nextId = before.#nextId
      this.capacity = before.capacity
    }
    this.#random = options.random
    this.#schedule = options.schedule ?? defaultSchedule
    this.delayMs = options.delayMs ?? (() => 0)
    this.#wallMs = options.wallMs ?? (() => 0)
  }

  get canCrash (): boolean {
    return this.#random !== undefined
  }

  /** The size of each file, by its path. */
  get sizes (): Map<string, number> {
    return new Map(this.#names.entries().map(([path, file]) => [path, file.current.size]))
  }

  get usedBytes (): number {
    let bytes = 0
    for (const [, file] of this.#names.entries()) bytes += file.current.size
    return bytes
  }

  /**
   * The process dies: what it handed over stays, writes under way get somewhere. This object is dead then, as are its
   * files; returns the disk as the next process finds it.
   */
  kill (): FaultyDisk {
    this.dead = true
    for (const { file, parts, position } of this.#inFlight) {
      let at = position
      for (const part of parts) {
        const kept = this.#random!.next() < 0.5 ? part.length : Math.floor(this.#random!.next() * part.length)
        file.write(part.subarray(0, kept), at)
        at += kept
        if (kept < part.length) break
      }
    }
    this.#inFlight.clear()
    return new FaultyDisk(this.#options, this)
  }

  /**
   * The machine loses power: as {@link kill}, but of what was not synced, anything may be missing.
   * @param reordersNames  whether a later change of a name may survive without an earlier one
   */
  crash (reordersNames = false): FaultyDisk {
    const random = this.#random
    assert(random !== undefined, 'only a disk with chance can crash')
    this.kill()
    const kept = reordersNames
      ? this.#nameChanges.filter(() => random.next() < 0.5)
      : this.#nameChanges.slice(0, Math.floor(random.next() * (this.#nameChanges.length + 1)))
    for (const change of kept) applyName(this.#durableNames, change)
    this.#nameChanges = []
    const durable = this.#durableNames.entries()
    for (const file of new Set(durable.map(([, file]) => file))) file.crash(random)
    for (const [path] of this.#names.entries()) this.#names.delete(path)
    for (const [path, file] of durable) this.#names.set(path, file)
    return new FaultyDisk(this.#options, this)
  }

  /**
   * The kernel fails to write all dirty pages in the background. Reads still see them, and each file's next sync fails.
   * @returns whether there were any
   */
  failWriteback (random = this.#random): boolean {
    const dirty = this.#names.entries().filter(([, file]) => file.unsyncedFrom < Infinity)
    for (const [, file] of dirty) {
      this.syncFailed(file, file.lastChange, random)
      file.hasUnreportedError = true
    }
    return dirty.length > 0
  }

  /** The file system commits its journal, which makes all changes of names durable, and frees removed files. */
  commitNames (): void {
    for (const change of this.#nameChanges.splice(0)) applyName(this.#durableNames, change)
  }

  /** The kernel evicts the pages that it had failed to write. */
  dropFailedPages (): void {
    for (const [, file] of this.#names.entries()) file.dropCleanPages()
  }

  async open (path: string, mode: 'read' | 'write'): Promise<DiskFile> {
    await this.#turn('open', path)
    let file = this.#names.get(path)
    if (file === undefined) {
      if (mode === 'read') throw failure('ENOENT', path)
      file = new FaultyFile(this.#nextId++, this.canCrash)
      this.#setName({ kind: 'name', path, file })
    }
    return new OpenFaultyFile(this, path, file)
  }

  async makeFolder (path: string): Promise<void> {
    await this.#turn('look', path)
    this.#names.makeFolder(path)
  }

  async syncFolder (path: string): Promise<void> {
    await this.#turn('sync-folder', path)
    const pending: NameChange[] = []
    for (const change of this.#nameChanges) {
      if (dirname(change.path) !== path) {
        pending.push(change)
        continue
      }
      applyName(this.#durableNames, change)
      // Earlier changes inside a folder follow it when it is moved or removed.
      if (change.kind === 'folder-moved') {
        pending.splice(
          0,
          pending.length,
          ...pending.map(inside => ({ ...inside, path: movedPath(inside.path, change.from, change.path) }))
        )
      }
      if (change.kind === 'folder-gone') {
        pending.splice(0, pending.length, ...pending.filter(inside => !isIn(inside.path, change.path)))
      }
    }
    this.#nameChanges = pending
  }

  async list (path: string): Promise<string[]> {
    await this.#turn('look', path)
    return this.#names.list(path)
  }

  async stat (path: string): Promise<FileStat | undefined> {
    await this.#turn('look', path)
    const file = this.#names.get(path)
    return file === undefined ? undefined : statOf(file)
  }

  async rename (from: string, to: string): Promise<void> {
    await this.#turn('rename', to)
    const file = this.#names.get(from)
    if (file !== undefined) {
      this.#setName({ kind: 'name', path: to, file })
      this.#setName({ kind: 'name', path: from, file: undefined })
      return
    }
    if (!this.#names.hasFolder(from)) throw failure('ENOENT', from)
    this.#setName({ kind: 'folder-moved', path: to, from })
  }

  async setModified (path: string, modifiedMs: number): Promise<void> {
    await this.#turn('look', path)
    const file = this.#names.get(path)
    if (file === undefined) throw failure('ENOENT', path)
    file.modifiedMs = modifiedMs
  }

  async remove (path: string): Promise<void> {
    await this.#turn('remove', path)
    if (this.#names.get(path) !== undefined) this.#setName({ kind: 'name', path, file: undefined })
  }

  async removeFolder (path: string): Promise<void> {
    await this.#turn('remove', path)
    if (!this.#names.hasFolder(path)) return
    // File after file: a crash may find some of them.
    for (const [name] of this.#names.entries()) {
      if (isIn(name, path)) this.#setName({ kind: 'name', path: name, file: undefined })
    }
    this.#setName({ kind: 'folder-gone', path })
  }

  async freeBytes (path: string): Promise<number> {
    await this.#turn('look', path)
    return Math.max(0, this.capacity - this.usedBytes)
  }

  /** Bytes of a file as reads see them; for tests that damage it by {@link poke}. */
  peek (path: string): Uint8Array {
    const file = this.#names.get(path)
    if (file === undefined) throw failure('ENOENT', path)
    const bytes = new Uint8Array(file.current.size)
    file.current.read(bytes, 0)
    return bytes
  }

  /** See {@link FaultyFile.unsyncedFrom}. */
  unsyncedFrom (path: string): number {
    return this.#names.get(path)?.unsyncedFrom ?? Infinity
  }

  /** Puts a file there as if it had always been. */
  poke (path: string, bytes: Uint8Array): void {
    const file = new FaultyFile(this.#nextId++, this.canCrash)
    file.write(bytes, 0)
    if (this.canCrash) file.synced(file.lastChange)
    this.#names.set(path, file)
    this.#durableNames.set(path, file)
  }

  /** Flips a bit in place. Unlike after {@link poke}, those who have opened the file still have the same one. */
  flip (path: string, position: number): void {
    this.overwrite(path, position, Uint8Array.of(this.peek(path)[position]! ^ 1))
  }

  /** Changes bytes in place, on the disk and in the page cache. */
  overwrite (path: string, position: number, bytes: Uint8Array): void {
    const file = this.#names.get(path)!
    file.write(bytes, position)
    if (this.canCrash) file.synced(file.lastChange)
  }

  /** Flips bits, and remembers that for as long as the file exists. The same call again undoes it. */
  decay (path: string, position: number, mask: number): void {
    const { decayed } = this.#names.get(path)!
    this.overwrite(path, position, Uint8Array.of(this.peek(path)[position]! ^ mask))
    if (!decayed.delete(position)) decayed.set(position, mask)
  }

  decayOf (path: string): ReadonlyMap<number, number> {
    return this.#names.get(path)?.decayed ?? new Map()
  }

  /** Like {@link peek}, but as the file was written. */
  peekUndecayed (path: string): Uint8Array {
    const bytes = this.peek(path)
    for (const [position, mask] of this.decayOf(path)) bytes[position]! ^= mask
    return bytes
  }

  /**
   * Lets `operation` take its time; then it fails as the fault says, or succeeds. Never completes if the process died
   * meanwhile.
   */
  later (operation: DiskOperation, path: string, complete: (error: Error | undefined) => void): void {
    this.count(operation)
    const cohort = this.operations.begin()
    this.#schedule(this.delayMs(operation, path), () => {
      cohort.count--
      if (this.dead) return
      const code = this.fault?.(operation, path)
      complete(code === undefined ? undefined : failure(code, path))
    })
  }

  count (operation: DiskOperation): void {
    this.counts.set(operation, (this.counts.get(operation) ?? 0) + 1)
  }

  /** Records a write in flight, which a kill may tear. Returns a function that removes the record. */
  inFlight (write: InFlightWrite): () => void {
    this.#inFlight.add(write)
    return () => this.#inFlight.delete(write)
  }

  /** Writes as many bytes as the free space allows. @throws ENOSPC if some did not fit */
  put (file: FaultyFile, path: string, parts: readonly Uint8Array[], position: number): void {
    for (const part of parts) {
      const growth = Math.max(0, position + part.length - file.current.size)
      const room = growth === 0 ? 0 : this.capacity === Infinity ? Infinity : this.capacity - this.usedBytes
      const kept = growth <= room || growth === 0 ? part.length : Math.max(0, part.length - growth + Math.max(0, room))
      file.write(part.subarray(0, kept), position)
      file.modifiedMs = this.#wallMs()
      if (kept < part.length) throw failure('ENOSPC', path)
      position += kept
    }
  }

  syncFailed (file: FaultyFile, last: number, random = this.#random): void {
    if (random !== undefined) file.syncFailed(last, random, this.#options.keepsFailedExtents === true)
  }

  #turn (operation: DiskOperation, path: string): Promise<void> {
    return new Promise((resolve, reject) => {
      this.later(operation, path, error => error === undefined ? resolve() : reject(error))
    })
  }

  #setName (change: NameChange): void {
    applyName(this.#names, change)
    if (this.canCrash) this.#nameChanges.push(change)
  }
}

function applyName (names: FileTree<FaultyFile>, change: NameChange): void {
  if (change.kind === 'folder-moved') names.moveFolder(change.from, change.path)
  else if (change.kind === 'folder-gone') names.removeFolder(change.path)
  else if (change.file === undefined) names.delete(change.path)
  else names.set(change.path, change.file)
}

function statOf (file: FaultyFile): FileStat {
  return { size: file.current.size, id: file.id, modifiedMs: file.modifiedMs }
}

export class OpenFaultyFile implements DiskFile {
  readonly path: string
  readonly #disk: FaultyDisk
  readonly #file: FaultyFile
  #writing = false
  #closed = false

  constructor (disk: FaultyDisk, path: string, file: FaultyFile) {
    this.#disk = disk
    this.path = path
    this.#file = file
    disk.descriptors.add(this)
  }

  get bytes (): number {
    return this.#file.current.size
  }

  writeNow (parts: readonly Uint8Array[], position: number): void {
    this.#disk.count('write')
    if (this.#disk.dead) return
    const code = this.#disk.fault?.('write', this.path)
    if (code !== undefined) throw failure(code, this.path)
    this.#disk.put(this.#file, this.path, parts, position)
  }

  reserveNow (position: number, bytes: number): boolean {
    try {
      this.writeNow([new Uint8Array(bytes)], position)
      return true
    } catch {
      return false
    }
  }

  write (parts: readonly Uint8Array[], position: number, sync: boolean, done: DiskDone): void {
    assert(!this.#writing, 'one write of a file at a time')
    if (this.#disk.dead) return
    this.#writing = true
    const copy = [...parts]
    const landed = this.#disk.inFlight({ file: this.#file, parts: copy, position })
    this.#disk.later('write', this.path, error => {
      landed()
      let problem = error
      const before = this.#file.lastChange
      try {
        if (problem === undefined) this.#disk.put(this.#file, this.path, copy, position)
      } catch (full) {
        problem = full as Error
      }
      const finish = (result: Error | undefined): void => {
        this.#writing = false
        done(result, result === undefined ? copy.reduce((sum, part) => sum + part.length, 0) : 0)
      }
      if (problem !== undefined || !sync) finish(problem)
      else this.#syncThen(finish, before)
    })
  }

  read (into: Uint8Array, position: number, done: DiskDone): void {
    this.#disk.later('read', this.path, error => {
      done(error, error === undefined ? this.#read(into, position) : 0)
    })
  }

  readNow (into: Uint8Array, position: number): number {
    this.#disk.count('read')
    const code = this.#disk.fault?.('read', this.path)
    if (code !== undefined) throw failure(code, this.path)
    return this.#read(into, position)
  }

  #read (into: Uint8Array, position: number): number {
    const count = this.#file.current.read(into, position)
    this.#disk.bytesRead += count
    return count
  }

  sync (done: DiskDone): void {
    this.#syncThen(error => done(error, 0))
  }

  #syncThen (finish: (error: Error | undefined) => void, before = 0): void {
    const last = this.#file.lastChange
    this.#disk.later('sync', this.path, error => {
      if (error !== undefined) this.#disk.syncFailed(this.#file, last)
      else if (this.#disk.canCrash) this.#file.synced(last, before)
      const { hasUnreportedError } = this.#file
      this.#file.hasUnreportedError = false
      finish(error ?? (hasUnreportedError ? failure('EIO', this.path) : undefined))
    })
  }

  async stat (): Promise<FileStat> {
    await this.#turn('look')
    return statOf(this.#file)
  }

  async truncate (size: number): Promise<void> {
    await this.#turn('truncate')
    this.#file.truncate(size)
  }

  async close (): Promise<void> {
    assert(!this.#closed, 'a file is closed once')
    this.#closed = true
    this.#disk.descriptors.delete(this)
    await this.#turn('look')
  }

  #turn (operation: DiskOperation): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#disk.later(operation, this.path, error => error === undefined ? resolve() : reject(error))
    })
  }
}
